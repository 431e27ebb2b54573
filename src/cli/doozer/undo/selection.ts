// Turns the arguments of `doozer undo` into the set of files that it may change.
import { limits, truncateForMessage } from '../../../base/index.ts';
import {
  commonPrefixLength,
  compileGlob,
  etcdDirectory,
  etcdPathPrefix,
  etcdPathToKey,
  type Glob,
  isInEtcd,
  type Path,
} from '../../../core/paths/index.ts';
import { isSupervisorRecord } from '../../../core/undo/index.ts';
import { checkPathArgument, parsePathArgument } from '../../kit/arguments/path-argument.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { directoryPrefix, isClusterPath, rejectClusterPath } from '../files/listing.ts';
import { isClusterScopedCustomResource, listNamespaceGlobs } from './kubernetes/namespaces.ts';
import type { UndoContext } from './options.ts';

export type Selector = { readonly glob: Glob; readonly matches: (path: string) => boolean };

/** Selects the etcd keys that have the name of a path. `prefix` is the value for --etcd-prefix. */
type EtcdTwin = Selector & { readonly prefix: string };

/** One path or option of the command. */
export type SelectedArgument = {
  readonly words: readonly string[];
  readonly selectors: readonly Selector[];
  readonly etcdTwins: readonly EtcdTwin[];
};

export type Selection = {
  readonly arguments: readonly SelectedArgument[];
  /** They may overlap. */
  readonly selectors: readonly Selector[];
  readonly matches: (path: string) => boolean;
  /** True for a record of `doozer run`, unless an argument is exactly its path. */
  readonly isProtected: (path: string) => boolean;
  /** True for a selected file that is not protected. */
  readonly isListed: (path: string) => boolean;
  /** The arguments that an empty variable may have shortened. */
  readonly pathsWithEmptyName: readonly string[];
  /** Matches all selected files, and possibly others. */
  readonly enclosingGlob: string;
  /** The arguments and options that select the same files again. */
  readonly words: readonly string[];
};

export function parseSelection({ options }: UndoContext, paths: readonly string[]): Selection {
  const given: SelectedArgument[] = [
    ...paths.map((path) => ({
      words: [path],
      selectors: listPathGlobs(path).map((text) => createSelector(text, isClusterPath)),
      etcdTwins: listEtcdTwins(path),
    })),
    ...options.etcdPrefix.map((prefix) => ({
      words: ['--etcd-prefix', prefix],
      selectors: [selectEtcdPrefix(prefix)],
      etcdTwins: [],
    })),
    ...options.kubernetesNamespace.map((name) => ({
      words: ['--kubernetes-namespace', name],
      selectors: listNamespaceGlobs(name).map((text) =>
        createSelector(text, isClusterScopedCustomResource),
      ),
      etcdTwins: [],
    })),
  ];
  const selectors = given.flatMap((argument) => argument.selectors);
  if (selectors.length === 0) {
    const line =
      'doozer: undo needs a path, --etcd-prefix or --kubernetes-namespace; "doozer undo --last" undoes your last command, and "doozer undo /" lists the changes to all files';
    throw new CliError(line, status.usage);
  }
  const commonPrefix = selectors
    .map(({ glob }) => glob.literalPrefix)
    .reduce((prefix, next) => prefix.slice(0, commonPrefixLength(prefix, next)));
  const matches = (path: string): boolean => selectors.some((selector) => selector.matches(path));
  const isProtected = (path: string): boolean => isSupervisorRecord(path) && !paths.includes(path);
  return {
    arguments: given,
    selectors,
    matches,
    isProtected,
    isListed: (path) => matches(path) && !isProtected(path),
    pathsWithEmptyName: paths.filter((path) => path !== '/' && path.endsWith('/')),
    enclosingGlob: `${commonPrefix.slice(0, limits.pathBytesMax - 2)}**`,
    words: given.flatMap(({ words }) => words),
  };
}

export const isEtcdSelector = ({ glob }: Selector): boolean => isInEtcd(glob.literalPrefix);

function listPathGlobs(given: string): string[] {
  rejectClusterPath(given);
  // A trailing "//" suggests an empty variable, and fails like any other invalid glob.
  if (/[*?]|\/\/$/.test(given)) return [checkPathArgument(given)];
  const path = parsePathArgument(given);
  // Near the limit, there is no room for "/**", nor for a name of more than one character.
  const freeBytes = limits.pathBytesMax - path.length;
  if (freeBytes < 3) return freeBytes < 2 ? [path] : [path, `${path}/*`];
  const below = `${directoryPrefix(path)}**`;
  return path === '/' || path === etcdDirectory ? [below] : [path, below];
}

/** The files `/app` and `/app/x` have the names of the keys `/app`, `/app/x`, `app` and `app/x`. */
function listEtcdTwins(given: string): EtcdTwin[] {
  const path = given.replace(/\/?[^/]*[*?].*|\/$/, '');
  if (path === '' || isInEtcd(path)) return [];
  return [path, path.slice(1)].map((prefix) => ({
    ...createSelector(
      `${etcdPathPrefix(prefix)}**`,
      (file) => !`${etcdPathToKey(file)}/`.startsWith(`${prefix}/`),
    ),
    prefix,
  }));
}

function selectEtcdPrefix(prefix: string): Selector {
  if (prefix === '')
    throw new CliError(
      `Error: --etcd-prefix is empty; to select all etcd keys, use the path ${etcdDirectory}`,
    );
  const text = `${etcdPathPrefix(Buffer.from(prefix).toString('latin1'))}**`;
  // The paths of the keys without a leading slash start with the same text as the prefix "/".
  return createSelector(text, (path) => prefix === '/' && /^\/etcd\/~[^/]/.test(path));
}

function createSelector(text: string, isExcluded: (path: string) => boolean): Selector {
  const glob = compileGlob(text);
  if (glob === null)
    throw new CliError(
      `Error: invalid path or glob ${JSON.stringify(truncateForMessage(text))}: expected one such as /config or '/config/*.json'`,
    );
  return { glob, matches: (path) => glob.matches(path as Path) && !isExcluded(path) };
}
