// Receives everything that a parser finds in a document, and turns its keys into paths.
import { limits, truncateForMessage, utf8 } from '../../../base/index.ts';
import {
  ancestorPaths,
  findFileAbove,
  type Path,
  parsePath,
  valueBytesMaxAt,
} from '../../../core/paths/index.ts';
import { formatNames, listedNamesMax, NameSample } from '../../kit/output/name-list.ts';
import { setChecked } from '../files/memory-check.ts';
import { type DocumentEntry, InputError, quoteKey } from './format.ts';
import { type Loss, lossExamplesMax } from './losses.ts';

export type DocumentReadOptions = {
  /** The text with which every path starts, such as `/config/`. */
  readonly pathPrefix: string;
  /** Selects one of several documents, counting from 1. */
  readonly documentNumber?: number | null;
  readonly escapesKeys?: boolean;
  /** Appends Consul's keys to `pathPrefix` even if they already start with it. */
  readonly nestsKeys?: boolean;
  /** The name of the file, inside a directory, that gets the value of the directory's own key. */
  readonly directoryValueName?: string | null;
};

/** The result of reading a document. */
export type DocumentContents = {
  /** The bodies by path. */
  readonly files: ReadonlyMap<string, Uint8Array>;
  /** The number of items in each list, including empty items and empty lists. */
  readonly lengthByListPath: ReadonlyMap<string, number>;
  /** The directories that may only repeat the prefix of a Consul export, such as `/copy/app`. */
  readonly nestedDirectories: readonly string[];
  readonly warnings: readonly string[];
  /** Why the files may not be what the author meant, each with its remedy. */
  readonly doubts: readonly string[];
  /** The parts of the document that its files do not represent. */
  readonly losses: ReadonlyMap<Loss, NameSample>;
  /** Why the input looks like the result of a mistake, or `null`. Completes "the input ...". */
  readonly likelyMistake: string | null;
};

const pathTooLong = `the path would have more than ${limits.pathBytesMax} bytes`;

const isName = (text: string): boolean => text !== '' && parsePath(`/${text}`) !== null;

/** Writes each byte that a name cannot contain as `=XX`, as the paths of etcd keys do. */
const escapeName = (key: string): string =>
  key.replace(/[^\w.:@+~,-]+/g, (run) =>
    Buffer.from(utf8(run)).toString('hex').toUpperCase().replace(/../g, '=$&'),
  ) || '=';

/** Returns true for a key with escapes that `escapeName` could have returned, unlike `a=41`. */
const isEscaped = (key: string): boolean =>
  key.includes('=') &&
  key ===
    escapeName(
      Buffer.from(
        key.replace(/^=$|=([0-9A-F]{2})/g, (_, hex = '') =>
          Buffer.from(hex, 'hex').toString('latin1'),
        ),
        'latin1',
      ).toString(),
    );

/** Rejects a huge key before it is split. A path is at least half as long as its `.env` name. */
export function checkKeyLength(key: string, offset: number): void {
  if (key.length > 2 * limits.pathBytesMax) throw new InputError(offset, pathTooLong);
}

function describeInvalidKey(key: string): string {
  if (key === '') return 'a key is empty';
  const stray = Array.from(key).find((char) => char !== '/' && !isName(char));
  if (stray === undefined) return `the key ${quoteKey(key)} has an empty part`;
  const code = stray.codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0');
  return `the key ${quoteKey(key)} contains ${quoteKey(stray)} (U+${code})`;
}

/** Every method that takes an offset in the text throws an InputError for a mistake there. */
export class DocumentCollector implements DocumentContents {
  readonly files = new Map<string, Uint8Array>();
  readonly lengthByListPath = new Map<string, number>();
  nestedDirectories: readonly string[] = [];
  readonly warnings: string[] = [];
  readonly doubts: string[] = [];
  likelyMistake: string | null = null;
  /** The reason for each key that is not a valid name, by offset, so that all are reported at once. */
  readonly keyErrorsByOffset = new Map<number, string>();
  readonly losses = new Map<Loss, NameSample>();
  readonly pathPrefix: string;
  readonly documentNumber: number | null;
  readonly nestsKeys: boolean;
  readonly directoryValueName: string | null;
  readonly #options: DocumentReadOptions;
  readonly #text: string;
  readonly #offsetsByPath = new Map<string, number>();
  /** The lists and maps, by path. */
  readonly #offsetsByCollection = new Map<string, number>();
  readonly #duplicatesByOffset = new Map<number, { name: string; earlierOffset: number }>();
  readonly #duplicatePaths = new Set<string>();
  #escapedKeys: NameSample | null = null;
  /** The line that was looked up last. A table of all lines could be larger than the text. */
  #line = 1;
  #lineStart = 0;
  #importBytesLeft: number = limits.importBytesMax;
  #hasSelectedDocument = false;

  constructor(text: string, options: DocumentReadOptions) {
    this.#text = text;
    this.#options = options;
    this.pathPrefix = options.pathPrefix;
    this.documentNumber = options.documentNumber ?? null;
    this.nestsKeys = options.nestsKeys ?? false;
    this.directoryValueName = options.directoryValueName ?? null;
  }

  /** Returns the offset at which a line starts. Lines count from 1. */
  offsetOfLine(line: number): number {
    if (line < this.#line) this.#seek(1, 0);
    this.#seek(line, this.#text.length);
    return this.#lineStart;
  }

  lineAt(offset: number): number {
    this.#seek(Number.POSITIVE_INFINITY, offset);
    return this.#line;
  }

  /** Moves to the last line that is not after `line` and does not start after `offset`. */
  #seek(line: number, offset: number): void {
    if (offset < this.#lineStart) [this.#line, this.#lineStart] = [1, 0];
    for (; this.#line < line; this.#line++) {
      const next = this.#text.indexOf('\n', this.#lineStart) + 1;
      if (next === 0 || next > offset) return;
      this.#lineStart = next;
    }
  }

  /**
   * Appends a key to a name. The key may be a path, such as `db/host` or `/db/host`, unless keys are
   * escaped: each is then one name, so that `/api` and `/api/**` can both have a value.
   */
  joinKey(parent: string, key: string, offset: number): string {
    checkKeyLength(key, offset);
    const { escapesKeys } = this.#options;
    const own = escapesKeys ? this.#escapeKey(key) : this.keyToRelativePath(key, offset);
    if (!escapesKeys && key.includes('/')) this.recordLoss('splitKey', key);
    const name = parent === '' ? own : `${parent}/${own}`;
    if (name.length < limits.pathBytesMax) return name;
    throw new InputError(offset, pathTooLong);
  }

  /** Converts a key whose slashes separate directories, as in Consul and etcd. */
  keyToRelativePath(key: string, offset: number): string {
    checkKeyLength(key, offset);
    const relative = key.replace(/^\//, '');
    if (!this.#options.escapesKeys) {
      if (isName(relative)) return relative;
      setChecked(this.keyErrorsByOffset, offset, describeInvalidKey(key));
    }
    return relative
      .split('/')
      .map((part) => this.#escapeKey(part))
      .join('/');
  }

  #escapeKey(key: string): string {
    if (isEscaped(key))
      this.#escapedKeys = (this.#escapedKeys ?? new NameSample()).add(quoteKey(key));
    return escapeName(key);
  }

  add({ body, name }: DocumentEntry, offset: number): void {
    const path = `${this.pathPrefix}${name}`;
    const reason = this.#checkFile(path, name, body);
    if (reason !== null) throw new InputError(offset, reason);
    this.#importBytesLeft -= body.length + name.length;
    if (this.files.size >= limits.importKeysMax || this.#importBytesLeft < 0) {
      throw new InputError(
        offset,
        `the document expands to more than ${limits.importKeysMax} keys or ${limits.importBytesMax} bytes`,
      );
    }
    this.#checkDuplicate(path, offset, this.#offsetsByCollection.get(path));
    setChecked(this.files, path, body);
    setChecked(this.#offsetsByPath, path, offset);
  }

  /** Returns the reason for which a file cannot be written, or `null`. */
  #checkFile(path: string, name: string, body: Uint8Array): string | null {
    const earlier = this.#offsetsByPath.get(path);
    if (earlier !== undefined)
      return `${quoteKey(name)} is already set on line ${this.lineAt(earlier)}`;
    if (path.length > limits.pathBytesMax) return pathTooLong;
    if (body.length <= valueBytesMaxAt(path)) return null;
    return `the value of ${quoteKey(name)} has ${body.length} bytes, and the limit is ${valueBytesMaxAt(path)}`;
  }

  recordList(name: string, length: number, offset: number): void {
    if (length === 0) this.recordLoss('emptyList', name);
    setChecked(this.lengthByListPath, this.#recordCollection(name, offset), length);
  }

  recordMap(name: string, size: number, offset: number): void {
    if (name === '') return;
    if (size === 0) this.recordLoss('emptyMap', name);
    this.#recordCollection(name, offset);
  }

  /** Returns the collection's path. */
  #recordCollection(name: string, offset: number): string {
    const path = `${this.pathPrefix}${name}`;
    const earlier = this.#offsetsByCollection.get(path) ?? this.#offsetsByPath.get(path);
    this.#checkDuplicate(path, offset, earlier);
    setChecked(this.#offsetsByCollection, path, earlier ?? offset);
    return path;
  }

  #checkDuplicate(path: string, offset: number, earlierOffset: number | undefined): void {
    if (earlierOffset === undefined || findFileAbove(path, this.#duplicatePaths) !== null) return;
    this.#duplicatePaths.add(path);
    this.recordDuplicate(path.slice(this.pathPrefix.length), earlierOffset, offset);
  }

  recordDuplicate(name: string, earlierOffset: number, offset: number): void {
    if (!this.#duplicatesByOffset.has(offset))
      setChecked(this.#duplicatesByOffset, offset, { name, earlierOffset });
  }

  recordLoss(loss: Loss, name: string): void {
    const sample = this.losses.get(loss) ?? new NameSample(lossExamplesMax);
    this.losses.set(loss, sample.add(truncateForMessage(name)));
  }

  /** Returns the only document, or the one that the user chose. The caller omits empty ones. */
  selectDocument<T>(documents: readonly T[], offsetOf: (document: T) => number): T | undefined {
    this.#hasSelectedDocument = true;
    const { documentNumber } = this;
    const [first, second] = documents;
    if (documentNumber === null) {
      if (second === undefined) return first;
      throw new InputError(
        offsetOf(second),
        `there is a second document; choose one of the ${documents.length} with --document NUMBER`,
      );
    }
    if (documentNumber <= documents.length) return documents[documentNumber - 1];
    throw new InputError(
      0,
      `there is no document ${documentNumber}, because the input has only ${documents.length}`,
    );
  }

  /** Runs the checks that need the whole document. @throws InputError */
  validateDocument(): void {
    if (!this.#hasSelectedDocument) this.selectDocument([0], (offset) => offset);
    const offsetsByDirectory = new Map<string, number>();
    for (const [path, offset] of this.#offsetsByPath) {
      if (findFileAbove(path, this.files) === null) continue;
      for (const above of ancestorPaths(path as Path))
        if (this.files.has(above) && !offsetsByDirectory.has(above))
          offsetsByDirectory.set(above, offset);
    }
    if (offsetsByDirectory.size > 0) this.#resolveDirectoryValues(offsetsByDirectory);
    // The heap is needed for planning the import.
    this.#offsetsByPath.clear();
    this.#offsetsByCollection.clear();
    if (this.#duplicatesByOffset.size > 0) this.doubts.push(this.#describeDuplicates());
    if (this.#escapedKeys !== null) {
      this.doubts.push(
        `--escape-keys escapes these keys a second time, which changes their names: ${this.#escapedKeys.format()}; import an export without --escape-keys, and write any new key in it with =XX`,
      );
    }
  }

  #describeDuplicates(): string {
    const listed: string[] = [];
    for (const [offset, { earlierOffset, name }] of this.#duplicatesByOffset) {
      const [first, second] = [this.lineAt(earlierOffset), this.lineAt(offset)];
      const lines = first === second ? `line ${first}` : `lines ${first} and ${second}`;
      if (listed.push(`${quoteKey(name)} (${lines})`) === listedNamesMax) break;
    }
    return `the input repeats ${formatNames(listed, this.#duplicatesByOffset.size)}; the import merges the values, whereas most parsers keep only the last. Write each key once`;
  }

  /** Handles the keys that have both a value and keys below them, as Consul and etcd allow. */
  #resolveDirectoryValues(offsetsByDirectory: ReadonlyMap<string, number>): void {
    const name = this.directoryValueName;
    const directories = new Set<string>(
      name === null ? [] : [...this.files.keys()].flatMap((path) => ancestorPaths(path as Path)),
    );
    const omitted: string[] = [];
    for (const [path, childOffset] of offsetsByDirectory) {
      const body = this.files.get(path) ?? new Uint8Array(0);
      const offset = this.#offsetsByPath.get(path) ?? 0;
      this.files.delete(path);
      if (name !== null) {
        const file = `${path}/${name}`;
        if (this.#offsetsByPath.has(file) || directories.has(file))
          throw new InputError(
            offset,
            `the input already has ${file}; choose another --directory-value`,
          );
        this.add({ name: file.slice(this.pathPrefix.length), body }, offset);
      } else if (body.length === 0) omitted.push(path);
      else {
        throw new InputError(
          childOffset,
          `${path} cannot be a directory, because line ${this.lineAt(offset)} gives it a value; to store that value as ${path}/_value, add --directory-value _value`,
        );
      }
    }
    if (omitted.length > 0)
      this.warnings.push(`omitted the empty values of directories: ${formatNames(omitted)}`);
  }
}
