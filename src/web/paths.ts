// Tree paths and their URLs in the web view.

export const joinPath = (directory: string, name: string) =>
  directory === '/' ? `/${name}` : `${directory}/${name}`;

/** Returns the parent directory, or `null` for the root. */
export function parentPath(path: string) {
  if (path === '/') return null;
  return path.slice(0, path.lastIndexOf('/')) || '/';
}

export const baseName = (path: string) => path.slice(path.lastIndexOf('/') + 1);

/** Returns the ancestors of a path, starting with the root. */
export function ancestorPaths(path: string) {
  const found = [];
  for (let at = parentPath(path); at !== null; at = parentPath(at)) found.unshift(at);
  return found;
}

/** Returns the URL of a path, which always ends in a slash. */
export const toUrl = (path: string) =>
  path === '/' ? '/' : `${path.split('/').map(encodeURIComponent).join('/')}/`;

/** Parses a URL of the tree into a path and the terms of a search. */
export function parseLocation({ pathname, search }: Location | URL) {
  const { filter = '', value = '' } = Object.fromEntries(new URLSearchParams(search));
  let path = pathname.replace(/\/$/, '');
  try {
    path = decodeURIComponent(path);
  } catch {
    // Keep the path as it is if the encoding is invalid.
  }
  return { path: path === '' ? '/' : path, filter, value };
}

/** Returns true if `text` is a valid tree path. */
export const isPath = (text: string) => text === '/' || /^(\/[A-Za-z0-9.\-_:@+=~,]+)+$/.test(text);

/** Returns true for /ctl and the paths below it. */
export const isControlPath = (path: string) => `${path}/`.startsWith('/ctl/');

/**
 * Matches a glob as the node does. A regular expression could take exponential time.
 * @param isPrefix Also succeeds if a matching path could start with `text`.
 */
export function matchesGlob(glob: string, text: string, isPrefix = false) {
  // `reached[i]` is true if the glob so far can match the first i characters.
  let reached = Array.from({ length: text.length + 1 }, (_, i) => i === 0);
  for (const token of glob.match(/\*\*+|./g) ?? []) {
    if (isPrefix && reached[text.length]) return true;
    const before = reached;
    const isStar = token.startsWith('*');
    reached = [isStar && before[0] === true];
    for (let i = 0; i < text.length; i++) {
      const isWild = token.length > 1 || ((isStar || token === '?') && text[i] !== '/');
      const advances = (isStar ? reached : before)[i] === true && (isWild || token === text[i]);
      reached.push(advances || (isStar && before[i + 1] === true));
    }
  }
  return reached[text.length] === true;
}
