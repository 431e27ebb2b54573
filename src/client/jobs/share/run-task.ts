// Calls the task of a shard once, and limits its time.
import { ClusterError } from '../../../base/index.ts';
import { forwardAbort, onAbort, pause, waitForAbort } from '../../../io/async/index.ts';
import type { Timer } from '../../../io/interfaces/index.ts';
import type { FileContent } from '../../data/index.ts';
import { isCancellation, QueueEntry } from '../../locks/index.ts';
import { isSurvivable } from '../job-errors.ts';
import type { Membership } from './membership.ts';
import type { Refusals } from './refusals.ts';
import type { Job, Shard } from './types.ts';

const patienceMs = 30_000;

export type ShardRun = {
  readonly job: Job;
  readonly member: Membership;
  readonly refusals: Refusals;
  readonly id: number;
  readonly name: string;
  readonly checkpointPath: string;
  /** Aborted when the shard is no longer this worker's. */
  readonly signal: AbortSignal;
};

/** A failure that neither the cluster nor a request to stop explains. */
type TaskFailure = { readonly error: unknown };

/** Resolves when the task has returned, or has used up its time. */
export async function runTask(
  run: ShardRun,
  lock: QueueEntry,
  checkpoint: FileContent | null,
  onProgress: () => void,
): Promise<TaskFailure | null> {
  const { id, job, name } = run;
  const { client, clock, options } = job;
  const [stop, ended] = [new AbortController(), new AbortController()];
  // `ended` is aborted without a reason, because creating one costs a stack trace for each shard.
  let failure: TaskFailure | null = null;
  const fail = (error: unknown): void => {
    if (!stop.signal.aborted && !isSurvivable(error)) failure = { error };
    job.report(error, name);
  };
  const giveUp = (reason: string): void => {
    fail(new Error(`The task ${reason}, so it is fenced`));
    ended.abort(null);
  };
  const after = (ms: number, action: () => void): Promise<void> =>
    pause(clock, ms, ended.signal).then(() => (ended.signal.aborted ? undefined : action()));
  const limitStop = (ms: number, isHeldUpByOutage = (): boolean => false): void =>
    void after(ms, () =>
      isHeldUpByOutage() ? ended.abort(null) : giveUp(`has not returned ${ms} ms after its signal`),
    );

  let progressTimer: Timer | undefined;
  let pendingSaves = 0;
  const restartTimeout = (): void => {
    const ms = options.progressTimeoutMs;
    progressTimer?.cancel();
    // A slow cluster is not the task's fault.
    if (ms === undefined || pendingSaves > 0 || ended.signal.aborted) return;
    progressTimer = clock.after(ms, () => {
      run.refusals.refuse(id);
      giveUp(`has made no progress for ${ms} ms`);
    });
  };
  const progress = (): void => {
    if (ended.signal.aborted) return;
    onProgress();
    restartTimeout();
  };
  const { guard, token } = lock;
  const save: Shard['save'] = async (body, bounds) => {
    if (ended.signal.aborted || !QueueEntry.isHeld(lock))
      throw new ClusterError(
        'ERR_LOCK_LOST',
        `Cannot save shard ${name} of "${job.path}": this task is no longer its owner`,
      );
    pendingSaves++;
    restartTimeout();
    try {
      const revision = await client.set(run.checkpointPath, body, { ...bounds, guard });
      progress();
      return revision;
    } finally {
      pendingSaves--;
      restartTimeout();
    }
  };

  for (const cause of [run.signal, lock.lost]) forwardAbort(stop, cause);
  onAbort(stop.signal, () => {
    if (ended.signal.aborted) return;
    if (options.stopTimeoutMs !== undefined) return limitStop(options.stopTimeoutMs);
    const advice = 'it keeps the shard until it does; the option "stopTimeoutMs" limits that';
    const text = `The task has not returned ${patienceMs} ms after its signal; ${advice}`;
    void after(patienceMs, () => job.report(new Error(text), name));
  });
  // A task without a lock protects nothing, and must not keep this worker out of the job.
  onAbort(lock.lost, () => {
    if (QueueEntry.wasLost(lock)) limitStop(options.lengthMs, () => pendingSaves > 0);
  });
  restartTimeout();
  // With a timeout, the task reports its progress itself.
  if (options.progressTimeoutMs === undefined) void after(options.lengthMs, progress);

  async function callTask(): Promise<void> {
    try {
      const shard = { name, checkpoint, guard, progress, save, signal: stop.signal, token };
      await job.task(job.each === null ? { id, ...shard } : (shard as Shard));
      if (!stop.signal.aborted)
        fail(new Error('The task returned before its signal, so it starts again'));
    } catch (error) {
      if (ended.signal.aborted || (stop.signal.aborted && isCancellation(error, stop.signal)))
        return;
      if (job.stopped.aborted) job.fail(error);
      else fail(error);
    }
  }
  await Promise.race([callTask(), waitForAbort(ended.signal)]);
  ended.abort(null);
  progressTimer?.cancel();
  stop.abort();
  return failure;
}
