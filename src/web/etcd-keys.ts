// Converts between the paths under /etcd and the etcd keys that they store. See docs/reference/etcd.md.
import { formatNumber } from './format.ts';
import { baseName } from './paths.ts';

const prefix = '/etcd/';

/** Characters that would be invisible, or would change the direction of the surrounding text. */
const hidden = /[\p{C}\p{Zl}\p{Zp}\\]|[^\S ]/gu;

/** @param escapes bytes in the form `%XX` */
const toByteEscapes = (escapes: string) => escapes.toLowerCase().replaceAll('%', '\\x');

/** Decodes part of a path. Bytes that are not printable UTF-8 become `\xNN`. */
function decode(names: string) {
  const bare = names.replace(/=$/, '').replaceAll('~', '');
  return bare.replace(/(?:=[0-9A-F]{2})+/g, (run) => {
    const escapes = run.replaceAll('=', '%');
    try {
      return decodeURIComponent(escapes).replace(hidden, (character) =>
        toByteEscapes(encodeURIComponent(character)),
      );
    } catch {
      return toByteEscapes(escapes);
    }
  });
}

/** Returns true for a name directly under /etcd whose keys do not start with a slash. */
export const isUnrootedName = (path: string) => /^\/etcd\/~[^/]+$/.test(path);

/** Returns the key of a file under /etcd or the key prefix of a directory, and otherwise `null`. */
export function formatEtcdKey(path: string) {
  if (!path.startsWith(prefix)) return null;
  const names = path.slice(prefix.length);
  return `${/^~[^/]/.test(names) ? '' : '/'}${decode(names)}${path.endsWith('=') ? '' : '/'}`;
}

/** Returns the last segment of that key or prefix, or `null` for a path outside /etcd. */
export const formatEtcdName = (path: string) =>
  path.startsWith(prefix) ? decode(baseName(path)) || '""' : null;

/** Returns the etcd key or prefix of a path, or else the path. */
export const formatPath = (path: string) => formatEtcdKey(path) ?? path;

/** Names a revision of the tree so that it is not mistaken for one of etcd. */
export const formatRevision = (path: string, revision: number) =>
  `${path.startsWith(prefix) ? 'tree ' : ''}revision ${formatNumber(revision)}`;

function encodeByte(byte: number) {
  const character = String.fromCharCode(byte);
  return /[\w.:@+,/-]/.test(character)
    ? character
    : `=${byte.toString(16).toUpperCase().padStart(2, '0')}`;
}

/**
 * The inverse of `formatEtcdKey`.
 * @param key In which `\xNN` stands for a byte.
 */
export function etcdKeyToPath(key: string) {
  const encoded = key.replace(/\\x([0-9a-fA-F]{2})|./gsu, (text, hex) =>
    Array.from(hex ? [Number.parseInt(hex, 16)] : new TextEncoder().encode(text), encodeByte).join(
      '',
    ),
  );
  return `/etcd${encoded.startsWith('/') ? '' : '/~'}${encoded.replace(/\/(?=\/)/g, '/~')}=`;
}
