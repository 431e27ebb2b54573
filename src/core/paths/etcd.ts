import { decodeAsciiRange, limits } from '../../base/index.ts';
import { commonPrefixLength, decodePathBytes, type Path, type PathBytes, path } from './path.ts';

/*
 * The mapping between etcd keys and paths. A key is a latin1 string with one character per byte.
 *
 * - Each byte other than a letter, a digit, a slash or one of `. - _ : @ + ,` becomes `=XX`.
 * - A leading slash is dropped. If there is none, the first name starts with `~`.
 * - An empty directory name becomes `~`.
 * - The file name ends with `=`, which a directory name never does, so `/a` and `/a/b` can coexist.
 */

export const etcdDirectory: Path = path('/etcd');

/** Matches the keys that need neither an escape nor a `~`, except those with an empty name. */
const plainKey = /^\/[A-Za-z0-9._:@+,/-]*$/;
const isPlainByte = Array.from({ length: 256 }, (_, byte) =>
  plainKey.test(`/${String.fromCharCode(byte)}`),
);

const [slash, tilde, equals] = [0x2f, 0x7e, 0x3d];
const toHexDigit = (value: number): number => value + (value < 10 ? 0x30 : 0x37);
const fromHexDigit = (code: number): number => code - (code < 0x41 ? 0x30 : 0x37);

// One log entry can convert a million binary keys. Replacing with regular expressions would take minutes.
const scratch = new Uint8Array(3 * limits.pathBytesMax + 2);
const getBuffer = (length: number): Uint8Array =>
  length <= scratch.length ? scratch : new Uint8Array(length);

/** Returns true for /etcd and its descendants. */
export const isInEtcd = (file: string): boolean =>
  file.startsWith(etcdDirectory) &&
  (file.length === etcdDirectory.length || file[etcdDirectory.length] === '/');

/**
 * Returns the text that starts the paths of all keys with this prefix. It starts the path of no
 * other key, except for the prefix `/`, whose text starts every path.
 */
export function etcdPathPrefix(prefix: string): string {
  if (prefix === '') return `${etcdDirectory}/`;
  if (plainKey.test(prefix) && !prefix.includes('//')) return etcdDirectory + prefix;
  const bytes = getBuffer(3 * prefix.length + 2);
  let at = 0;
  if (prefix.charCodeAt(0) !== slash) {
    bytes[at++] = slash;
    bytes[at++] = tilde;
  }
  for (let i = 0; i < prefix.length; i++) {
    const byte = prefix.charCodeAt(i);
    if (byte === slash && at > 0 && bytes[at - 1] === slash) bytes[at++] = tilde;
    if (isPlainByte[byte]) bytes[at++] = byte;
    else {
      bytes[at++] = equals;
      bytes[at++] = toHexDigit(byte >>> 4);
      bytes[at++] = toHexDigit(byte & 15);
    }
  }
  return etcdDirectory + decodeAsciiRange(bytes, 0, at);
}

/** Returns the path of the file that stores `key`, which must not be empty. */
export const etcdKeyToPath = (key: string): Path => `${etcdPathPrefix(key)}=` as Path;

/** Returns the key that `file` stores, or `null` if no key maps to that path. */
export function etcdPathToKey(file: string): string | null {
  const names = file.slice(etcdDirectory.length, -1);
  const isRooted = !names.startsWith('/~') || names.startsWith('/~/');
  const bytes = getBuffer(names.length);
  let at = 0;
  for (let i = isRooted ? 0 : 2; i < names.length; i++) {
    const code = names.charCodeAt(i);
    if (code === equals) {
      bytes[at++] = 16 * fromHexDigit(names.charCodeAt(++i)) + fromHexDigit(names.charCodeAt(++i));
    } else if (code !== tilde) bytes[at++] = code;
  }
  const key = decodeAsciiRange(bytes, 0, at);
  // A malformed path does not survive the round trip.
  return key !== '' && etcdKeyToPath(key) === file ? key : null;
}

/** Like `etcdPathToKey`, for a valid path under /etcd. Most keys are a plain part of their path. */
export function etcdPathBytesToKey(file: PathBytes): string | null {
  const { bytes } = file;
  const from = file.offset + etcdDirectory.length;
  const last = file.offset + file.length - 1;
  let at = from;
  while (at < last && isPlainByte[bytes[at] ?? 0]) at++;
  return at === last && bytes[last] === equals
    ? decodeAsciiRange(bytes, from, last - from)
    : etcdPathToKey(decodePathBytes(file));
}

/** The place of each byte in walk order. The end of a key is `=`, which precedes the escapes. */
const endRank = equals << 9;
const byteRanks = isPlainByte.map((isPlain, byte) => (isPlain ? byte << 9 : endRank + 1 + byte));

function rankAt(key: string, at: number): number {
  if (at === key.length) return endRank;
  const byte = key.charCodeAt(at);
  if (byte !== slash) return byteRanks[byte] ?? 0;
  return at > 0 && key.charCodeAt(at - 1) === slash ? tilde << 9 : 0;
}

/**
 * Returns a function that is negative if the path of another key precedes that of `key` in walk order.
 * It serves one binary search: each key must lie between the nearest ones that were compared before,
 * so that the prefix which those share needs no comparison.
 */
export function createEtcdPathComparer(key: string): (other: string) => number {
  let sharedBefore = 0;
  let sharedAfter = 0;
  return (other) => {
    const at = commonPrefixLength(other, key, Math.min(sharedBefore, sharedAfter));
    const order = rankAt(other, at) - rankAt(key, at);
    if (order < 0) sharedBefore = at;
    else if (order > 0) sharedAfter = at;
    return order;
  };
}

/** Returns the size limit of a file. It is higher under /etcd, so that any key can be written back. */
export const valueBytesMaxAt = (file: string, usual: number = limits.valueBytesMax): number =>
  isInEtcd(file) ? limits.etcdRequestBytesCeiling : usual;
