// Names the paths under /etcd by the etcd keys that they store. See docs/etcd/api.md.
import { displayEtcdKey, displayEtcdNames, etcdDirectory } from '../core/paths/index.ts';
import { formatNumber } from './format.ts';
import { baseName } from './paths.ts';

const prefix = `${etcdDirectory}/`;

/** Returns true for a name directly under /etcd whose keys do not start with a slash. */
export const isUnrootedName = (path: string): boolean => /^\/etcd\/~[^/]+$/.test(path);

/** Returns the key of a file under /etcd or the key prefix of a directory, and otherwise `null`. */
export function formatEtcdKey(path: string): string | null {
  const key = displayEtcdKey(path);
  return key === null || path.endsWith('=') ? key : `${key}/`;
}

/** Returns the last segment of that key or prefix, or `null` for a path outside /etcd. */
export const formatEtcdName = (path: string): string | null =>
  path.startsWith(prefix) ? displayEtcdNames(baseName(path)) || '""' : null;

/** Returns the etcd key or prefix of a path, or else the path. */
export const formatPath = (path: string): string => formatEtcdKey(path) ?? path;

/** Names a revision of the tree so that it is not mistaken for one of etcd. */
export const formatRevision = (path: string, revision: number): string =>
  `${path.startsWith(prefix) ? 'tree ' : ''}revision ${formatNumber(revision)}`;
