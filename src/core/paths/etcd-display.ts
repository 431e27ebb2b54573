// Shows etcd keys as text, in which `\xNN` stands for a byte that is not printable UTF-8.
import { utf8 } from '../../base/index.ts';
import { etcdDirectory, etcdKeyToPath } from './etcd.ts';
import type { Path } from './path.ts';

/** Characters that would be invisible, or would change the direction of the surrounding text. */
const hidden = /[\p{C}\p{Zl}\p{Zp}\\]|[^\S ]/gu;

const toByteEscapes = (percentEscapes: string): string =>
  percentEscapes.toLowerCase().replaceAll('%', '\\x');

function decodeEscapes(run: string): string {
  const escapes = run.replaceAll('=', '%');
  try {
    return decodeURIComponent(escapes).replace(hidden, (character) =>
      toByteEscapes(encodeURIComponent(character)),
    );
  } catch {
    return toByteEscapes(escapes);
  }
}

/** Decodes one or more names of a path under /etcd. */
export const displayEtcdNames = (names: string): string =>
  names.replace(/=$|~/g, '').replace(/(?:=[0-9A-F]{2})+/g, decodeEscapes);

/** Returns the key, or the start of the keys, that a path under /etcd stands for, and otherwise `null`. */
export function displayEtcdKey(path: string): string | null {
  if (!path.startsWith(`${etcdDirectory}/`)) return null;
  const names = path.slice(etcdDirectory.length + 1);
  return `${/^~[^/]/.test(names) ? '' : '/'}${displayEtcdNames(names)}`;
}

/** The inverse of `displayEtcdKey`, for a key that is not empty. */
export const displayedEtcdKeyToPath = (text: string): Path =>
  etcdKeyToPath(
    text.replace(/\\x([0-9a-fA-F]{2})|./gsu, (character, hex?: string) =>
      String.fromCharCode(...(hex === undefined ? utf8(character) : [Number.parseInt(hex, 16)])),
    ),
  );
