// Paths in the tree: validation, ordering, globs and the reserved paths under /ctl. Start at
// `parsePath` and `compileGlob`. A `Path` is validated once on input and trusted afterwards. Globs
// come from clients, so matching never backtracks and `Glob.matchCost` bounds its work.

export { isDirectoryGap, mayMatchDirectoryGap, toDirectoryGap } from './directory-gaps.ts';
export {
  createEtcdPathComparer,
  etcdDirectory,
  etcdKeyToPath,
  etcdPathBytesToKey,
  etcdPathPrefix,
  etcdPathToKey,
  isInEtcd,
  valueBytesMaxAt,
} from './etcd.ts';
export { displayEtcdKey, displayEtcdNames, displayedEtcdKeyToPath } from './etcd-display.ts';
export type { Glob } from './glob.ts';
export { compileGlob } from './glob.ts';
export { isIndexed } from './indexed.ts';
export { escapeName, unescapeName } from './names.ts';
export { findBlockingFiles, findFileAbove } from './obstacles.ts';
export type { Path, PathBytes } from './path.ts';
export {
  ancestorPaths,
  baseName,
  commonPrefixLength,
  comparePathBytes,
  comparePaths,
  decodePathBytes,
  endOfSubtree,
  isAtOrBelow,
  isBelow,
  isLaterSibling,
  joinPath,
  parentPath,
  parsePath,
  path,
  pathSyntaxHint,
  rootPath,
} from './path.ts';
export { PathFilter } from './path-filter.ts';
export {
  holdsJobs,
  locateQueueFile,
  type QueueFilePlacement,
  type QueuePart,
  toQueueDirectory,
  toQueuePath,
} from './queue.ts';
export {
  accessDirectory,
  awaitsSeedsName,
  backupKeepName,
  bootDirectory,
  bootFile,
  clusterNameFile,
  controlDirectory,
  dataHolderFile,
  dataHoldersDirectory,
  epochFile,
  errorFile,
  etcdAuthDirectory,
  etcdDigestFile,
  etcdMirrorFile,
  etcdSeedsFile,
  etcdSourceFile,
  isInKeys,
  isInSlots,
  isSlot,
  keySpaceFile,
  keysDirectory,
  keysOnHoldFile,
  nameServiceClusterPath,
  nameServiceDirectory,
  nameServiceFile,
  nodeDirectoryPath,
  nodeFile,
  nodesDirectory,
  quotasDirectory,
  replicaFile,
  replicasDirectory,
  rosterFile,
  seenDirectory,
  slotName,
  slotPath,
  slotsDirectory,
} from './reserved.ts';
export { anySequencePath, sequencePath } from './sequence.ts';
export { WildcardPattern } from './wildcards.ts';
