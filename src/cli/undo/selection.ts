// Turns the arguments of `doozer undo` into the set of files that it may change.
import { truncateForMessage } from '../../base/index.ts';
import {
  commonPrefixLength,
  compileGlob,
  etcdDirectory,
  etcdPathPrefix,
  type Glob,
  isInEtcd,
  type Path,
} from '../../core/paths/index.ts';
import { allGiven } from '../arguments/flags.ts';
import { checkPathArgument, parsePathArgument } from '../arguments/path-argument.ts';
import { directoryPrefix, isClusterPath, rejectClusterPath } from '../files/listing.ts';
import { CliError, status } from '../output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';
import { isClusterScopedCustomResource, listNamespaceGlobs } from './kubernetes.ts';

export type Selector = { readonly glob: Glob; readonly matches: (path: string) => boolean };

export type Selection = {
  /** They may overlap. */
  readonly selectors: readonly Selector[];
  readonly matches: (path: string) => boolean;
  /** Matches all selected files, and possibly others. */
  readonly enclosingGlob: string;
  /** The arguments and options that select the same files again. */
  readonly words: readonly string[];
};

export function parseSelection({ flags }: CommandContext, paths: readonly string[]): Selection {
  const prefixes = allGiven(flags, 'etcd-prefix');
  const namespaces = allGiven(flags, 'kubernetes-namespace');
  const selectors = [
    ...paths.flatMap(listPathGlobs).map((text) => createSelector(text, isClusterPath)),
    ...prefixes.map(selectEtcdPrefix),
    ...namespaces
      .flatMap(listNamespaceGlobs)
      .map((text) => createSelector(text, isClusterScopedCustomResource)),
  ];
  if (selectors.length === 0) {
    const line =
      'doozer: undo needs a path, --etcd-prefix or --kubernetes-namespace; "doozer undo /" lists the changes to all files';
    throw new CliError(line, status.usage);
  }
  const commonPrefix = selectors
    .map(({ glob }) => glob.literalPrefix)
    .reduce((prefix, next) => prefix.slice(0, commonPrefixLength(prefix, next)));
  return {
    selectors,
    matches: (path) => selectors.some(({ matches }) => matches(path)),
    enclosingGlob: `${commonPrefix}**`,
    words: [
      ...paths,
      ...prefixes.flatMap((prefix) => ['--etcd-prefix', prefix]),
      ...namespaces.flatMap((name) => ['--kubernetes-namespace', name]),
    ],
  };
}

export const isEtcdSelector = ({ glob }: Selector): boolean => isInEtcd(glob.literalPrefix);

function listPathGlobs(given: string): string[] {
  rejectClusterPath(given);
  // A trailing "//" suggests an empty variable, and fails like any other invalid glob.
  if (/[*?]|\/\/$/.test(given)) return [checkPathArgument(given)];
  const path = parsePathArgument(given);
  const below = `${directoryPrefix(path)}**`;
  return path === '/' || path === etcdDirectory ? [below] : [path, below];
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
