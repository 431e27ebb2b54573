// Turns the arguments of `doozer undo` into the set of files that it may change.

import {
  etcdDirectory,
  etcdPathPrefix,
  etcdPathToKey,
  isInEtcd,
} from '../../../core/paths/index.ts';
import { isClusterPath, rejectClusterPath } from '../../../operations/files/listing.ts';
import type { Selection } from '../../../operations/undo/selection.ts';
import {
  combineArguments,
  createSelector,
  type EtcdTwin,
  listSubtreeGlobs,
  type SelectedArgument,
  type Selector,
} from '../../../operations/undo/selection.ts';
import { checkPathArgument, parsePathArgument } from '../../kit/arguments/path-argument.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { isClusterScopedCustomResource, listNamespaceGlobs } from './kubernetes/namespaces.ts';
import type { UndoContext } from './options.ts';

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
  if (given.length === 0) {
    const line =
      'doozer: undo needs a path, --etcd-prefix or --kubernetes-namespace; "doozer undo --last" undoes your last command, and "doozer undo /" lists the changes to all files';
    throw new CliError(line, status.usage);
  }
  return combineArguments(given, paths);
}

export const isEtcdSelector = ({ glob }: Selector): boolean => isInEtcd(glob.literalPrefix);

function listPathGlobs(given: string): string[] {
  rejectClusterPath(given);
  // A trailing "//" suggests an empty variable, and fails like any other invalid glob.
  if (/[*?]|\/\/$/.test(given)) return [checkPathArgument(given)];
  const path = parsePathArgument(given);
  return listSubtreeGlobs(path);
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
