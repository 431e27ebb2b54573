// The files that an undo may change.
import { limits, truncateForMessage } from '../../base/index.ts';
import {
  commonPrefixLength,
  compileGlob,
  etcdDirectory,
  type Glob,
  locateQueueFile,
  type Path,
} from '../../core/paths/index.ts';
import {
  isInUnnamedQueue,
  isRevertibleQueueWrite,
  isSupervisorRecord,
  type WriteRecord,
} from '../../core/undo/index.ts';
import { OperationError } from '../errors.ts';
import { directoryPrefix, isClusterPath } from '../files/listing.ts';

export type Selector = { readonly glob: Glob; readonly matches: (path: string) => boolean };

/** Selects the etcd keys that have the name of a path. `prefix` is the value for --etcd-prefix. */
export type EtcdTwin = Selector & { readonly prefix: string };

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
  /** True for a file of a queue, unless an argument at or below that queue selects it. */
  readonly protectsQueueFile: (path: string) => boolean;
  /** True for a write that the undo passes over, because it belongs to the work of a queue. */
  readonly omits: (record: WriteRecord) => boolean;
  /** The arguments that an empty variable may have shortened. */
  readonly pathsWithEmptyName: readonly string[];
  /** Matches all selected files, and possibly others. */
  readonly enclosingGlob: string;
  /** The arguments and options that select the same files again. */
  readonly words: readonly string[];
};

export function createSelector(text: string, isExcluded: (path: string) => boolean): Selector {
  const glob = compileGlob(text);
  if (glob === null)
    throw new OperationError(
      `invalid path or glob ${JSON.stringify(truncateForMessage(text))}: expected one such as /config or '/config/*.json'`,
    );
  return { glob, matches: (path) => glob.matches(path as Path) && !isExcluded(path) };
}

/** A claim says which jobs a worker runs at present, so like a lock it is never rewound. */
export const isClaim = (path: string): boolean => locateQueueFile(path)?.part === 'claims';

/** `paths` are those of the arguments that are paths or globs. */
export function combineArguments(
  given: readonly SelectedArgument[],
  paths: readonly string[],
): Selection {
  const selectors = given.flatMap((argument) => argument.selectors);
  const commonPrefix = selectors
    .map(({ glob }) => glob.literalPrefix)
    .reduce((prefix, next) => prefix.slice(0, commonPrefixLength(prefix, next)));
  const matches = (path: string): boolean => selectors.some((selector) => selector.matches(path));
  const isProtected = (path: string): boolean => isSupervisorRecord(path) && !paths.includes(path);
  const protectsQueueFile = (path: string): boolean =>
    locateQueueFile(path) !== null &&
    selectors.every((one) => isInUnnamedQueue(path, one.glob.literalPrefix) || !one.matches(path));
  return {
    arguments: given,
    selectors,
    matches,
    isProtected,
    isListed: (path) => matches(path) && !isProtected(path),
    protectsQueueFile,
    omits: (record) =>
      isClaim(record.path) || (!isRevertibleQueueWrite(record) && protectsQueueFile(record.path)),
    pathsWithEmptyName: paths.filter((path) => path !== '/' && path.endsWith('/')),
    enclosingGlob: `${commonPrefix.slice(0, limits.pathBytesMax - 2)}**`,
    words: given.flatMap(({ words }) => words),
  };
}

export function listSubtreeGlobs(path: string): string[] {
  // Near the limit, there is no room for "/**", nor for a name of more than one character.
  const freeBytes = limits.pathBytesMax - path.length;
  if (freeBytes < 3) return freeBytes < 2 ? [path] : [path, `${path}/*`];
  const below = `${directoryPrefix(path)}**`;
  return path === '/' || path === etcdDirectory ? [below] : [path, below];
}

/** Selects the files at and below `path`, except for those of the cluster itself. */
export function selectSubtree(path: string): Selection {
  const selectors = listSubtreeGlobs(path).map((text) => createSelector(text, isClusterPath));
  return combineArguments([{ words: [path], selectors, etcdTwins: [] }], [path]);
}
