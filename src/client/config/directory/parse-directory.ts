// Turns the files of a directory into the object that a schema expects: one walk by the declared
// types, and one validation. A part that is declared with several types is tried in its next one if
// the schema rejects it.
import { formatOfDocument } from '../../../core/documents/index.ts';
import { explainMissingTypes, findDeclaredTypes } from '../declared-types.ts';
import { runSchema } from '../run-schema.ts';
import { InvalidValueError, listIssueKeys, type Schema, type SchemaIssue } from '../schema.ts';
import { type NextTurn, paceTurns, visitInTurns } from '../turns.ts';
import { type Caught, convert } from './convert.ts';
import { buildParts, type Part, type StoredFile } from './parts.ts';

/** The schema's first message for each part that it has rejected. */
type Rejected = ReadonlyMap<Part, string>;

/**
 * Returns the value of the `files` below `directory`, which has no trailing slash. It awaits `nextTurn`
 * between steps, so that a large directory does not block the event loop.
 *
 * @throws InvalidValueError; TypeError if the schema declares no types; or what the schema throws.
 */
export async function parseDirectory<Value>(
  schema: Schema<Value>,
  directory: string,
  files: readonly StoredFile[],
  nextTurn: NextTurn,
): Promise<Value> {
  const root = await buildParts(directory, files, nextTurn);
  const types = await findDeclaredTypes(schema);
  if (types === null) {
    const document =
      formatOfDocument(directory) === null
        ? `store the settings as one document, such as ${directory || '/config'}.yaml`
        : 'replace the directory with one document of the same name';
    throw new TypeError(
      `Cannot read the directory ${directory || '/'}: files have no types, and ${explainMissingTypes(schema)}, or ${document}`,
    );
  }
  const step = paceTurns(nextTurn);
  for (const caught of await convert(root, types, nextTurn)) await avoidFallback(caught, step);
  const result = await findValidForms(schema, root, nextTurn);
  if ('value' in result) return result.value;
  throw toError(result.rejected);
}

/** A fallback would hide that a form was rejected, so the forms below it are chosen with the schema inside it. */
async function avoidFallback({ part, schema }: Caught, nextTurn: NextTurn): Promise<void> {
  const parts = part.listDescendants([part]);
  if (parts.every(({ forms }) => forms.length < 2)) return;
  const saved = parts.map((one) => ({ one, choice: one.choice, count: one.messages.length }));
  if ('value' in (await findValidForms(schema, part, nextTurn))) return;
  for (const { choice, count, one } of saved) {
    one.choice = choice;
    one.messages.length = count;
  }
}

async function findValidForms<Value>(
  schema: Schema<Value>,
  root: Part,
  nextTurn: NextTurn,
): Promise<{ readonly value: Value } | { readonly rejected: Rejected }> {
  // Each iteration uses up a form of a part.
  for (;;) {
    await nextTurn();
    const input = root.toValue();
    await nextTurn();
    const result = await runSchema(schema, input);
    await nextTurn();
    if (!result.issues) return { value: result.value };
    const rejected = await findRejected(root, Array.from(result.issues), nextTurn);
    if (!advanceChoices(rejected)) return { rejected };
  }
}

async function findRejected(
  root: Part,
  issues: readonly SchemaIssue[],
  nextTurn: NextTurn,
): Promise<Rejected> {
  const rejected = new Map<Part, string>();
  const addIssue = (issue: SchemaIssue): void => {
    const keys = listIssueKeys(issue);
    const part = findPart(root, keys);
    if (rejected.has(part)) return;
    const inside = keys.slice(part.depth - root.depth).join('.');
    rejected.set(part, inside === '' ? issue.message : `${inside}: ${issue.message}`);
  };
  await visitInTurns(issues, addIssue, nextTurn);
  return rejected;
}

/** Returns the part that the keys of an issue lead to. A missing key gets a part, so that the error names it. */
function findPart(root: Part, keys: readonly string[]): Part {
  let part = root;
  for (const key of keys) {
    // The remaining keys are inside a file of JSON.
    if (part.readings !== null) break;
    const known = part.findChild(key);
    // A gap is a fault of the list, whose next shape closes it.
    if (known === undefined && part.form !== 'object' && part.shapes.includes('listWithoutGaps'))
      break;
    part = known ?? part.addChild(key, null);
  }
  return part;
}

/** Moves the rejected parts to their next forms. Returns false if none had one left. */
function advanceChoices(rejected: Rejected): boolean {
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

const toError = (rejected: Rejected): InvalidValueError =>
  new InvalidValueError(
    [...rejected].map(([part, message]) => {
      const note = part.isUntyped ? ' (the schema declares no type for it, so it is text)' : '';
      return { path: part.path || '/', message: `${part.describeRejection() || message}${note}` };
    }),
  );
