// The process supervisor behind `doozer run`. A run is one named, supervised program. `supervise`
// keeps it running, and `sendOrder` and `readRunView` control and inspect it from another process.
// The decisions are in `agent/run-state`; this module has the processes, files and kept directories.
//
// A run has at most one supervisor and one program on a machine. The supervisor and a shell
// watchdog restart each other, and the program outlives both, but not its lease. They share state
// only through the files of the run directory, which every later release must be able to read.
export { runCheckCommand } from './check-command.ts';
export type { ClusterListener, ReportedHealth, RunCluster } from './cluster.ts';
export type { RunView } from './control.ts';
export {
  isSuccessorOverdue,
  isSupervised,
  readRunView,
  removeRun,
  sendOrder,
  supervise,
} from './control.ts';
export { Descendants } from './descendants.ts';
export { canOpenTerminal } from './forward.ts';
export { isSuccessor } from './inheritance.ts';
export { execInitShell, isRestartedExternally, unitName } from './init-shell.ts';
export { writeAnswer } from './keep/choices.ts';
export type { DataOptions, KeptDirectorySpec } from './keep/create-data-sync.ts';
export { keptDataPrefixes } from './keep/identity.ts';
export { keptObjectBytesMax } from './keep/save-list.ts';
export { choiceCommands } from './keep/views.ts';
export { markFileFd, openMarkFile } from './mark-file.ts';
export { readLog } from './output/follow-log.ts';
export { lastLines } from './output/last-lines.ts';
export { hasProcFileSystem } from './processes.ts';
export { reportRealTimeSignals } from './real-time-signals.ts';
export { listRunNames, RunDirectory, stateDirectory } from './run-directory.ts';
export type { RunPlan } from './supervisor.ts';
export type { VariableSource } from './variables.ts';
