import { ClusterError } from '../../base/index.ts';
import { type OnceRecord, onceFileName, parseOnceRecord } from '../../core/locks/index.ts';
import { captureOptions, onceRules } from '../common/index.ts';
import type { Holder } from '../locks/index.ts';
import { isShortage } from '../transport/index.ts';
import { RunRecord } from './run-record.ts';
import { checkJobArguments, Runner, type Setback } from './runner.ts';
import type { JobDeps, OnceOptions, Run } from './types.ts';

/** Implements `Namespace.once`. */
export async function once(
  deps: JobDeps,
  path: string,
  work: (run: Run) => unknown,
  given: OnceOptions,
): Promise<void> {
  const options = captureOptions(given, onceRules);
  checkJobArguments(path, work, options);
  const runner = new Runner(deps, 'once', path, options);
  const action = `Cannot run "${runner.shownPath}" once`;
  const record = new RunRecord(runner, onceFileName);
  let isDone = false;

  async function readIsDone(holder: Holder | null): Promise<boolean> {
    const text = await record.read(holder);
    if (text === null) return false;
    const last = parseOnceRecord(text);
    if (last !== null) return last.error === null;
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `${action}: "${record.shownPath}" is damaged, so the work may have been done; restore that file, or delete it to run the work again`,
    );
  }

  async function runLocked(holder: Holder): Promise<Setback | null> {
    isDone = await readIsDone(holder);
    if (isDone) return null;
    const started: OnceRecord = {
      worker: deps.processName,
      endedMs: Math.floor(deps.calendar.nowMs()),
      error: 'It has started, and has not ended',
      openToken: holder.entry.token,
    };
    const outcome = await record.attempt(holder, {
      started,
      toEnded: (result) => result,
      work: (run) => work(run),
    });
    isDone = outcome.kind === 'done';
    if (outcome.kind !== 'failed') return outcome.kind === 'done' ? null : outcome.loss;
    if (outcome.isOutage || isShortage(outcome.error)) return outcome;
    runner.fail(outcome.error);
    return null;
  }

  await record.runJob(async () => {
    // Most calls find the work done, and need no lock.
    isDone = await readIsDone(null);
    const setback = isDone ? null : await record.withLock(runLocked);
    if (isDone) runner.stop();
    return setback;
  });
  if (isDone) return;
  const { signal } = options;
  const effect = runner.hasEffect ? 'unknown' : 'none';
  throw signal?.aborted
    ? new ClusterError('ERR_CANCELLED', `${action}: cancelled`, { cause: signal.reason, effect })
    : new ClusterError('ERR_STOPPED', `${action}: the client is closing`, { effect });
}
