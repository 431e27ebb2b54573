// Decodes the paths under /etcd into the etcd keys that they store. See docs/reference/etcd.md.
import { baseName } from './paths.js';

const prefix = '/etcd/';

/** Characters that would be invisible, or would change the direction of the surrounding text. */
const hidden = /[\p{C}\p{Zl}\p{Zp}\\]|[^\S ]/gu;

/** @param {string} escapes  bytes in the form `%XX` */
const toByteEscapes = (escapes) => escapes.toLowerCase().replaceAll('%', '\\x');

/**
 * Decodes part of a path. Bytes that are not printable UTF-8 become `\xNN`.
 * @param {string} names
 */
function decode(names) {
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

/**
 * Returns true for a name directly under /etcd whose keys do not start with a slash.
 * @param {string} path
 */
export const isUnrootedName = (path) => /^\/etcd\/~[^/]+$/.test(path);

/**
 * Returns the key of a file under /etcd or the key prefix of a directory, and otherwise `null`.
 * @param {string} path
 */
export function formatEtcdKey(path) {
  if (!path.startsWith(prefix)) return null;
  const names = path.slice(prefix.length);
  return `${/^~[^/]/.test(names) ? '' : '/'}${decode(names)}${path.endsWith('=') ? '' : '/'}`;
}

/**
 * Returns the last segment of that key or prefix, or `null` for a path outside /etcd.
 * @param {string} path
 */
export const formatEtcdName = (path) =>
  path.startsWith(prefix) ? decode(baseName(path)) || '""' : null;
