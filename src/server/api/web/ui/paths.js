// Paths of the tree, and where the page shows them.

/** @param {string} directory @param {string} name */
export const below = (directory, name) => (directory === '/' ? `/${name}` : `${directory}/${name}`);

/** The directory that a path stands in; `null` for the root. @param {string} path */
export function parentOf(path) {
  if (path === '/') return null;
  return path.slice(0, path.lastIndexOf('/')) || '/';
}

/** @param {string} path */
export const nameOf = (path) => path.slice(path.lastIndexOf('/') + 1);

/** Every directory above a path, the root first. @param {string} path */
export function above(path) {
  const found = [];
  for (let at = parentOf(path); at !== null; at = parentOf(at)) found.unshift(at);
  return found;
}

export const clusterUrl = '/$cluster';
const servicesUrl = '/$services';
/** Where services are registered, each in a folder. */
export const servicesFolder = '/service';

/** Whether a path is that of services, of one, or of what is in it. @param {string} path */
export const isOfServices = (path) => `${path}/`.startsWith(`${servicesFolder}/`);

/** Where the services are shown, with `path` selected. @param {string} path */
export const servicesUrlOf = (path) =>
  servicesUrl + (isOfServices(path) ? urlOf(path.slice(servicesFolder.length) || '/') : '/');

/** Where the page shows `path`: any path with a slash behind it. @param {string} path */
export const urlOf = (path) =>
  path === '/' ? '/' : `${path.split('/').map(encodeURIComponent).join('/')}/`;

/** What a URL of this page asks for. @param {Location | URL} at */
export function placeOf({ pathname, search }) {
  const filter = new URLSearchParams(search).get('filter') ?? '';
  if (pathname === clusterUrl) return { view: /** @type {const} */ ('cluster'), path: '/', filter };
  const isServices = `${pathname}/`.startsWith(`${servicesUrl}/`);
  const view = isServices ? /** @type {const} */ ('services') : /** @type {const} */ ('tree');
  let path = pathname.replace(/\/$/, '').replace(servicesUrl, servicesFolder);
  try {
    path = decodeURIComponent(path);
  } catch {
    // As it came.
  }
  return { view, path: path === '' ? '/' : path, filter };
}

/** Whether a path of the tree may read so. @param {string} text */
export const isPath = (text) => text === '/' || /^(\/[A-Za-z0-9.\-_:@+=~,]+)+$/.test(text);

const nameOrWild = /^(\/[A-Za-z0-9.\-_:@+=~,*?]+)+$/;

/** What a filter stands for: a glob, or the middle of one; `null`: neither. @param {string} text */
export function globOf(text) {
  const glob = text.startsWith('/') ? text : `/**${text}**`;
  return nameOrWild.test(glob) ? glob : null;
}
