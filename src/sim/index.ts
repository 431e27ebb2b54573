// The deterministic simulator. It runs real nodes and clients on simulated clocks, disks and
// networks, injects faults, and checks the rules on the invariants page.
//
// Start at `drawPlan`, which derives a plan from a seed, and `Run`, which executes it. `shrink`
// minimises a failing plan. The fire drills use the exported history checkers on real clusters.
//
// The same plan always produces the same run, so all time and randomness must come from `World`. No
// other module imports this one, and it is not packaged.
export { agrees, differAt } from './checkers/agrees.ts';
export { noCounts } from './checkers/counts.ts';
export { NaiveTree } from './checkers/naive/tree.ts';
export { Outcomes } from './checkers/outcomes.ts';
export { shown as shownBody } from './checkers/text.ts';
export { checkWatch, faultOf } from './checkers/watches.ts';
export { Writes } from './checkers/writes.ts';
export type { Counts } from './coverage.ts';
export { addCounts, blindSpots, floors } from './coverage.ts';
export type { Asked, Operation, Shown, Told, WatchRecord } from './history.ts';
export { History } from './history.ts';
export type { Left, Plan, Shape, Step } from './plan.ts';
export { drawPlan } from './plan.ts';
export type { Outcome, RunOptions } from './run.ts';
export { Run } from './run.ts';
export { shrink, whole } from './shrink.ts';
export { Violation } from './witness.ts';
export { isSingle, nobody, requestOf, toldBy } from './workloads/doozer.ts';
export { ask, shown } from './workloads/library-asks.ts';
export { toldOf } from './workloads/requester.ts';
