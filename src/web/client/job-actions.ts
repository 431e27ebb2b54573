import type { Job } from '../../client/index.ts';
import type { JobResult } from '../../core/jobs/index.ts';
import { openWriter, toRequestError } from './connection.ts';

async function withJob<T>(action: string, path: string, use: (job: Job) => Promise<T>): Promise<T> {
  const client = openWriter({ action });
  try {
    return await use(client.job(path));
  } catch (error) {
    throw toRequestError(error, true);
  } finally {
    void client.close();
  }
}

export const triggerJob = (path: string): Promise<JobResult> =>
  withJob('jobs run', path, (job) => job.trigger());

export const removeJob = (path: string): Promise<boolean> =>
  withJob('jobs remove', path, (job) => job.remove());
