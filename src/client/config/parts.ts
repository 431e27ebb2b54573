// A directory as a tree of parts, each of which has several forms that a schema may expect.
import { listReadings } from './readings.ts';
import { listIssueKeys, type SchemaIssue } from './schema.ts';
import { type NextTurn, visitInTurns } from './turns.ts';

export type StoredFile = { readonly path: string; readonly body: Uint8Array };

/** The schema's first message for each part that it has rejected. */
export type Rejected = ReadonlyMap<Part, string>;
export type Attempt<Value> = { readonly value: Value } | { readonly rejected: Rejected };
export type Validator<Value> = {
  /** Validates the parts in their current forms. Adds the parts that the schema reads to `read`. */
  readonly validate: (read?: Set<Part>) => Promise<Attempt<Value>>;
  /** Bounds a search for readings. */
  readonly validationsMax: number;
  readonly nextTurn: NextTurn;
};

type Shape = 'object' | 'list' | 'absent';

const missingKeyShapes: readonly Shape[] = ['absent', 'object', 'list'];

/** The most items that a list of optional items may lack. */
const missingItemsMax = 16;

const ordinaryProperty = { configurable: true, enumerable: true, writable: true };

/** A file, a directory, or a key that the schema misses, which may be an empty list or object. */
export class Part {
  readonly path: string;
  readonly keys: readonly string[];
  readonly parent: Part | null;
  readonly children = new Map<string, Part>();
  /** The readings of a file, or `null` for other parts. */
  readonly readings: readonly unknown[] | null;
  shapes = missingKeyShapes;
  /** The index of the current reading or shape. */
  choice = 0;
  /** If not `null`, it is offered in place of the current reading. */
  substitute: unknown = null;
  /** The schema's message for each choice that it has rejected. */
  readonly messages: string[] = [];

  constructor(parent: Part | null, name: string, body: Uint8Array | null) {
    this.parent = parent;
    this.path = parent === null ? name : `${parent.path}/${name}`;
    this.keys = parent === null ? [] : [...parent.keys, name];
    this.readings = body && listReadings(body);
  }

  addChild(name: string, body: Uint8Array | null): Part {
    const child = new Part(this, name, body);
    this.children.set(name, child);
    return child;
  }

  get hasNextChoice(): boolean {
    return this.messages.length < this.forms.length;
  }

  /** True for a missing key that is being offered as an empty list or object. */
  get isInvented(): boolean {
    return this.readings === null && this.shapes[0] === 'absent' && this.choice > 0;
  }

  /** The readings of a file, or the shapes of another part. */
  get forms(): readonly unknown[] {
    return this.readings ?? this.shapes;
  }

  toValue(read?: Set<Part>): unknown {
    if (this.substitute !== null) return this.substitute;
    if (this.readings !== null) return this.readings[this.choice];
    const shape = this.shapes[this.choice];
    if (shape === 'absent') return undefined;
    const container = (shape === 'list' ? [] : {}) as Record<string, unknown>;
    for (const [name, child] of this.children) {
      const value = child.toValue(read);
      if (value === undefined || (shape === 'list' && !isIndex(name))) continue;
      if (name !== '__proto__') container[name] = value;
      else Object.defineProperty(container, name, { ...ordinaryProperty, value });
    }
    if (read === undefined) return container;
    return new Proxy(container, {
      get: (target, key) => {
        const child = typeof key === 'string' ? this.children.get(key) : undefined;
        if (child !== undefined) read.add(child);
        return Reflect.get(target, key);
      },
    });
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

  /** Returns the ancestor with `depth` keys, or this part if it has no more. */
  findAncestor(depth: number): Part {
    return this.parent !== null && this.keys.length > depth
      ? this.parent.findAncestor(depth)
      : this;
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

export async function buildParts(
  directory: string,
  files: readonly StoredFile[],
  nextTurn: NextTurn,
): Promise<Part> {
  const root = new Part(null, directory, null);
  const addFile = ({ body, path }: StoredFile): void => {
    const names = path.slice(directory.length + 1).split('/');
    let part = root;
    for (const [i, name] of names.entries())
      part = part.children.get(name) ?? part.addChild(name, i === names.length - 1 ? body : null);
  };
  await visitInTurns(files, addFile, nextTurn);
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
export async function findRejectedParts(
  root: Part,
  issues: readonly SchemaIssue[],
  nextTurn: NextTurn,
): Promise<Rejected> {
  const rejected = new Map<Part, string>();
  const addIssue = (issue: SchemaIssue): void => {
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
  };
  await visitInTurns(Array.from(issues), addIssue, nextTurn);
  return rejected;
}
