import { ClusterError, rethrowAsPartial } from '../../base/index.ts';
import { onceFileName, parseOnceRecord } from '../../core/locks/index.ts';
import { forwardAbort, pause } from '../../io/async/index.ts';
import {
  captureOptions,
  checkAbsolute,
  checkFunction,
  checkLeaseLength,
  checkString,
  onceRules,
} from '../common/index.ts';
import { childPath, defaultLengthMs, type Lock } from '../locks/index.ts';
import { isTemporary } from '../transport/index.ts';
import { attempt, type Outcome, toResult, writeRecord } from './attempt.ts';
import { retryDelayMs } from './job-errors.ts';
import type { OnceOptions, Run, RunDeps } from './types.ts';

/** Implements `Namespace.once`. */
export async function once(
  deps: RunDeps,
  path: string,
  work: (run: Run) => unknown,
  given: OnceOptions,
): Promise<void> {
  const { client, clock, drainSignal, prng, processName: body } = deps;
  const { lengthMs = defaultLengthMs, signal: cancel } = captureOptions(given, onceRules);
  const action = `Cannot run ${checkString(path, 'path')} once`;
  checkAbsolute(path);
  checkFunction(work, 'work');
  checkLeaseLength(lengthMs, 'lengthMs');
  const recordPath = childPath(path, onceFileName);
  const caller = { cancel, deps, lengthMs, path };
  const stop = new AbortController();
  const { signal } = stop;
  for (const cause of [cancel, drainSignal]) if (cause) forwardAbort(stop, cause);
  const last: { outcome: Outcome | null; isRecorded: boolean } = {
    outcome: null,
    isRecorded: false,
  };

  async function isDone(): Promise<boolean> {
    const { file } = await client.read(recordPath, { signal });
    const record = file && parseOnceRecord(file.text());
    if (file === null || record !== null) return record?.error === null;
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `${action}: "${recordPath}" is damaged, so the work may have been done; restore that file, or delete it to run the work again`,
    );
  }

  async function runLocked(lock: Lock): Promise<boolean> {
    if (await isDone()) return true;
    last.outcome = await attempt(caller, lock, work);
    await writeRecord(deps, lock, recordPath, toResult(deps, last.outcome));
    last.isRecorded = last.outcome.kind === 'done';
    return last.isRecorded;
  }

  try {
    for (let failures = 0; !signal.aborted; failures++) {
      let failure: unknown;
      try {
        if (await isDone()) return;
        if (await client.withLock(path, runLocked, { body, lengthMs: caller.lengthMs, signal }))
          return;
      } catch (error) {
        failure = error;
      }
      if (last.isRecorded) return;
      if (last.outcome?.kind === 'failed') throw last.outcome.error;
      if (failure !== undefined && !signal.aborted && !isTemporary(failure)) throw failure;
      await pause(clock, retryDelayMs(failures, failure, prng), signal);
    }
    throw cancel?.aborted
      ? new ClusterError('ERR_CANCELLED', `${action}: cancelled`, {
          cause: cancel.reason,
          effect: 'none',
        })
      : new ClusterError('ERR_STOPPED', `${action}: the client is closing`);
  } catch (error) {
    if (last.outcome !== null) rethrowAsPartial(error);
    throw error;
  } finally {
    // Removes the listeners from the two signals.
    stop.abort();
  }
}
