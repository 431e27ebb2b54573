// Runs the task of one shard under the shard's lock.
import { ClusterError } from '../../base/index.ts';
import { forwardAbort, onAbort, pause, waitForAbort } from '../../io/async/index.ts';
import type { Timer } from '../../io/interfaces/index.ts';
import type { FileContent } from '../data/bodies.ts';
import type { Lease } from '../leases/lease.ts';
import { isCancellation } from '../locks/election.ts';
import { acquireLock } from '../locks/lock.ts';
import { QueueEntry } from '../locks/queue.ts';
import { childPath } from '../locks/queue-search.ts';
import { toSharePath } from './fleet.ts';
import { isSurvivable, retryDelayMs } from './retries.ts';
import type { Job, Shard } from './types.ts';

const patienceMs = 30_000;

export type ShardRun = {
  readonly job: Job;
  readonly id: number;
  readonly lease: Lease;
  /** Aborted when the shard is no longer this worker's. */
  readonly signal: AbortSignal;
  readonly onStalled: () => void;
};

/** Runs the task again and again, each time with a new token, until the signal is aborted. */
export async function runShard(run: ShardRun): Promise<void> {
  const { id, job, signal } = run;
  const { clock, options, prng } = job;
  for (let failures = 0; !signal.aborted; failures++) {
    const startedAtMs = clock.now();
    const error = await lockAndRun(run).catch((thrown: unknown) => thrown);
    if (signal.aborted) return;
    if (error !== undefined && !isSurvivable(error)) throw error;
    if (error !== undefined) job.report(error, id);
    if (clock.now() - startedAtMs > options.lengthMs) failures = 0;
    await pause(clock, retryDelayMs(failures, error, prng), signal);
  }
}

async function lockAndRun(run: ShardRun): Promise<void> {
  const { id, job, lease, signal } = run;
  const { client, holders, worker } = job;
  const lock = await acquireLock(client, toSharePath(job, id), {
    body: worker.name,
    lease,
    signal,
  });
  // A lost lease is revoked as a whole.
  const release = async (): Promise<void> =>
    lease.isLost ? undefined : lock[Symbol.asyncDispose]();
  try {
    const { file } = await client.read(toCheckpointPath(run), { signal });
    if (signal.aborted || lock.isLost) return;
    const holder = { entry: lock, what: 'a task of share()' };
    await holders.run(holder, () => runTask(run, lock, file).finally(release));
  } finally {
    await release();
  }
}

const toCheckpointPath = ({ id, job }: ShardRun): string =>
  childPath(job.path, `checkpoints/${id}`);

/** Resolves when the task has returned, or has used up its time. */
async function runTask(
  run: ShardRun,
  lock: QueueEntry,
  checkpoint: FileContent | null,
): Promise<void> {
  const { id, job } = run;
  const { client, clock, options } = job;
  const [stop, ended] = [new AbortController(), new AbortController()];
  const giveUp = (reason: string): void => {
    ended.abort();
    job.report(new Error(`The task ${reason}, so it is fenced`), id);
  };
  const after = (ms: number, action: () => void): Promise<void> =>
    pause(clock, ms, ended.signal).then(() => (ended.signal.aborted ? undefined : action()));
  const limitStop = (ms: number) =>
    void after(ms, () => giveUp(`has not returned ${ms} ms after its signal`));

  let progressTimer: Timer | undefined;
  let pendingSaves = 0;
  const progress = (): void => {
    const ms = options.progressTimeoutMs;
    progressTimer?.cancel();
    // A slow cluster is not the task's fault.
    if (ms === undefined || pendingSaves > 0 || ended.signal.aborted) return;
    progressTimer = clock.after(ms, () => {
      run.onStalled();
      giveUp(`has made no progress for ${ms} ms`);
    });
  };
  const { guard, token } = lock;
  const save: Shard['save'] = async (body, bounds) => {
    if (ended.signal.aborted || !QueueEntry.isHeld(lock))
      throw new ClusterError(
        'ERR_LOCK_LOST',
        `Cannot save shard ${id} of "${job.path}": this task is no longer its owner`,
      );
    pendingSaves++;
    progress();
    try {
      return await client.set(toCheckpointPath(run), body, { ...bounds, guard });
    } finally {
      pendingSaves--;
      progress();
    }
  };

  for (const cause of [run.signal, lock.lost]) forwardAbort(stop, cause);
  onAbort(stop.signal, () => {
    if (ended.signal.aborted) return;
    if (options.stopTimeoutMs !== undefined) return limitStop(options.stopTimeoutMs);
    const advice = 'it keeps the shard until it does; the option "stopTimeoutMs" limits that';
    void after(patienceMs, () =>
      job.report(
        new Error(`The task has not returned ${patienceMs} ms after its signal; ${advice}`),
        id,
      ),
    );
  });
  // A task without a lock protects nothing, and must not keep this worker out of the job.
  onAbort(lock.lost, () => void (QueueEntry.wasLost(lock) && limitStop(options.lengthMs)));
  progress();

  async function callTask(): Promise<void> {
    try {
      await job.task({ id, checkpoint, guard, progress, save, signal: stop.signal, token });
      if (!stop.signal.aborted)
        job.report(new Error('The task returned before its signal, so it starts again'), id);
    } catch (error) {
      if (ended.signal.aborted || (stop.signal.aborted && isCancellation(error, stop.signal)))
        return;
      if (job.stopped.aborted) job.fail(error);
      else job.report(error, id);
    }
  }
  await Promise.race([callTask(), waitForAbort(ended.signal)]);
  ended.abort();
  progressTimer?.cancel();
  stop.abort();
}
