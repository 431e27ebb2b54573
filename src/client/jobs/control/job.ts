// Implements `Namespace.job`.
import { ClusterError, getErrorCode, limits, rethrowAsPartial } from '../../../base/index.ts';
import {
  countQueuedJobs,
  type FoundJob,
  type JobResult,
  type JobStatus,
  readJobs,
} from '../../../core/jobs/index.ts';
import { parsePath, pathSyntaxHint, toQueuePath } from '../../../core/paths/index.ts';
import {
  badPathError,
  type CallOptions,
  callRules,
  captureOptions,
  type WaitOptions,
} from '../../common/index.ts';
import { del, when } from '../../data/index.ts';
import { withTimeout } from '../../transport/index.ts';
import type { JobDeps } from '../types.ts';
import {
  changeFailedJobs,
  type FailedJob,
  type FailedJobsResult,
  listFailedJobs,
} from './failed-jobs.ts';
import { createJobSource } from './source.ts';
import { requestRun } from './trigger.ts';

const failedListRules = { names: ['limit', ...callRules.names] } as const;

/** A job of `schedule`, `once` or `share`, or a queue, which any process may run. */
export type Job = {
  /**
   * Returns the state of the job, or `null` if there is none at this path.
   *
   * @throws ERR_ACCESS_DENIED without permission to read the job.
   */
  readonly status: (options?: CallOptions) => Promise<JobStatus | null>;
  /**
   * Runs a schedule's function now, in one of its processes, and resolves with the result. If the function throws, the
   * result has an `error`, and the run is not repeated. It waits for a run that is in progress, and the times of the
   * schedule stay as they are. There is no timeout by default. A run that has started continues if you cancel the call.
   *
   * @throws ERR_NO_ENTRY if the schedule does not exist, or has no connected process; ERR_BAD_ARGUMENT for another kind of
   * job; ERR_OUTCOME_UNKNOWN if the process is lost during the run.
   */
  readonly trigger: (options?: WaitOptions) => Promise<JobResult>;
  /**
   * Forgets a schedule that has no process, or a queue that has neither jobs nor workers. Returns false if there is no job at this path.
   *
   * @throws ERR_BAD_ARGUMENT if the schedule may have a process or the queue is in use, and for `once` and `share`, which would repeat their work.
   */
  readonly remove: (options?: CallOptions) => Promise<boolean>;
  /**
   * Lists the jobs that a queue has given up, by group and then oldest first.
   *
   * @throws ERR_NO_ENTRY if there is no queue at this path.
   */
  readonly listFailed: (
    options?: CallOptions & { readonly limit?: number },
  ) => AsyncGenerator<FailedJob, void>;
  /**
   * Gives failed jobs of a queue all their attempts again, at the end of their groups. Many jobs take several
   * transactions, so after an error, repeat the call.
   *
   * @throws ERR_NO_ENTRY if there is no queue at this path.
   */
  readonly retryFailed: (
    ids: readonly string[] | 'all',
    options?: CallOptions,
  ) => Promise<FailedJobsResult>;
  /** Deletes failed jobs of a queue. It is otherwise like `retryFailed`. */
  readonly removeFailed: (
    ids: readonly string[] | 'all',
    options?: CallOptions,
  ) => Promise<FailedJobsResult>;
};

/** @param deps  those of the root namespace. `givenPath` is the same job in the caller's. */
export function openJob(deps: JobDeps, path: string, givenPath: string): Job {
  if (parsePath(path) === null) throw badPathError(givenPath, pathSyntaxHint);
  const changeFailed =
    (action: 'retry' | 'remove'): Job['retryFailed'] =>
    async (ids, given = {}) => {
      if (ids !== 'all' && !(Array.isArray(ids) && ids.every((id) => typeof id === 'string')))
        throw new TypeError('"ids" must be an array of ids from listFailed, or "all"');
      const options = captureOptions(given, callRules);
      await checkQueueExists(deps, `Cannot ${action} the failed jobs of "${path}"`, path, options);
      return changeFailedJobs(deps.client, path, action, ids, options);
    };
  return {
    status: async (options = {}) => {
      const found = await findJob(deps, path, captureOptions(options, callRules));
      return found && { ...found.status, path: givenPath };
    },
    trigger: async (options = {}) => {
      const action = `Cannot run the job "${path}"`;
      let isRequested = false;
      return withTimeout(deps.clock, action, captureOptions(options, callRules), async (bounds) => {
        checkTriggerable(action, (await findJob(deps, path, bounds))?.status);
        isRequested = true;
        return requestRun(deps, action, path, bounds);
      }).catch((error: unknown) => {
        // A run that has started continues.
        const code = getErrorCode(error);
        if (isRequested && (code === 'ERR_TIMEOUT' || code === 'ERR_CANCELLED'))
          rethrowAsPartial(error);
        throw error;
      });
    },
    remove: async (options = {}) => remove(deps, path, captureOptions(options, callRules)),
    async *listFailed(given = {}) {
      const { limit, ...options } = captureOptions(given, failedListRules);
      await checkQueueExists(deps, `Cannot list the failed jobs of "${path}"`, path, options);
      yield* listFailedJobs(deps.client, path, { ...options, limit });
    },
    retryFailed: changeFailed('retry'),
    removeFailed: changeFailed('remove'),
  };
}

/** A misspelt path must not look like a queue without failures. */
async function checkQueueExists(
  { client }: JobDeps,
  action: string,
  path: string,
  options: CallOptions,
): Promise<void> {
  for (const part of ['marker', 'failed'] as const)
    if ((await client.stat(toQueuePath(path, part), options)) !== null) return;
  throw new ClusterError(
    'ERR_NO_ENTRY',
    `${action}: there is no such queue; "doozer jobs" lists them`,
  );
}

async function findJob(
  { calendar, client }: JobDeps,
  path: string,
  options: CallOptions,
): Promise<FoundJob | null> {
  const jobs = await readJobs(createJobSource(client, options), {
    selection: path,
    isExact: true,
    nowMs: calendar.nowMs(),
  });
  // A path may have served another kind of job before.
  return jobs.find(({ status }) => status.kind === 'schedule') ?? jobs.at(-1) ?? null;
}

function checkTriggerable(action: string, status: JobStatus | undefined): void {
  if (status === undefined)
    throw new ClusterError(
      'ERR_NO_ENTRY',
      `${action}: there is no such job; "doozer jobs" lists them`,
    );
  if (status.kind !== 'schedule')
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `${action}: it is a job of "${status.kind}", and only a schedule can be run by hand`,
    );
  if (status.processes === null)
    throw new ClusterError(
      'ERR_NO_ENTRY',
      `${action}: its last process had release 0.11.0, which cannot run a job by hand; upgrade the library in its program`,
    );
  if (status.processes.length === 0)
    throw new ClusterError('ERR_NO_ENTRY', `${action}: no process runs it; start its program`);
}

async function remove(deps: JobDeps, path: string, options: CallOptions): Promise<boolean> {
  for (;;) {
    const found = await findJob(deps, path, options);
    if (found === null) return false;
    const { record, status } = found;
    const refusal = explainRefusal(status);
    if (refusal !== null || record === null)
      throw new ClusterError('ERR_BAD_ARGUMENT', `Cannot remove the job "${path}": ${refusal}`);
    const compares = [when.changed(record.path, '=', record.revision)];
    // A job that was damaged, or deleted by hand, leaves its id behind.
    const limit = limits.transactionOperationsMax - compares.length;
    const ids = status.queue
      ? await createJobSource(deps.client, options).list(toQueuePath(path, 'ids'), undefined, limit)
      : [];
    const paths = ids.length > 0 ? ids.map((id) => toQueuePath(path, 'ids', id)) : [record.path];
    const ifTrue = paths.map((one) => del(one));
    const { succeeded } = await deps.client.transact({ compares, ifTrue }, options);
    if (succeeded && ids.length === 0) return true;
  }
}

/** Returns why the job must stay, or `null` if it may be removed. */
function explainRefusal({
  kind,
  path,
  processes,
  queue,
  running,
  state,
}: JobStatus): string | null {
  const deletion = `"doozer rm -r ${path}"`;
  if (kind === 'once')
    return `its record keeps the work from running twice; if no program calls it any more, delete it with ${deletion}`;
  if (kind === 'share')
    return `its shards would lose their checkpoints; if no program runs it any more, delete it with ${deletion}`;
  const jobCount = queue ? countQueuedJobs(queue) : 0;
  if (jobCount > 0)
    return `the queue has ${jobCount} ${jobCount === 1 ? 'job' : 'jobs'}; let its workers finish, and retry or discard what has failed, or delete the queue and its jobs with ${deletion}`;
  const worker = running?.worker ?? processes?.[0];
  if (worker !== undefined)
    return `the process ${JSON.stringify(worker)} runs it; take the ${kind} out of that program first`;
  if (processes === null && state !== 'overdue')
    return 'a process of release 0.11.0 may still run it; stop that, and try again once the job is overdue';
  return null;
}
