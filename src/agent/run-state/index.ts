// The decisions of `doozer run`, as a pure state machine. `recover` gives a supervisor its first
// state, and `step` applies one event and returns the actions to perform. `agent/run-loop` drives it.
//
// Nothing starts without the lock, or before the data has been checked against the record of the
// last run. After a start, the lock is given up voluntarily only through the final save (ADR 45).

export { getDrainMsMax } from './advance.ts';
export type { Choice, OperatorAnswers, Question } from './choices.ts';
export { ChoiceNeeded, choiceNames, StoreEmpty } from './choices.ts';
export type { SaveNumber } from './holder-saves.ts';
export { isBehind } from './holder-saves.ts';
export type { ClusterRecord, LastRun } from './last-run.ts';
export { describeAge, findLastRun, findRestore, parseLastRun } from './last-run.ts';
export { isLeaseAbove, leaseFractions, mayResumeLock } from './lease.ts';
export type { GivenStore } from './options.ts';
export { commandStore, findOptionMismatch, isStoreOf } from './options.ts';
export type { DataPlan, LocalCopy, OptionsChange, StartFacts } from './plan-start.ts';
export { describeUnsaved, isLatestCopy } from './plan-start.ts';
export type { Inheritance } from './recover.ts';
export { recover, toStoredPhase } from './recover.ts';
export type { ClusterStatus, KeptView, ShownState } from './status.ts';
export {
  findClusterProblem,
  findRunProblem,
  findUnsaved,
  holderProblems,
  toHolderProblem,
  toShownState,
  wantsLock,
} from './status.ts';
export type { StepResult } from './step.ts';
export { configErrorStatus, step } from './step.ts';
export type {
  InstanceHealth,
  Lane,
  Lease,
  ProgramExit,
  RunAction,
  RunConfig,
  RunEvent,
  RunOrder,
  RunState,
  StopOptions,
  StoredPhase,
} from './types.ts';
