// Runs the task of one shard again and again under the shard's lock, and records its failures.
import { parseShardFailures, type ShardFailures } from '../../../core/locks/index.ts';
import { pause } from '../../../io/async/index.ts';
import type { Lease } from '../../data/index.ts';
import { acquireLock } from '../../locks/index.ts';
import { describeFailure, isSurvivable, retryDelayMs } from '../job-errors.ts';
import { toFailuresDirectory, toQueueDirectory } from './paths.ts';
import { runTask, type ShardRun } from './run-task.ts';

/** After this many failures without progress, on any workers, each further one moves the shard. */
const failuresBeforeMove = 4;
/** The time for a refusal to take effect. */
const moveMs = 500;

/** Each run has a new token. Resolves when the signal is aborted and the task has returned. */
export async function runShard(run: ShardRun): Promise<void> {
  const { id, job, member, name, refusals, signal } = run;
  const { clock, options, prng } = job;
  for (let restarts = 0; !signal.aborted; restarts++) {
    const startedAtMs = clock.now();
    let [failures, error]: [number, unknown] = [0, undefined];
    try {
      failures = await member.withLease((lease) => lockAndRun(run, lease));
    } catch (thrown) {
      error = thrown;
    }
    if (signal.aborted) return;
    if (error !== undefined && !isSurvivable(error)) throw error;
    if (error !== undefined) job.report(error, name);
    if (clock.now() - startedAtMs > options.lengthMs) restarts = 0;
    // Another worker was running it, so it need not wait.
    if (failures > 0 && refusals.isOnTrial(id) && refusals.refuse(id))
      await pause(clock, moveMs, signal);
    // The delay comes before the move, so a shard that fails everywhere backs off too.
    await pause(clock, retryDelayMs(Math.max(restarts, failures - 1), error, prng), signal);
    if (failures >= failuresBeforeMove && !signal.aborted && refusals.refuse(id))
      await pause(clock, moveMs, signal);
  }
}

/** Returns the number of the shard's failures since its last progress, or 0 if this run did not fail. */
async function lockAndRun(run: ShardRun, lease: Lease): Promise<number> {
  const { id, job, member, name, refusals, signal } = run;
  const { client, holders, worker } = job;
  const place = { body: worker.name, lease, signal };
  const lock = await acquireLock(member.queueClient, toQueueDirectory(job, name), place);
  const { guard } = lock;
  const failuresPath = `${toFailuresDirectory(job)}/${name}`;
  // A lost lease is revoked as a whole.
  const release = async (): Promise<void> =>
    lease.isLost ? undefined : lock[Symbol.asyncDispose]();
  try {
    const [{ file: checkpoint }, { file: record }] = await Promise.all([
      client.read(run.checkpointPath, { signal }),
      client.read(failuresPath, { signal }),
    ]);
    if (signal.aborted || lock.isLost) return 0;
    let count = (record && parseShardFailures(record.text()))?.count ?? 0;
    let isRecorded = record !== null;
    const onProgress = (): void => {
      count = 0;
      refusals.onProgress(id);
      if (!isRecorded) return;
      isRecorded = false;
      client.delete(failuresPath, { guard }).catch((error: unknown) => {
        isRecorded = isSurvivable(error);
      });
    };
    const runAndRecord = async (): Promise<number> => {
      const failure = await runTask(run, lock, checkpoint, onProgress);
      if (failure === null) return 0;
      const error = describeFailure(failure.error);
      const failures: ShardFailures = { count: count + 1, worker: worker.name, error };
      await client.set(failuresPath, JSON.stringify(failures), { guard }).catch(() => 0);
      return failures.count;
    };
    const holder = { entry: lock, what: 'a task of share()' };
    return await holders.run(holder, () => runAndRecord().finally(release));
  } finally {
    await release();
  }
}
