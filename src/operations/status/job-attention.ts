// Finds the jobs that need attention, and the queues, for `doozer status` and the cluster page.
import { ClusterError, escapeControls, truncateForMessage } from '../../base/index.ts';
import { type Client, createJobSource } from '../../client/index.ts';
import {
  countQueuedJobs,
  type JobStatus,
  type QueueStatus,
  readJobs,
} from '../../core/jobs/index.ts';

const timeoutMs = 2000;
const namedMax = 5;

export type JobAttention = {
  readonly count: number;
  /** The first of them. */
  readonly first: readonly Pick<JobStatus, 'path' | 'state'>[];
  /** The queues with the most jobs. */
  readonly queues: readonly (QueueStatus & { readonly path: string; readonly workers: number })[];
  /** Why the jobs could not be read, or `null`. */
  readonly error: string | null;
};

export const noJobAttention: JobAttention = { count: 0, first: [], queues: [], error: null };

/** Considers the jobs that the caller may read. */
export async function readJobAttention(client: Client, nowMs: number): Promise<JobAttention> {
  const source = createJobSource(client, { timeoutMs });
  try {
    const jobs = await readJobs(source, { selection: '/', nowMs });
    const found = jobs.map(({ status }) => status).filter((job) => job.needsAttention);
    const first = found.slice(0, namedMax).map(({ path, state }) => ({ path, state }));
    const queues = jobs
      .flatMap(({ status: { path, processes, queue } }) =>
        queue ? { path, workers: processes?.length ?? 0, ...queue } : [],
      )
      .sort((a, b) => countQueuedJobs(b) - countQueuedJobs(a))
      .slice(0, namedMax);
    return { count: found.length, first, queues, error: null };
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    return { ...noJobAttention, error: error.code === 'ERR_ACCESS_DENIED' ? null : error.message };
  }
}

/** Returns a phrase such as `1 needs attention: /jobs/mail (failing)`, or `null` if all is well. */
export function describeJobAttention({ count, error, first }: JobAttention): string | null {
  if (error !== null) return escapeControls(`could not be checked: ${error}`);
  if (count === 0) return null;
  const names = first.map(({ path, state }) => `${truncateForMessage(path)} (${state})`);
  if (count > first.length) names.push(`and ${count - first.length} more`);
  return `${count} ${count === 1 ? 'needs' : 'need'} attention: ${names.join(', ')}`;
}
