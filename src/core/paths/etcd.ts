import { limits } from '../../base/index.ts';
import { type Path, path } from './path.ts';

/*
 * The mapping between etcd keys and paths. A key is a latin1 string with one character per byte.
 *
 * - Each byte other than a letter, a digit, a slash or one of `. - _ : @ + ,` becomes `=XX`.
 * - A leading slash is dropped. If there is none, the first name starts with `~`.
 * - An empty directory name becomes `~`.
 * - The file name ends with `=`, which a directory name never does, so `/a` and `/a/b` can coexist.
 */

export const etcdDirectory: Path = path('/etcd');

const escapedBytes = /[^A-Za-z0-9._:@+,/-]/g;
const escapes = /=([0-9A-F]{2})/g;
const emptyNames = /\/(?=\/)/g;
/** Matches the keys that need neither an escape nor a `~`, except those with an empty name. */
const plainKey = /^\/[A-Za-z0-9._:@+,/-]*$/;

const escapeByte = (byte: string): string =>
  `=${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`;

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
  const escaped = prefix.replace(escapedBytes, escapeByte);
  const rooted = escaped.startsWith('/') ? escaped : `/~${escaped}`;
  return etcdDirectory + rooted.replace(emptyNames, '/~');
}

/** Returns the path of the file that stores `key`, which must not be empty. */
export const etcdKeyToPath = (key: string): Path => `${etcdPathPrefix(key)}=` as Path;

/** Returns the key that `file` stores, or `null` if no key maps to that path. */
export function etcdPathToKey(file: string): string | null {
  const names = file.slice(etcdDirectory.length, -1);
  const isRooted = !names.startsWith('/~') || names.startsWith('/~/');
  const key = (isRooted ? names : names.slice(2))
    .replaceAll('~', '')
    .replace(escapes, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
  return key !== '' && etcdKeyToPath(key) === file ? key : null;
}

/** Returns the size limit of a file. It is higher under /etcd, so that any key can be written back. */
export const valueBytesMaxAt = (file: string, usual: number = limits.valueBytesMax): number =>
  isInEtcd(file) ? limits.etcdRequestBytesMax : usual;
