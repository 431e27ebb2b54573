// Paths in the tree: validation, ordering, globs and the reserved paths under /ctl. Start at
// `parsePath` and `compileGlob`. A `Path` is validated once on input and trusted afterwards. Globs
// come from clients, so matching never backtracks and `Glob.cost` bounds its work.
export type { Glob } from './glob.ts';
export { compileGlob } from './glob.ts';
export type { Path, PathPlace } from './path.ts';
export {
  ancestorsOf,
  childOf,
  commonPrefixLength,
  comparePathAt,
  comparePaths,
  endOfSubtree,
  isBelow,
  isNextBeside,
  nameOf,
  parentOf,
  parsePath,
  path,
  pathAt,
  pathForm,
  rootPath,
} from './path.ts';
export {
  accessFolder,
  bootFile,
  bootFolder,
  clusterNameFile,
  controlFolder,
  epochFile,
  errorFile,
  heldKeysFile,
  isInKeys,
  isInSlots,
  isSlot,
  keptFile,
  keptFolderOf,
  keySpaceFile,
  keysFolder,
  nameServiceFile,
  nameServiceFolder,
  nameServiceFolderOf,
  nodeFile,
  nodeFileNames,
  nodeFolder,
  nodeOfFolder,
  nodesFolder,
  seenFolder,
  slotName,
  slotPath,
  slotsFolder,
} from './reserved.ts';
export { anySequencePath, sequencePath } from './sequence.ts';
