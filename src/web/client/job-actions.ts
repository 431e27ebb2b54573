import type { Job } from '../../client/index.ts';
import type { JobResult } from '../../core/jobs/index.ts';
import { describeSkippedJob } from '../../operations/locks/jobs.ts';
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

/** Returns a sentence that reports the result. */
export async function changeFailedJobs(
  action: 'retry' | 'discard',
  path: string,
  ids: readonly string[] | 'all',
): Promise<string> {
  const { count, skipped } = await withJob(`jobs ${action}`, path, (job) =>
    action === 'retry' ? job.retryFailed(ids) : job.removeFailed(ids),
  );
  const done = `${action === 'retry' ? 'Retried' : 'Discarded'} ${count} ${count === 1 ? 'job' : 'jobs'}.`;
  return skipped[0]
    ? `${done} Skipped ${skipped.length}: ${describeSkippedJob(skipped[0])}.`
    : done;
}

export const removeJob = (path: string): Promise<boolean> =>
  withJob('jobs remove', path, (job) => job.remove());
