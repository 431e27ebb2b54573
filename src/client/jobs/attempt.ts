import { ClusterError, getErrorCode, isRecord, must, timerMsMax } from '../../base/index.ts';
import { forwardAbort, onAbort, pause } from '../../io/async/index.ts';
import { AwaitingFrame, type Holder, QueueEntry } from '../locks/index.ts';
import { isOutage, isTemporary } from '../transport/index.ts';
import type { Runner, Setback } from './runner.ts';
import type { Run } from './types.ts';

/** How long a function may take to return after its signal, before that is reported. */
const patienceMs = 30_000;
/** A cluster that takes longer than this to confirm a lock has an outage. */
const probeMs = 1000;

export type Failure = Required<Setback> & {
  readonly kind: 'failed';
  /** The function had been asked to stop. */
  readonly isAfterStop: boolean;
  /** The function has used up its time, and may still be running. */
  readonly isAbandoned: boolean;
};

/** The function could have seen a request to stop, and has returned or only reported that. */
type Stopped = {
  readonly kind: 'stopped';
  /** The loss of a lock, or `null` if the program asked it to stop. */
  readonly loss: Setback | null;
};

export type Outcome = { readonly kind: 'done' } | Stopped | Failure;

/** Returns the error of a failed attempt, or the loss of the lock that has stopped it. */
export const findSetback = (outcome: Outcome): Setback | null =>
  outcome.kind === 'done' ? null : outcome.kind === 'stopped' ? outcome.loss : outcome;

type AttemptRules = {
  /** These stop the function, as the caller's signal and the loss of the lock always do. */
  readonly stopSignals?: readonly AbortSignal[];
  /** Abandons a function that has not returned this long after its signal. */
  readonly stopTimeoutMs?: number | undefined;
  readonly shard?: string;
};

type Ending =
  | { readonly kind: 'returned' }
  | { readonly kind: 'threw'; readonly error: unknown }
  | Stopped
  | Failure;

/** One call of a job's function, under the lock of `holder`. */
export class Attempt {
  readonly #runner: Runner;
  readonly #holder: Holder;
  readonly #rules: AttemptRules;
  readonly #causes: readonly AbortSignal[];
  readonly #stop = new AbortController();
  readonly #ended = new AbortController();
  readonly #ending = Promise.withResolvers<Ending>();
  /** Aborted when the function has returned or thrown, which may be after the attempt. */
  readonly #settled = new AbortController();
  #isSignalTaken = false;

  constructor(runner: Runner, holder: Holder, rules: AttemptRules = {}) {
    this.#runner = runner;
    this.#holder = holder;
    this.#rules = rules;
    const { signal } = runner.options;
    this.#causes = [holder.entry.lost, ...(signal ? [signal] : []), ...(rules.stopSignals ?? [])];
  }

  /** Aborted when the function is asked to stop, and when the attempt ends. */
  get signal(): AbortSignal {
    return this.#stop.signal;
  }

  get hasEnded(): boolean {
    return this.#ended.signal.aborted;
  }

  /** Resolves when `work` has returned, or is abandoned. */
  async call(work: (run: Run) => unknown): Promise<Outcome> {
    const { deps, kind, shownPath: path } = this.#runner;
    if (deps.diagnostics === null) return this.#call(work);
    let outcome: Outcome | undefined;
    const { shard } = this.#rules;
    // The trace learns of a failure only from a rejection.
    await deps.diagnostics
      .run({ kind, path, ...(shard !== undefined && { shard }) }, async () => {
        outcome = await this.#call(work);
        const setback = findSetback(outcome);
        if (setback !== null) throw setback.error;
        return outcome.kind;
      })
      .catch((error: unknown) => {
        if (outcome === undefined) throw error;
      });
    return must(outcome, 'an attempt that has ended has an outcome');
  }

  async #call(work: (run: Run) => unknown): Promise<Outcome> {
    const { entry } = this.#holder;
    for (const cause of this.#causes) forwardAbort(this.#stop, cause);
    // Reading `isLost` checks the clock, which may abort the signal.
    if (entry.isLost || this.signal.aborted) this.#ending.resolve(this.#toStopped());
    else this.#start(work);
    const ending = await this.#ending.promise;
    const isAsked = entry.isLost || this.signal.aborted;
    // Without a reason, because creating one costs a stack trace for each shard.
    this.#ended.abort(null);
    this.#stop.abort(ending.kind === 'failed' ? ending.error : undefined);
    if (ending.kind === 'threw') return this.#explain(ending.error, isAsked);
    if (ending.kind !== 'returned') return ending;
    if (this.#couldHaveSeenStop(isAsked)) return this.#toStopped();
    // A function may take a failed write for the loss of its lock.
    if (this.#holder.hasGuardFailed !== true || (await this.#confirmLock()))
      return { kind: 'done' };
    return this.#toStopped();
  }

  /** Calls `action` after `ms`, unless the attempt has ended. */
  after(ms: number, action: () => void): void {
    void pause(this.#runner.deps.clock, Math.min(ms, timerMsMax), this.#ended.signal).then(() => {
      if (this.hasEnded) return;
      if (ms > timerMsMax) this.after(ms - timerMsMax, action);
      else action();
    });
  }

  /**
   * Fails the attempt although the function still runs. The release of the lock then fences it.
   * `reason` is a phrase such as "has made no progress".
   */
  abandon(reason: string, isDueToOutage = false): void {
    const text = `The function ${reason}, so it is fenced`;
    const error = new ClusterError('ERR_TIMEOUT', text, { effect: 'unknown' });
    const isAfterStop = this.signal.aborted;
    void this.#reportIfStillRunning();
    this.#ending.resolve({
      kind: 'failed',
      error,
      isAbandoned: true,
      isAfterStop,
      isOutage: isDueToOutage,
    });
  }

  #start(work: (run: Run) => unknown): void {
    const { runTimeoutMs } = this.#runner.options;
    this.#runner.hasEffect = true;
    if (runTimeoutMs !== undefined)
      this.after(runTimeoutMs, () =>
        this.abandon(`has run for ${runTimeoutMs} ms, which is its "runTimeoutMs"`),
      );
    onAbort(this.signal, () => this.#limitStop());
    const { guard, token } = this.#holder.entry;
    const takeSignal = (): AbortSignal => {
      this.#isSignalTaken = true;
      return this.signal;
    };
    const run = {
      guard,
      token,
      get signal() {
        return takeSignal();
      },
    };
    const frame = new AwaitingFrame();
    this.#holder.frame = frame;
    frame
      .run(() => work(run))
      .finally(() => this.#settled.abort(null))
      .then(rejectGenerator)
      .then(
        () => this.#ending.resolve({ kind: 'returned' }),
        (error: unknown) => this.#ending.resolve({ kind: 'threw', error }),
      );
  }

  async #reportIfStillRunning(): Promise<void> {
    const { deps, stopped } = this.#runner;
    await pause(deps.clock, patienceMs, this.#settled.signal, stopped);
    if (!this.#settled.signal.aborted && !stopped.aborted)
      this.#reportDelay('and runs beside its successors, although writes with its guard fail');
  }

  #reportDelay(effect: string): void {
    const text = `The function has not returned ${patienceMs} ms after its signal, ${effect}; make it return when the signal is aborted`;
    const error = new ClusterError('ERR_TIMEOUT', text, { effect: 'unknown' });
    this.#runner.report({ error }, this.#rules.shard);
  }

  #limitStop(): void {
    if (this.hasEnded) return;
    const { stopTimeoutMs } = this.#rules;
    if (stopTimeoutMs !== undefined)
      return this.after(stopTimeoutMs, () =>
        this.abandon(`has not returned ${stopTimeoutMs} ms after its signal`),
      );
    this.after(patienceMs, () => {
      const { entry } = this.#holder;
      // `close` gives its own warning.
      if (entry.lost.aborted && QueueEntry.isHeld(entry)) return;
      this.#reportDelay(
        QueueEntry.isHeld(entry)
          ? 'so no other process can take over'
          : 'and has no lock, so another process may run beside it',
      );
    });
  }

  /** The caller's signal is within the function's reach, although nothing shows whether it has looked. */
  #couldHaveSeenStop(isAsked: boolean): boolean {
    return (
      (isAsked && this.#isSignalTaken) ||
      this.#runner.options.signal?.aborted === true ||
      this.#holder.isInterrupted === true ||
      this.#holder.lostInner !== undefined
    );
  }

  #toStopped(): Stopped {
    const { entry, lostInner } = this.#holder;
    const lost = [entry, lostInner].find((one) => one && QueueEntry.wasLost(one));
    if (lost === undefined || this.#runner.stopped.aborted) return { kind: 'stopped', loss: null };
    const loss = { error: lost.lost.reason, isOutage: QueueEntry.hasLostLease(entry) };
    return { kind: 'stopped', loss };
  }

  async #explain(error: unknown, isAfterStop: boolean): Promise<Outcome> {
    const { drainSignal } = this.#runner.deps;
    const isStopped =
      (isAfterStop && isCancellation(error, this.#causes)) ||
      (drainSignal.aborted && ['ERR_STOPPED', 'ERR_LOCK_LOST'].includes(getErrorCode(error)));
    if (isStopped) return this.#toStopped();
    // The same errors have other causes too, such as a lock that another client holds.
    const isExplained = isOutage(error) && !(await this.#confirmLock());
    return { kind: 'failed', error, isAbandoned: false, isAfterStop, isOutage: isExplained };
  }

  async #confirmLock(): Promise<boolean> {
    const { entry } = this.#holder;
    if (!QueueEntry.isHeld(entry)) return false;
    return this.#runner.deps.client.read(entry.path, { timeoutMs: probeMs }).then(
      ({ file }) => file?.created === entry.token,
      (error: unknown) => !isTemporary(error),
    );
  }
}

/** @throws TypeError if a job's function has returned a generator. */
export function rejectGenerator(result: unknown): void {
  if (/Generator\]$/.test(Object.prototype.toString.call(result)))
    throw new TypeError('The function is a generator, so its body has not run; remove its "*"');
}

/** Whether the error, or one of its causes, only reports an abort. */
function isCancellation(error: unknown, signals: readonly AbortSignal[]): boolean {
  const seen = new Set<unknown>();
  for (let link = error; !seen.has(link); link = link['cause']) {
    if (signals.some(({ aborted, reason }) => aborted && link === reason)) return true;
    if (!isRecord(link)) return false;
    if (link['code'] === 'ERR_CANCELLED') return true;
    if (/^(Abort|Cancel(l?ed)?)Error$/.test(String(link['name']))) return true;
    seen.add(link);
  }
  return false;
}
