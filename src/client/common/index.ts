// What every call of the library shares: the checks of arguments and options, and warnings. Start at
// `captureOptions`. An invalid argument is rejected before anything is sent.
export {
  checkDuration,
  checkFunction,
  checkInteger,
  checkLeaseLength,
  checkString,
  copyBody,
  estimateWriteSize,
  frameOverheadBytes,
  tooLargeError,
} from './arguments.ts';
export { bindMethods, isArrayCallback } from './bind-methods.ts';
export type {
  CallOptions,
  EventOptions,
  ListOptions,
  ReadOptions,
  WaitOptions,
} from './call-options.ts';
export {
  adviseCompare,
  applyConfigRules,
  asksForTtl,
  callRules,
  campaignRules,
  captureOptions,
  checkOptionNames,
  closeRules,
  configChangesRules,
  configRules,
  countRules,
  createRules,
  deleteRules,
  deleteTreeRules,
  disconnectRules,
  drainRules,
  eachRules,
  entriesRules,
  grantRules,
  instanceRules,
  keysRules,
  leadRules,
  listRules,
  lockRules,
  loopRules,
  type OptionRules,
  onceRules,
  readRules,
  releaseRules,
  scheduleRules,
  serviceRules,
  setRules,
  shareRules,
  watchRules,
  windowRules,
} from './options.ts';
export { adviseEncoding, badPathError, checkAbsolute } from './paths.ts';
export { completePurpose } from './purpose.ts';
export { parseTtlOptions, type TtlOptions } from './ttl.ts';
export { setWarningHandler, warn, warnEachTime } from './warnings.ts';
