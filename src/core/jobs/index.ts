// The state of every job, for the library, the command line, the web view and the metrics. Start at
// `readJobs`. It lists files through a `JobSource`, and finds the jobs with globs that the tree has an index
// for, so its cost does not depend on the other files.
export { toJobResult } from './describe.ts';
export {
  type Claim,
  type DelayedName,
  formatClaim,
  formatQueuedJob,
  formatQueueWorker,
  parseClaim,
  parseDelayedName,
  parseQueuedJob,
  parseQueueWorker,
  parseReadyName,
  planRetry,
  type QueuedJob,
  type QueueWorker,
  toDelayedPrefix,
  toGroupPrefix,
  toNameAfter,
  toNewJobPrefix,
  toPromotedName,
  toSuspectName,
  toWorkerId,
} from './queue-layout.ts';
export { countQueuedJobs } from './queue-report.ts';
export { type FoundJob, type JobQuery, readJobs } from './read-jobs.ts';
export type { ShardReport, SharedJobReport, WorkerReport } from './shared-job.ts';
export {
  type JobFile,
  type JobResult,
  type JobSource,
  type JobState,
  type JobStatus,
  type QueueStatus,
  statesByKind,
} from './types.ts';
