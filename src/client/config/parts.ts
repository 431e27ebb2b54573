// A directory as a tree of parts, each of which has several forms that a schema may expect.
import { listReadings } from './readings.ts';
import { listIssueKeys, type SchemaIssue } from './schema.ts';

export type StoredFile = { readonly path: string; readonly body: Uint8Array };

/** The schema's first message for each part that it has rejected. */
export type Rejected = ReadonlyMap<Part, string>;
/** Validates the parts in their current forms. */
export type Validate<Value> = () => Promise<
  { readonly value: Value } | { readonly rejected: Rejected }
>;

/** A schema may not say which file is wrong. Two readings of up to this many files are then combined. */
export const combinedFilesMax = 8;

type Shape = 'object' | 'list' | 'absent';

/** The most items that a list of optional items may lack. */
const missingItemsMax = 16;

/** A file, a directory, or a key that the schema misses, which may be an empty list or object. */
export class Part {
  readonly path: string;
  readonly keys: readonly string[];
  readonly children = new Map<string, Part>();
  /** The readings of a file, or `null` for other parts. */
  readonly readings: readonly unknown[] | null;
  shapes: readonly Shape[] = ['absent', 'object', 'list'];
  /** The index of the current reading or shape. */
  choice = 0;
  /** If not `null`, it is offered in place of the current reading. */
  substitute: string | null = null;
  /** The schema's message for each choice that it has rejected. */
  readonly messages: string[] = [];

  constructor(path: string, keys: readonly string[], body: Uint8Array | null) {
    this.path = path;
    this.keys = keys;
    this.readings = body && listReadings(body);
  }

  addChild(name: string, body: Uint8Array | null): Part {
    const child = new Part(`${this.path}/${name}`, [...this.keys, name], body);
    this.children.set(name, child);
    return child;
  }

  get hasNextChoice(): boolean {
    return this.messages.length < (this.readings ?? this.shapes).length;
  }

  /** True for a missing key that is being offered as an empty list or object. */
  get isInvented(): boolean {
    return this.readings === null && this.shapes[0] === 'absent' && this.choice > 0;
  }

  toValue(): unknown {
    if (this.readings !== null) return this.substitute ?? this.readings[this.choice];
    const shape = this.shapes[this.choice];
    if (shape === 'absent') return undefined;
    const entries = [...this.children]
      .map(([name, child]) => [name, child.toValue()] as const)
      .filter(([, value]) => value !== undefined);
    if (shape === 'object') return Object.fromEntries(entries);
    const list: unknown[] = [];
    for (const [name, value] of entries) if (isIndex(name)) list[Number(name)] = value;
    return list;
  }

  /** Returns what is at this part's place in the schema's `output`. */
  findIn(output: unknown): unknown {
    return this.keys.reduce(
      (value, key) => (value as Record<string, unknown> | null | undefined)?.[key],
      output,
    );
  }

  /** The later choices are guesses, whose messages would only confuse. */
  describeRejection(): string {
    const [first = '', second = first] = this.messages;
    const isGuess = this.readings === null && this.shapes[0] === 'absent';
    return isGuess || second === first ? first : `${first}; or if converted: ${second}`;
  }

  listDescendants(found: Part[] = []): Part[] {
    for (const child of this.children.values()) {
      found.push(child);
      child.listDescendants(found);
    }
    return found;
  }
}

const isIndex = (name: string): boolean => /^(?:0|[1-9][0-9]*)$/.test(name);

export function buildParts(directory: string, files: Iterable<StoredFile>): Part {
  const root = new Part(directory, [], null);
  for (const { body, path } of files) {
    const names = path.slice(directory.length + 1).split('/');
    let part = root;
    for (const [i, name] of names.entries())
      part = part.children.get(name) ?? part.addChild(name, i === names.length - 1 ? body : null);
  }
  for (const part of root.listDescendants([root]))
    if (part.readings === null) part.shapes = listShapes([...part.children.keys()]);
  return root;
}

function listShapes(names: readonly string[]): Shape[] {
  const fitsList = (length: number) =>
    names.every((name) => isIndex(name) && Number(name) < length);
  if (names.length > 0 && fitsList(names.length)) return ['list', 'object'];
  return fitsList(names.length + missingItemsMax) ? ['object', 'list'] : ['object'];
}

/** Returns the first message for each part that the issues concern. Adds the missing keys among them. */
export function findRejectedParts(root: Part, issues: readonly SchemaIssue[]): Map<Part, string> {
  const rejected = new Map<Part, string>();
  for (const issue of issues) {
    const keys = listIssueKeys(issue);
    let part = root;
    for (const key of keys) {
      // The remaining keys are inside a file of JSON.
      if (part.readings !== null) break;
      const isNewItem = !part.children.has(key) && part.shapes[part.choice] === 'list';
      part = part.children.get(key) ?? part.addChild(key, null);
      // A deleted item must not return with default values.
      if (isNewItem) part.shapes = ['absent'];
    }
    const inside = keys.slice(part.keys.length).join('.');
    if (!rejected.has(part))
      rejected.set(part, inside === '' ? issue.message : `${inside}: ${issue.message}`);
  }
  return rejected;
}

export const listConvertibleFiles = (part: Part): Part[] =>
  part.listDescendants().filter(({ readings }) => (readings?.length ?? 0) > 1);
