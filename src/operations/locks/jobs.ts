// Finds shared jobs, schedules and steps that run once, whether or not a process works on them.
import type { Client } from '../../client/index.ts';
import { type FoundJob, type JobQuery, readJobs } from '../../core/jobs/index.ts';
import { walkPastDamage } from '../files/damaged.ts';

/** Like `client.job(path).status()`, for all jobs at and below a path. A damaged value hides no other job. */
export const findJobs = (client: Client, query: JobQuery): Promise<FoundJob[]> =>
  readJobs((glob, visit) => walkPastDamage(client, glob, visit), query);
