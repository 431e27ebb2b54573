// Tree paths and their URLs in the web view.

/** @param {string} directory @param {string} name */
export const below = (directory, name) => (directory === '/' ? `/${name}` : `${directory}/${name}`);

/**
 * Returns the parent directory, or `null` for the root.
 * @param {string} path
 */
export function parentOf(path) {
  if (path === '/') return null;
  return path.slice(0, path.lastIndexOf('/')) || '/';
}

/** @param {string} path */
export const nameOf = (path) => path.slice(path.lastIndexOf('/') + 1);

/**
 * Returns the ancestors of a path, starting with the root.
 * @param {string} path
 */
export function above(path) {
  const found = [];
  for (let at = parentOf(path); at !== null; at = parentOf(at)) found.unshift(at);
  return found;
}

export const clusterUrl = '/$cluster';
const servicesUrl = '/$services';
/** The service registry, which has one directory per service. */
export const servicesFolder = '/service';

/**
 * Returns true if the path is at or under the service registry.
 * @param {string} path
 */
export const isOfServices = (path) => `${path}/`.startsWith(`${servicesFolder}/`);

/**
 * Returns the URL of the services view with `path` selected.
 * @param {string} path
 */
export const servicesUrlOf = (path) =>
  servicesUrl + (isOfServices(path) ? urlOf(path.slice(servicesFolder.length) || '/') : '/');

/**
 * Returns the URL of a path, which always ends in a slash.
 * @param {string} path
 */
export const urlOf = (path) =>
  path === '/' ? '/' : `${path.split('/').map(encodeURIComponent).join('/')}/`;

/**
 * Parses a URL into a view, a path and a filter.
 * @param {Location | URL} at
 */
export function placeOf({ pathname, search }) {
  const filter = new URLSearchParams(search).get('filter') ?? '';
  if (pathname === clusterUrl) return { view: /** @type {const} */ ('cluster'), path: '/', filter };
  const isServices = `${pathname}/`.startsWith(`${servicesUrl}/`);
  const view = isServices ? /** @type {const} */ ('services') : /** @type {const} */ ('tree');
  let path = pathname.replace(/\/$/, '').replace(servicesUrl, servicesFolder);
  try {
    path = decodeURIComponent(path);
  } catch {
    // Keep the path as it is if the encoding is invalid.
  }
  return { view, path: path === '' ? '/' : path, filter };
}

/**
 * Returns true if `text` is a valid tree path.
 * @param {string} text
 */
export const isPath = (text) => text === '/' || /^(\/[A-Za-z0-9.\-_:@+=~,]+)+$/.test(text);

const nameOrWild = /^(\/[A-Za-z0-9.\-_:@+=~,*?]+)+$/;

/**
 * Converts a filter, which is a glob or part of a path, to a glob. Returns `null` if it is invalid.
 * @param {string} text
 */
export function globOf(text) {
  const glob = text.startsWith('/') ? text : `/**${text}**`;
  return nameOrWild.test(glob) ? glob : null;
}
