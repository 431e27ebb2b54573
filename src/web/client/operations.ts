// What the page does as a client of its node. `loadOperations` loads this file on first use.

export { resetReader } from './connection.ts';
export { readDirectory } from './directory.ts';
export { formatExport } from './export-json.ts';
export {
  findDeletedPaths,
  readChangeExpiry,
  readChangeNotes,
  readChangeVersions,
  readHistoryPage,
} from './history.ts';
export { changeFailedJobs, removeJob, triggerJob } from './job-actions.ts';
export { findFileAbove } from './new-paths.ts';
export {
  checkDeletion,
  checkValues,
  offerValue,
  readHolderNames,
  readProgramReport,
} from './programs.ts';
export { Rename } from './rename.ts';
export { openReportReader, readClusterFacts } from './reports.ts';
export { isRenamed, UndoRun } from './undo.ts';
