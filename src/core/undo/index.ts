// The rules of an undo, which the command and the web view share. `ChangeLog` turns the history
// into a list of changes, `ChangeMatcher` finds the writes of one, `ChangedFile` follows each of their
// files to the present, and `UndoPlan` says what to write. The callers only read records and bodies.
export {
  ChangeLog,
  describeIntent,
  formatUndoneName,
  type LoggedChange,
  narrateIntent,
} from './change-log.ts';
export { ChangedFile } from './changed-file.ts';
export { type Fingerprint, toFingerprint } from './fingerprint.ts';
export {
  type Change,
  ChangeGrouper,
  countFiles,
  formatChangeName,
  formatRange,
  isGuess,
  isInChange,
  isUndoable,
  mayPredate,
  type Span,
  toSenderKey,
} from './grouper.ts';
export { type Intent, isByMove, readIntent } from './intent.ts';
export {
  ChangeMatcher,
  getRevisionBefore,
} from './matcher.ts';
export { isSupervisorRecord } from './own-records.ts';
export {
  describeAction,
  type PlannedFile,
  type PlanOptions,
  type SkipReason,
  skipReasons,
  UndoPlan,
  type Version,
} from './plan.ts';
export {
  isInUnnamedQueue,
  isNamedWrite,
  isOmittedQueueWrite,
  isRevertibleQueueWrite,
} from './queue-writes.ts';
export {
  isOperatorWrite,
  isOperatorWriteOfExpiringFile,
  type PastVersion,
  toWriteRecord,
  type WriteRecord,
} from './record.ts';
export { describeGaps, describeLastCopies, formatPaths, listPlanWarnings } from './warnings.ts';
