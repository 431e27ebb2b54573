// Validates the parts in their current forms, and attributes the schema's issues to them.
import type { KeyListener, Part } from './parts.ts';
import { runSchema } from './run-schema.ts';
import { InvalidValueError, listIssueKeys, type Schema, type SchemaIssue } from './schema.ts';
import { type NextTurn, visitInTurns } from './turns.ts';
import { findBrokenRule } from './undeclared/issues.ts';

/** The schema's first message for each part that it has rejected. */
export type Rejected = ReadonlyMap<Part, string>;
export type Attempt<Value> =
  | { readonly value: Value }
  | { readonly rejected: Rejected; readonly issues: readonly SchemaIssue[] };

/** Each search for readings ends after this many validations, or after it has validated this many parts. */
const searchValidationsMax = 5000;
const searchPartsMax = 3_000_000;

export class Validator<Value> {
  readonly root: Part;
  readonly nextTurn: NextTurn;
  /** Bounds a search for readings. */
  readonly validationsMax: number;
  readonly #schema: Schema<Value>;

  constructor(schema: Schema<Value>, root: Part, nextTurn: NextTurn) {
    this.#schema = schema;
    this.root = root;
    this.nextTurn = nextTurn;
    const partCount = root.listDescendants().length;
    this.validationsMax = Math.min(searchValidationsMax, Math.ceil(searchPartsMax / partCount));
  }

  /** @throws what the schema throws. */
  async validate(onKey?: KeyListener): Promise<Attempt<Value>> {
    await this.nextTurn();
    const input = this.root.toValue(onKey);
    await this.nextTurn();
    const result = await runSchema(this.#schema, input);
    await this.nextTurn();
    if (!result.issues) return { value: result.value };
    const issues = Array.from(result.issues);
    return { rejected: await this.findRejected(issues), issues };
  }

  /** Returns `null` if the schema throws, as it may for a type that it does not expect. */
  probe(onKey?: KeyListener): Promise<Attempt<Value> | null> {
    // If the work was cancelled, `nextTurn` rejects again.
    return this.validate(onKey).catch(() => this.nextTurn().then(() => null));
  }

  /** Returns the first message for each part that the issues concern. Adds the missing keys among them. */
  async findRejected(issues: readonly SchemaIssue[]): Promise<Rejected> {
    const rejected = new Map<Part, string>();
    const addIssue = (issue: SchemaIssue): void => {
      const part = this.#findPart(issue);
      if (rejected.has(part)) return;
      part.hasBrokenRule ||= part.choice === 0 && findBrokenRule(issue) !== null;
      const inside = listIssueKeys(issue).slice(part.depth).join('.');
      rejected.set(part, inside === '' ? issue.message : `${inside}: ${issue.message}`);
    };
    await visitInTurns(issues, addIssue, this.nextTurn);
    return rejected;
  }

  #findPart(issue: SchemaIssue): Part {
    let part = this.root;
    for (const key of listIssueKeys(issue)) {
      // The remaining keys are inside a file of JSON.
      if (part.readings !== null) break;
      const known = part.findChild(key);
      const isItem = part.form !== 'object' && part.form !== 'absent';
      // A gap is a fault of the list, whose next shape closes it.
      if (known === undefined && isItem && part.shapes.includes('listWithoutGaps')) break;
      const child = known ?? part.addChild(key, null);
      // Neither a deleted item nor a key that is declared as optional may return as an empty value.
      if (known === undefined && (isItem || part.declaredKeys?.has(key))) child.shapes = ['absent'];
      part = child;
    }
    return part;
  }
}

/** Moves the rejected parts to their next choices. Returns false if none had one left. */
export function advanceChoices(rejected: Rejected): boolean {
  const open = new Set([...rejected.keys()].filter((part) => part.hasNextChoice));
  let hasAdvanced = false;
  for (const part of open) {
    // A directory may be rejected only because of a file in it.
    if (part.listDescendants().some((below) => open.has(below))) continue;
    part.messages.push(rejected.get(part) ?? '');
    part.choice = part.hasNextChoice ? part.messages.length : 0;
    hasAdvanced ||= part.forms.length > 1;
  }
  return hasAdvanced || [...open].some((part) => part.hasNextChoice && part.forms.length > 1);
}

export const toError = (rejected: Rejected): InvalidValueError =>
  new InvalidValueError(
    [...rejected].map(([part, message]) => ({
      path: part.path || '/',
      message: part.describeRejection() || message,
    })),
  );
