// Drives the decisions of `agent/run-state`. `RunLoop` turns their actions into calls and the results
// into events, and `DataSync` performs those that concern the program's data.
//
// Processes, directories and the cluster are reached only through the interfaces here, so the
// supervisor and the simulator run the same code.
export type { DataSyncDeps } from './data-sync.ts';
export { DataSync } from './data-sync.ts';
export { describeError } from './data-views.ts';
export type {
  DataRequest,
  KeptData,
  LoadRequest,
  LoadResult,
  SaveName,
  SaveRequest,
  SaveResult,
} from './kept-data.ts';
export type { StoredOptions } from './previous-options.ts';
export { toDataSource } from './previous-options.ts';
export { readRunFiles, readUnsavedRun, runPaths, statusLength } from './run-files.ts';
export type { ProgramControl, ProgramEvent } from './run-loop.ts';
export { RunLoop } from './run-loop.ts';
export type { ClusterSnapshot } from './run-records.ts';
