// Receives everything that a parser finds in a document, and turns its keys into paths.
import { limits, utf8 } from '../../base/index.ts';
import {
  ancestorPaths,
  findFileAbove,
  type Path,
  parsePath,
  valueBytesMaxAt,
} from '../../core/paths/index.ts';
import { formatNames } from '../output/name-list.ts';
import { type DocumentEntry, InputError, quoteKey } from './format.ts';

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
  /** Why the input looks like the result of a mistake, or `null`. Completes "the input ...". */
  readonly likelyMistake: string | null;
};

const isName = (text: string): boolean => text !== '' && parsePath(`/${text}`) !== null;

/** Writes each byte that a name cannot contain as `=XX`, as the paths of etcd keys do. */
const escapeName = (key: string): string =>
  key.replace(/[^\w.:@+~,-]+/g, (run) =>
    Buffer.from(utf8(run)).toString('hex').toUpperCase().replace(/../g, '=$&'),
  ) || '=';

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
  likelyMistake: string | null = null;
  /** The reason for each key that is not a valid name, by offset, so that all are reported at once. */
  readonly keyErrorsByOffset = new Map<number, string>();
  readonly pathPrefix: string;
  readonly nestsKeys: boolean;
  readonly directoryValueName: string | null;
  readonly #options: DocumentReadOptions;
  readonly #text: string;
  readonly #offsetsByPath = new Map<string, number>();
  #lineStarts: readonly number[] | null = null;
  #importBytesLeft: number = limits.importBytesMax;
  #hasSelectedDocument = false;

  constructor(text: string, options: DocumentReadOptions) {
    this.#text = text;
    this.#options = options;
    this.pathPrefix = options.pathPrefix;
    this.nestsKeys = options.nestsKeys ?? false;
    this.directoryValueName = options.directoryValueName ?? null;
  }

  /** Returns the offset at which a line starts. Lines count from 1. */
  offsetOfLine(line: number): number {
    return this.#findLineStarts()[line - 1] ?? this.#text.length;
  }

  lineAt(offset: number): number {
    return this.#findLineStarts().findLastIndex((start) => start <= offset) + 1;
  }

  #findLineStarts(): readonly number[] {
    this.#lineStarts ??= [0, ...Array.from(this.#text.matchAll(/\n/g), ({ index }) => index + 1)];
    return this.#lineStarts;
  }

  /**
   * Appends a key to a name. The key may be a path, such as `db/host` or `/db/host`, unless keys are
   * escaped: each is then one name, so that `/api` and `/api/**` can both have a value.
   */
  joinKey(parent: string, key: string, offset: number): string {
    const own = this.#options.escapesKeys ? escapeName(key) : this.keyToRelativePath(key, offset);
    const name = parent === '' ? own : `${parent}/${own}`;
    if (name.length < limits.pathBytesMax) return name;
    throw new InputError(offset, `the path would have more than ${limits.pathBytesMax} bytes`);
  }

  /** Converts a key whose slashes separate directories, as in Consul and etcd. */
  keyToRelativePath(key: string, offset: number): string {
    const relative = key.replace(/^\//, '');
    if (!this.#options.escapesKeys) {
      if (isName(relative)) return relative;
      this.keyErrorsByOffset.set(offset, describeInvalidKey(key));
    }
    return relative.split('/').map(escapeName).join('/');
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
    this.files.set(path, body);
    this.#offsetsByPath.set(path, offset);
  }

  /** Returns the reason for which a file cannot be written, or `null`. */
  #checkFile(path: string, name: string, body: Uint8Array): string | null {
    const earlier = this.#offsetsByPath.get(path);
    if (earlier !== undefined)
      return `${quoteKey(name)} is already set on line ${this.lineAt(earlier)}`;
    if (path.length > limits.pathBytesMax)
      return `the path would have more than ${limits.pathBytesMax} bytes`;
    if (body.length <= valueBytesMaxAt(path)) return null;
    return `the value of ${quoteKey(name)} has ${body.length} bytes, and the limit is ${valueBytesMaxAt(path)}`;
  }

  recordList(name: string, length: number): void {
    this.lengthByListPath.set(`${this.pathPrefix}${name}`, length);
  }

  /** Returns the only document, or the one that the user chose. The caller omits empty ones. */
  selectDocument<T>(documents: readonly T[], offsetOf: (document: T) => number): T | undefined {
    this.#hasSelectedDocument = true;
    const { documentNumber = null } = this.#options;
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
