// The rules of an undo, which the command and the web view share. `ChangeGrouper` turns the history
// into a list of changes, `ChangeMatcher` finds the writes of one, `ChangedFiles` follows their files
// to the present, and `decideUndo` and `orderUndo` say what to write.
export { type ChangedFile, ChangedFiles } from './changed-files.ts';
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
export {
  ChangeMatcher,
  type ChangeReference,
  getRevisionBefore,
  parseChangeReference,
} from './matcher.ts';
export { isSupervisorRecord } from './own-records.ts';
export { type PastVersion, toWriteRecord, type WriteRecord } from './record.ts';
export { decideUndo, isCounterSetBack, orderUndo, type UndoDecision } from './rules.ts';
