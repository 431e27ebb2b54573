// The deterministic simulator. It runs real nodes and clients on simulated clocks, disks and
// networks, injects faults, and checks the rules on the invariants page.
//
// Start at `drawPlan`, which derives a plan from a seed, and `Run`, which executes it. `shrink`
// minimises a failing plan. `RepairRun` checks that a cluster forms and repairs itself without an
// operator, `ImageRun` checks a backup amid disk images, and `SupervisedRun` checks `doozer run --one`.
// The fire drills use the exported history checkers on real clusters. Tests and the fuzzer use `memoryDisk`.
//
// The same plan always produces the same run, so all time and randomness must come from `World`. The
// product never imports the simulator.

export { createCounts } from './checkers/counts.ts';
export { findFirstDifference, matchesPartially } from './checkers/matches-partially.ts';
export { NaiveTree } from './checkers/naive/tree.ts';
export { OutcomeChecker } from './checkers/outcomes.ts';
export { formatValue as shownBody } from './checkers/text.ts';
export { checkWatch, findEventMismatch } from './checkers/watches.ts';
export { WriteChecker } from './checkers/writes.ts';
export type { CoverageCounts } from './coverage.ts';
export { addCounts, coverageMinimums, findCoverageGaps } from './coverage.ts';
export { memoryDisk } from './disk/memory-disk.ts';
export type {
  ClientEvent,
  ClientRequest,
  ClientResponse,
  HistoryOperation,
  WatchRecord,
} from './history.ts';
export { ClientHistory } from './history.ts';
export { ImageRun } from './images/run.ts';
export type { Plan, PlanStep, PlanSubset, RunShape } from './plan.ts';
export { drawPlan } from './plan.ts';
export { RepairRun } from './repair/run.ts';
export type { RunOptions } from './run.ts';
export { Run } from './run.ts';
export { shrink, toFullSubset } from './shrink.ts';
export type { RunOutcome } from './simulation.ts';
export { SupervisedRun } from './supervised/run.ts';
export { Violation } from './witness.ts';
export {
  isSingleLegacyRequest,
  legacyToClientResponse,
  toLegacyRequest,
  toUnansweredResponse,
} from './workloads/doozer.ts';
export { performRequest, toObservedEvent } from './workloads/library-requests.ts';
export { errorToClientResponse } from './workloads/requester.ts';
