// Background jobs. Start at `Runner`, which holds a lock, waits, reports and repeats, and at `Attempt`,
// which calls a function and stops it. `lead`, `once`, `schedule` and `share` only decide what to run.
// queue/queue.ts introduces the durable queue.
// No run is recorded as done if its function could have seen a request to stop.
export type { JobResult, JobState, JobStatus, QueueStatus } from '../../core/jobs/index.ts';
export type { FailedJob, FailedJobsResult } from './control/failed-jobs.ts';
export { type Job, openJob } from './control/job.ts';
export { createJobSource } from './control/source.ts';
export { type LeaderTask, type LeadOptions, lead } from './lead.ts';
export { once } from './once.ts';
export { RetryLaterError, UnrecoverableError } from './queue/errors.ts';
export { openQueue } from './queue/queue.ts';
export type { AddOptions, Queue, QueueJob, WorkOptions } from './queue/types.ts';
export { ProcessLeases } from './schedule/process-leases.ts';
export { schedule } from './schedule/schedule.ts';
export type { ScheduledRun, ScheduleOptions } from './schedule/types.ts';
export { share } from './share/share.ts';
export type {
  CheckpointConverter,
  NamedShard,
  Shard,
  ShardTask,
  ShareOptions,
} from './share/types.ts';
export { jobWatchTerms } from './share/view.ts';
export type { Rest, TestClock, TimedJob } from './test-clock.ts';
export type { Calendar, JobClient, JobDeps, OnceOptions, Run } from './types.ts';
