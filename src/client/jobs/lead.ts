import { ClusterError } from '../../base/index.ts';
import { waitForAbort } from '../../io/async/index.ts';
import { captureOptions, copyBody, leadRules } from '../common/index.ts';
import { type Holder, type Leadership, QueueEntry } from '../locks/index.ts';
import { isSurvivable } from '../transport/index.ts';
import { Attempt, rejectGenerator } from './attempt.ts';
import { describeFailure } from './describe-failure.ts';
import { checkJobArguments, Runner, type RunnerOptions, type Setback } from './runner.ts';
import type { JobDeps, JobOptions } from './types.ts';

/** The work of a leader. It must stop when `signal` is aborted. */
export type LeaderTask = (signal: AbortSignal, leadership: Leadership) => unknown;

/** The options of `Namespace.lead`. */
export type LeadOptions = JobOptions & {
  /**
   * Called with each error that the job survives. By default, those that no outage explains are process
   * warnings. If the task failed after it lost the leadership, its error is the `cause`.
   */
  readonly onRetry?: (error: ClusterError) => void;
};

/** Implements `Namespace.lead`. */
export async function lead(
  deps: JobDeps,
  [path, value, task, given]: readonly [string, Uint8Array | string, LeaderTask, LeadOptions],
): Promise<void> {
  const options = captureOptions(given, leadRules);
  const bytes = copyBody(value);
  checkJobArguments(path, task, options);
  // All setbacks of `runTask` are errors of the cluster.
  const runner = new Runner(deps, 'lead', path, options as RunnerOptions);
  const { lengthMs, stopped: signal } = runner;
  await runner.run(() =>
    runner.repeat(async () => {
      const leadership = await deps.client.campaign(path, bytes, { lengthMs, signal });
      return runner.hold(leadership as Leadership & QueueEntry, (holder) =>
        runTask(runner, holder, (stop) => task(stop, leadership)),
      );
    }),
  );
}

/** Leads until the leadership is lost, the job stops, or the task resigns or fails. */
async function runTask(
  runner: Runner,
  holder: Holder,
  task: (signal: AbortSignal) => unknown,
): Promise<Setback | null> {
  const { entry } = holder;
  // Resigning does not abort `lost`, but it releases the lease.
  const attempt = new Attempt(runner, holder, { stopSignals: [runner.stopped, entry.lease.lost] });
  void runner.watchForStall(attempt.signal, () => QueueEntry.wasLost(entry));
  const outcome = await attempt.call(async ({ signal }) => {
    rejectGenerator(await task(signal));
    await waitForAbort(signal);
  });
  if (outcome.kind !== 'failed') return outcome.kind === 'stopped' ? outcome.loss : null;
  const { error, isAfterStop, isOutage } = outcome;
  if (runner.stopped.aborted || !(isAfterStop || isSurvivable(error))) {
    runner.fail(error);
    return null;
  }
  if (!isAfterStop) return outcome;
  const text = `The task of "${entry.path}" failed after its leadership had ended: ${describeFailure(error)}`;
  return {
    error: new ClusterError('ERR_LOCK_LOST', text, { cause: error, effect: 'unknown' }),
    isOutage,
  };
}
