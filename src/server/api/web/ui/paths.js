// Tree paths and their URLs in the web view.

/** @param {string} directory @param {string} name */
export const joinPath = (directory, name) =>
  directory === '/' ? `/${name}` : `${directory}/${name}`;

/**
 * Returns the parent directory, or `null` for the root.
 * @param {string} path
 */
export function parentPath(path) {
  if (path === '/') return null;
  return path.slice(0, path.lastIndexOf('/')) || '/';
}

/** @param {string} path */
export const baseName = (path) => path.slice(path.lastIndexOf('/') + 1);

/**
 * Returns the ancestors of a path, starting with the root.
 * @param {string} path
 */
export function ancestorPaths(path) {
  const found = [];
  for (let at = parentPath(path); at !== null; at = parentPath(at)) found.unshift(at);
  return found;
}

/**
 * Returns the URL of a path, which always ends in a slash.
 * @param {string} path
 */
export const toUrl = (path) =>
  path === '/' ? '/' : `${path.split('/').map(encodeURIComponent).join('/')}/`;

/**
 * Parses a URL of the tree into a path and the terms of a search.
 * @param {Location | URL} at
 */
export function parseLocation({ pathname, search }) {
  const { filter = '', value = '' } = Object.fromEntries(new URLSearchParams(search));
  let path = pathname.replace(/\/$/, '');
  try {
    path = decodeURIComponent(path);
  } catch {
    // Keep the path as it is if the encoding is invalid.
  }
  return { path: path === '' ? '/' : path, filter, value };
}

/**
 * Returns true if `text` is a valid tree path.
 * @param {string} text
 */
export const isPath = (text) => text === '/' || /^(\/[A-Za-z0-9.\-_:@+=~,]+)+$/.test(text);

/**
 * Returns true for /ctl and the paths below it.
 * @param {string} path
 */
export const isControlPath = (path) => `${path}/`.startsWith('/ctl/');

/**
 * Matches a glob as the node does. A regular expression could take exponential time.
 * @param {string} glob
 * @param {string} text
 * @param {boolean} [isPrefix] Also succeeds if a matching path could start with `text`.
 */
export function matchesGlob(glob, text, isPrefix = false) {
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
