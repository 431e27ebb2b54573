// Runs the task of one shard again and again under the shard's lock, and records its failures.
import { parseShardFailures, type ShardFailures } from '../../../core/locks/index.ts';
import { pause } from '../../../io/async/index.ts';
import type { Lease } from '../../data/index.ts';
import { acquireLock, type Holder } from '../../locks/index.ts';
import { isShortage, isSurvivable, retryDelayMs } from '../../transport/index.ts';
import type { Outcome } from '../attempt.ts';
import { describeFailure } from '../describe-failure.ts';
import type { Setback } from '../runner.ts';
import { toFailuresDirectory, toQueueDirectory } from './paths.ts';
import { runTask, type ShardRun } from './run-task.ts';

/** After this many failures without progress, on any workers, each further one moves the shard. */
const failuresBeforeMove = 4;
/** The time for a refusal to take effect. */
const moveMs = 500;

/** Each run has a new token. Resolves when the signal is aborted and the task has returned. */
export async function runShard(run: ShardRun): Promise<void> {
  const { id, job, member, name, refusals, signal } = run;
  const { clock, options, prng, runner } = job;
  let restarts = 0;

  async function takeTurn(): Promise<null> {
    const startedAtMs = clock.now();
    const failures = await member.withLease((lease) => lockAndRun(run, lease));
    if (signal.aborted) return null;
    if (clock.now() - startedAtMs > options.lengthMs) restarts = 0;
    // Another worker was running it, so it need not wait.
    if (failures > 0 && refusals.isOnTrial(id) && refusals.refuse(id))
      await pause(clock, moveMs, signal);
    // The delay comes before the move, so a shard that fails everywhere backs off too.
    await pause(clock, retryDelayMs(Math.max(restarts++, failures - 1), prng, 'failure'), signal);
    if (failures >= failuresBeforeMove && !signal.aborted && refusals.refuse(id))
      await pause(clock, moveMs, signal);
    return null;
  }
  await runner.repeat(takeTurn, { shard: name, signal });
}

/** Returns the number of the shard's failures since its last progress, or 0 if this run did not fail. */
async function lockAndRun(run: ShardRun, lease: Lease): Promise<number> {
  const { job, member, name, signal } = run;
  const place = { body: job.worker.name, lease, signal };
  const lock = await acquireLock(member.queueClient, toQueueDirectory(job, name), place);
  // A lost lease is revoked as a whole.
  const release = async (): Promise<void> =>
    lease.isLost ? undefined : lock[Symbol.asyncDispose]();
  return job.runner.hold(lock, (holder) => runAndRecord(run, holder), release);
}

async function runAndRecord(run: ShardRun, holder: Holder): Promise<number> {
  const { id, job, name, refusals, signal } = run;
  const { client, worker } = job;
  const { guard } = holder.entry;
  const failuresPath = `${toFailuresDirectory(job)}/${name}`;
  const [{ file: checkpoint }, { file: record }] = await Promise.all([
    client.read(run.checkpointPath, { signal }),
    client.read(failuresPath, { signal }),
  ]);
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
  const fault = reportOutcome(run, await runTask(run, holder, checkpoint, onProgress));
  if (fault === null) return 0;
  const error = describeFailure(fault.error);
  const failures: ShardFailures = { count: count + 1, worker: worker.name, error };
  await client.set(failuresPath, JSON.stringify(failures), { guard }).catch(() => 0);
  return failures.count;
}

/** Returns the failure if it counts against this worker: neither the cluster nor a request to stop explains it. */
function reportOutcome({ job: { runner }, name }: ShardRun, outcome: Outcome): Setback | null {
  if (outcome.kind === 'stopped') {
    // The worker reports the loss of a lease once for all its shards.
    if (outcome.loss?.isOutage === false) runner.report(outcome.loss, name);
    return null;
  }
  if (outcome.kind === 'done') {
    const setback = { error: new Error('The task returned before its signal, so it starts again') };
    runner.report(setback, name);
    return setback;
  }
  const { error, isAbandoned, isAfterStop, isOutage } = outcome;
  if (runner.stopped.aborted && !isAbandoned) runner.fail(error);
  else runner.report(outcome, name);
  return isAfterStop || isOutage || isShortage(error) ? null : outcome;
}
