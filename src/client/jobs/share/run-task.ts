// Calls the task of a shard once, and limits its time.
import { ClusterError } from '../../../base/index.ts';
import { onAbort } from '../../../io/async/index.ts';
import type { Timer } from '../../../io/interfaces/index.ts';
import type { FileContent } from '../../data/index.ts';
import { type Holder, QueueEntry } from '../../locks/index.ts';
import { Attempt, type Outcome } from '../attempt.ts';
import type { Membership } from './membership.ts';
import type { Refusals } from './refusals.ts';
import type { Job, Shard } from './types.ts';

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

/** Resolves when the task has returned, or has used up its time. */
export async function runTask(
  run: ShardRun,
  holder: Holder,
  checkpoint: FileContent | null,
  onProgress: () => void,
): Promise<Outcome> {
  const { id, job, name } = run;
  const { client, clock, options } = job;
  const { lengthMs, progressTimeoutMs, stopTimeoutMs } = options;
  const lock = holder.entry;
  const rules = { shard: name, stopSignals: [run.signal], stopTimeoutMs };
  const attempt = new Attempt(job.runner, holder, rules);

  let progressTimer: Timer | undefined;
  let pendingSaves = 0;
  const restartTimeout = (): void => {
    progressTimer?.cancel();
    // A slow cluster is not the task's fault.
    if (progressTimeoutMs === undefined || pendingSaves > 0 || attempt.hasEnded) return;
    progressTimer = clock.after(progressTimeoutMs, () => {
      if (attempt.hasEnded) return;
      run.refusals.refuse(id);
      attempt.abandon(`has made no progress for ${progressTimeoutMs} ms`);
    });
  };
  const progress = (): void => {
    if (attempt.hasEnded) return;
    onProgress();
    restartTimeout();
  };
  const { guard, token } = lock;
  const save: Shard['save'] = async (body, bounds) => {
    if (attempt.hasEnded || !QueueEntry.isHeld(lock))
      throw new ClusterError(
        'ERR_LOCK_LOST',
        `Cannot save shard ${name} of "${job.runner.shownPath}": this task is no longer its owner`,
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

  // A task without a lock protects nothing, and must not keep this worker out of the job.
  onAbort(lock.lost, () => {
    if (!QueueEntry.wasLost(lock)) return;
    attempt.after(lengthMs, () =>
      attempt.abandon(`has not returned ${lengthMs} ms after its signal`, pendingSaves > 0),
    );
  });
  restartTimeout();
  // With a timeout, the task reports its progress itself.
  if (progressTimeoutMs === undefined) attempt.after(lengthMs, progress);

  const outcome = await attempt.call(({ signal }) => {
    const shard = { name, checkpoint, guard, progress, save, signal, token };
    return job.task(job.each === null ? { id, ...shard } : (shard as Shard));
  });
  progressTimer?.cancel();
  return outcome;
}
