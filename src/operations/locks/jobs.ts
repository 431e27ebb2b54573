// Finds shared jobs, queues, schedules and steps that run once, whether or not a process works on them.

import { truncateForMessage } from '../../base/index.ts';
import { type Client, createJobSource, type FailedJobsResult } from '../../client/index.ts';
import { type FoundJob, type JobQuery, readJobs } from '../../core/jobs/index.ts';
import { walkPastDamage } from '../files/damaged.ts';

/** Like `client.job(path).status()`, for all jobs at and below a path. A damaged value hides no other job. */
export const findJobs = (client: Client, query: JobQuery): Promise<FoundJob[]> =>
  readJobs(
    { ...createJobSource(client), walk: (glob, visit) => walkPastDamage(client, glob, visit) },
    query,
  );

const skipReasons = {
  missing: 'is not among the failed jobs',
  damaged: 'is damaged, and can only be discarded',
  duplicate: 'has the jobId of a job that is waiting or running; retry it later',
} as const;

export const describeSkippedJob = ({ id, reason }: FailedJobsResult['skipped'][number]): string =>
  `job ${truncateForMessage(id)} ${skipReasons[reason]}`;
