// Turns the files of a directory into the object that a schema expects. Files have no types, and a
// Standard Schema cannot be inspected, so each part that the schema rejects is tried in its next form.
import { listReadings } from './readings.ts';
import { InvalidValueError, listIssueKeys, type Schema, type SchemaIssue } from './schema.ts';

/** The most items that a list may lack, because an empty item stores no file. */
const missingItemsMax = 16;
/** A union may not say which file is wrong. All readings of up to this many files are then combined. */
const combinedFilesMax = 8;
/** Ends the search for a schema that reports ever deeper missing keys. */
const extraRoundsMax = 100;

type Shape = 'object' | 'list' | 'absent';

/** A file, a directory, or a key that the schema misses, which may be an empty list or object. */
class Part {
  readonly path: string;
  readonly children = new Map<string, Part>();
  /** The readings of a file, or `null` for other parts. */
  readonly readings: readonly unknown[] | null;
  shapes: readonly Shape[] = ['absent', 'list', 'object'];
  /** The index of the current reading or shape. */
  choice = 0;
  /** The schema's message for each choice that it has rejected. */
  readonly messages: string[] = [];

  constructor(path: string, body: Uint8Array | null) {
    this.path = path;
    this.readings = body && listReadings(body);
  }

  addChild(name: string, body: Uint8Array | null): Part {
    const child = new Part(`${this.path}/${name}`, body);
    this.children.set(name, child);
    return child;
  }

  get hasNextChoice(): boolean {
    return this.messages.length < (this.readings ?? this.shapes).length;
  }

  toValue(): unknown {
    if (this.readings !== null) return this.readings[this.choice];
    const shape = this.shapes[this.choice];
    if (shape === 'absent') return undefined;
    const entries = [...this.children].map(([name, child]) => [name, child.toValue()] as const);
    if (shape === 'object') return Object.fromEntries(entries.filter(([, v]) => v !== undefined));
    // A schema that coerces would otherwise take an empty list for the number 0.
    const list: unknown[] = Object.defineProperty([], Symbol.toPrimitive, {
      value: () => Number.NaN,
    });
    for (const [name, value] of entries) if (isIndex(name)) list[Number(name)] = value;
    return list;
  }

  /** The later choices are guesses, whose messages would only confuse. */
  describeRejection(): string {
    const [first = '', second = first] = this.messages;
    const isGuess = this.readings ? this.readings.length <= 2 : this.shapes[0] === 'absent';
    return isGuess || second === first ? first : `${first}; or if converted: ${second}`;
  }

  *descendants(): Generator<Part> {
    for (const child of this.children.values()) {
      yield child;
      yield* child.descendants();
    }
  }
}

const isIndex = (name: string): boolean => /^(?:0|[1-9][0-9]*)$/.test(name);

function buildTree(directory: string, files: Iterable<StoredFile>): Part {
  const root = new Part(directory, null);
  for (const { body, path } of files) {
    const names = path.slice(directory.length + 1).split('/');
    let part = root;
    for (const [i, name] of names.entries())
      part = part.children.get(name) ?? part.addChild(name, i === names.length - 1 ? body : null);
  }
  for (const part of [root, ...root.descendants()])
    part.shapes = listShapes([...part.children.keys()]);
  return root;
}

function listShapes(names: readonly string[]): Shape[] {
  const fitsList = (length: number) =>
    names.every((name) => isIndex(name) && Number(name) < length);
  if (names.length > 0 && fitsList(names.length)) return ['list', 'object'];
  return fitsList(names.length + missingItemsMax) ? ['object', 'list'] : ['object'];
}

/** Returns the part that an issue concerns. */
function findPart(root: Part, issue: SchemaIssue): { part: Part; message: string } {
  const keys = listIssueKeys(issue);
  let part = root;
  for (const [i, key] of keys.entries()) {
    // The rest of the keys are inside a file of JSON.
    if (part.readings !== null)
      return { part, message: `${keys.slice(i).join('.')}: ${issue.message}` };
    part = part.children.get(key) ?? part.addChild(key, null);
  }
  return { part, message: issue.message };
}

type StoredFile = { readonly path: string; readonly body: Uint8Array };

/**
 * Returns the value of the `files` below `directory`, which has no trailing slash.
 *
 * @throws InvalidValueError, or what the schema throws.
 */
export async function parseDirectory<Value>(
  schema: Schema<Value>,
  directory: string,
  files: Iterable<StoredFile>,
): Promise<Value> {
  const root = buildTree(directory, files);
  const validate = async () => schema['~standard'].validate(root.toValue());
  const combined = new Set<Part>();
  // A schema may report only one issue at a time.
  let roundsLeft = extraRoundsMax + 8 * [...root.descendants()].length;
  for (;;) {
    const result = await validate();
    if (result.issues === undefined) return result.value;
    const rejected = new Map<Part, string>();
    for (const issue of result.issues) {
      const { message, part } = findPart(root, issue);
      if (!rejected.has(part)) rejected.set(part, message);
    }
    if (roundsLeft-- > 0 && advanceChoices(rejected)) continue;
    const error = new InvalidValueError(
      [...rejected].map(([part, message]) => ({
        path: part.path || '/',
        message: part.describeRejection() || message,
      })),
    );
    const [part] = rejected.keys();
    if (part === undefined || combined.has(part)) throw error;
    combined.add(part);
    const depth = part.path.split('/').length - directory.split('/').length;
    const isAccepted = async (): Promise<boolean> =>
      ((await validate()).issues ?? []).every(
        (issue) => [directory, ...listIssueKeys(issue).slice(0, depth)].join('/') !== part.path,
      );
    if (!(await combineReadings(part, isAccepted))) throw error;
  }
}

/** Moves the rejected parts to their next choices. Returns false if none had one left. */
function advanceChoices(rejected: ReadonlyMap<Part, string>): boolean {
  const open = new Set([...rejected.keys()].filter((part) => part.hasNextChoice));
  for (const part of open) {
    // A directory may be rejected only because of a file in it.
    if ([...part.descendants()].some((below) => open.has(below))) continue;
    part.messages.push(rejected.get(part) ?? '');
    part.choice = part.hasNextChoice ? part.messages.length : 0;
  }
  return open.size > 0;
}

/** Tries the files below `part` as text and as their second reading. Returns false if nothing is accepted. */
async function combineReadings(part: Part, isAccepted: () => Promise<boolean>): Promise<boolean> {
  const files = [...part.descendants()].filter(({ readings }) => (readings?.length ?? 0) > 2);
  const count = files.length <= combinedFilesMax ? 2 ** files.length : 1;
  for (let textMask = 0; textMask < count && files.length > 0; textMask++) {
    for (const [i, file] of files.entries()) file.choice = (textMask >> i) & 1 ? 0 : 1;
    if (await isAccepted()) return true;
  }
  return false;
}
