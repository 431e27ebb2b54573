import { assert, type Brand, decodeAsciiRange } from '../../base/index.ts';

/** An absolute path: `/`, or one or more `/NAME` segments. Validated once, on input. */
export type Path = Brand<string, 'Path'>;

export const rootPath = '/' as Path;

/**
 * The characters allowed in a name. The original doozerd allows letters, digits, `.` and `-`. This
 * adds `_ : @ + = ~ ,`, none of which is special in a glob.
 */
const nameCharacters = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.-_:@+=~,';
const slash = 0x2f;
/** Describes the path syntax in error messages. */
export const pathSyntaxHint =
  'a path is "/" or names of letters, digits and ". - _ : @ + = ~ ,", each after one "/"';

function createCharacterTable(characters: string): Uint8Array {
  const table = new Uint8Array(128);
  for (let i = 0; i < characters.length; i++) table[characters.charCodeAt(i)] = 1;
  return table;
}

const nameTable = createCharacterTable(nameCharacters);
const globNameTable = createCharacterTable(`${nameCharacters}*?`);

/**
 * Returns true for the root, or for non-empty names of characters in `table`, each preceded by one
 * slash.
 */
function isAbsolute(text: string, table: Uint8Array): boolean {
  if (text === '/') return true;
  if (text.length === 0) return false;
  let previous = -1;
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code === slash ? previous === slash : previous === -1 || table[code] !== 1) return false;
    previous = code;
  }
  return previous !== slash;
}

/** Returns true if `text` is a valid path when `*` and `?` are also allowed in names. */
export const isGlobText = (text: string): boolean => isAbsolute(text, globNameTable);

/**
 * Validates a path. Returns `null` if it is not absolute, or has an empty name or an invalid
 * character. Paths are case-sensitive, and `.` and `..` are ordinary names. The caller checks the
 * length, because that limit is a cluster setting.
 */
export const parsePath = (text: string): Path | null =>
  isAbsolute(text, nameTable) ? (text as Path) : null;

/** Like `parsePath`, but asserts that the path is valid. */
export function path(text: string): Path {
  assert(
    isAbsolute(text, nameTable),
    `a path must be "/" or a sequence of /NAME segments, not "${text}"`,
  );
  return text as Path;
}

/** Returns the parent directory, or `null` for the root. */
export function parentPath(path: Path): Path | null {
  if (path === rootPath) return null;
  const at = path.lastIndexOf('/');
  return at === 0 ? rootPath : (path.slice(0, at) as Path);
}

/** Returns the last segment, which is empty for the root. */
export const baseName = (path: Path): string => path.slice(path.lastIndexOf('/') + 1);

/** Joins a directory and a name. `name` must come from a validated path. */
export const joinPath = (parent: Path, name: string): Path =>
  (parent === rootPath ? `/${name}` : `${parent}/${name}`) as Path;

/** Returns all ancestors of `path`, from its parent up to the root. */
export function ancestorPaths(path: Path): Path[] {
  const ancestors: Path[] = [];
  for (let at = parentPath(path); at !== null; at = parentPath(at)) ancestors.push(at);
  return ancestors;
}

export const isAtOrBelow = (path: Path, above: Path): boolean =>
  path === above || isBelow(path, above);

/** Returns true if `path` is a descendant of the directory `above`. */
export const isBelow = (path: Path, above: Path): boolean =>
  above === rootPath
    ? path !== rootPath
    : path.length > above.length &&
      path.charCodeAt(above.length) === slash &&
      (above.length < nativeCompareMin
        ? path.startsWith(above)
        : path.slice(0, above.length) === above);

/**
 * Compares paths in walk order: depth first, with the names in a directory sorted bytewise. A slash
 * sorts before every other character, so `/a/b` precedes `/a-b`.
 *
 * In this order, paths with a common prefix are contiguous, and so is every subtree.
 */
export function comparePaths(a: Path, b: Path): number {
  const at = commonPrefixLength(a, b);
  if (at === a.length || at === b.length) return a.length - b.length;
  const x = a.charCodeAt(at);
  const y = b.charCodeAt(at);
  return x === slash ? -1 : y === slash ? 1 : x - y;
}

/** From this length on, comparing two slices natively is faster than a loop over their characters. */
const nativeCompareMin = 64;

/** Returns the number of leading characters that `a` and `b` share, which is at least `known`. */
export function commonPrefixLength(a: string, b: string, known = 0): number {
  let end = Math.min(a.length, b.length);
  let at = known;
  while (end - at >= 2 * nativeCompareMin) {
    const middle = (at + end) >>> 1;
    if (a.slice(at, middle) === b.slice(at, middle)) at = middle;
    else end = middle;
  }
  while (at < end && a.charCodeAt(at) === b.charCodeAt(at)) at++;
  return at;
}

/** Like `comparePaths`, but reads the first path from bytes without creating a string. */
export function comparePathBytes(bytes: Uint8Array, at: number, length: number, b: Path): number {
  const both = Math.min(length, b.length);
  for (let i = 0; i < both; i++) {
    const x = bytes[at + i] ?? 0;
    const y = b.charCodeAt(i);
    if (x !== y) return x === slash ? -1 : y === slash ? 1 : x - y;
  }
  return length - b.length;
}

/** A path stored as a range of bytes. */
export type PathBytes = {
  readonly bytes: Uint8Array;
  readonly offset: number;
  readonly length: number;
};

/** Decodes a byte range that is known to contain a valid path. */
export const decodePathBytes = ({ bytes, offset, length }: PathBytes): Path =>
  decodeAsciiRange(bytes, offset, length) as Path;

/**
 * Returns true if `next` is a valid path in the same directory as `last` and sorts after it.
 * `nameAt` is the offset of the last segment within `last`. Avoiding strings here halves the time
 * to load a snapshot.
 */
export function isLaterSibling(last: PathBytes, nameAt: number, next: PathBytes): boolean {
  const both = Math.min(last.length, next.length);
  let i = 0;
  while (i < both && last.bytes[last.offset + i] === next.bytes[next.offset + i]) i++;
  if (i < nameAt || i === next.length) return false;
  if (i < last.length && (next.bytes[next.offset + i] ?? 0) < (last.bytes[last.offset + i] ?? 0))
    return false;
  for (; i < next.length; i++) if (nameTable[next.bytes[next.offset + i] ?? 0] !== 1) return false;
  return true;
}

/**
 * Returns a key that sorts after all descendants of `path` and before any later path. It ends in an
 * invalid character, so it is only usable for seeking.
 */
export const endOfSubtree = (path: Path): Path =>
  (path === rootPath ? '/\x7f' : `${path}/\x7f`) as Path;
