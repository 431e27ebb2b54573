// Explains a missing path whose name was probably meant as an etcd key, for the command line and HTTP.
import { formatShellCommand, limits, truncateForMessage, utf8 } from '../../base/index.ts';
import {
  displayEtcdKey,
  etcdDirectory,
  etcdKeyToPath,
  etcdPathPrefix,
  isInEtcd,
  parsePath,
} from '../../core/paths/index.ts';

/**
 * Returns advice if etcd keys have the name of the missing `path`, with or without its leading slash,
 * and otherwise an empty string. The advice starts with a semicolon. `exists` may reject, for example
 * for lack of permission, which counts as false.
 */
export async function adviseOnEtcdNamesakes(
  path: string,
  exists: (path: string) => Promise<boolean>,
): Promise<string> {
  const isFound = async (other: string): Promise<boolean> =>
    parsePath(other) !== null && exists(other).catch(() => false);
  if (path.length > limits.pathBytesMax || !(await isFound(etcdDirectory))) return '';
  for (const other of listNamesakes(path)) {
    if (!(await isFound(other))) continue;
    const key = displayEtcdKey(other) ?? '';
    const separator = key.startsWith('-') ? ['--'] : [];
    const [subject, words] = other.endsWith('=')
      ? ['an etcd key has that name', [...separator, key]]
      : ['etcd keys start with that name', ['--prefix', ...separator, `${key}/`]];
    const command = truncateForMessage(formatShellCommand(['etcdctl', 'get', ...words]));
    return `; ${subject}, so use the path ${truncateForMessage(other)} or run: ${command}`;
  }
  return '';
}

/** Returns the paths of the key and of the directory of keys that `path` could mean. */
function listNamesakes(path: string): string[] {
  if (isInEtcd(path)) return [`${path}=`];
  const name = String.fromCharCode(...utf8(path.replace(/^\/|\/$/g, '')));
  if (name === '') return [];
  return [`/${name}`, name].flatMap((key) => [etcdKeyToPath(key), etcdPathPrefix(key)]);
}
