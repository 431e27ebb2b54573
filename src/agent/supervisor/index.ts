// The process supervisor behind `doozer run`. `supervise` keeps a program running, `sendOrder` and
// `readRunView` control and inspect a run from another process, and `DataSync` saves and loads its
// kept directories.
//
// A run has at most one supervisor and one program on a machine. The supervisor and a shell
// watchdog restart each other, and the program outlives both. They share state only through the
// files of the run directory, whose format must stay compatible with release 0.2.0.
export type { Cluster, Turn } from './cluster.ts';
export type { RunView } from './control.ts';
export { isKept, keep, order, viewOf } from './control.ts';
export { Descendants } from './descendants.ts';
export { RunFolder, runNames, stateFolder } from './folder.ts';
export { choiceNames, writeAnswer } from './keep/choices.ts';
export { keptDataPrefixes } from './keep/identity.ts';
export type { KeptPlace } from './keep/keeping.ts';
export { Keeping } from './keep/keeping.ts';
export type { LastStart } from './keep/kept.ts';
export { keptObjectBytesMax } from './keep/save-list.ts';
export { choicesOf } from './keep/views.ts';
export type { RunPlan } from './keeper.ts';
export { isSuccessor } from './keeper.ts';
export { lastLines } from './output/last-lines.ts';
export { isWatched, leaveProcessOne, unitName } from './process-one.ts';
export { hasProc } from './processes.ts';
