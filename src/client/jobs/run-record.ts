import { ClusterError, getErrorCode } from '../../base/index.ts';
import { formatJobRecord, type RunResult, stoppedRunError } from '../../core/locks/index.ts';
import { del, type FileContent, get, put } from '../data/index.ts';
import { childPath, type Holder, mayBeReissued, QueueEntry } from '../locks/index.ts';
import { Attempt, type Outcome } from './attempt.ts';
import { describeFailure } from './describe-failure.ts';
import { type Runner, type Setback, toSetback } from './runner.ts';
import type { Run } from './types.ts';

export type RecordedRun = {
  /** The record while the function runs. No other attempt may have the same. */
  readonly started: object;
  readonly toEnded: (result: RunResult) => object;
  readonly work: (run: Run, attempt: Attempt) => unknown;
  /** The write that records the run as done also releases the lock, whose lease must be shared. */
  readonly releasesLock?: boolean;
};

/** The file in which `once` or `schedule` records its runs. Only the holder of the job's lock writes it. */
export class RunRecord {
  readonly path: string;
  /** The path in the whole tree. */
  readonly shownPath: string;
  readonly #runner: Runner;
  /** The texts before and after a run that is done, until the cluster has stored that. */
  #unrecorded: { readonly started: string; readonly done: string } | null = null;

  constructor(runner: Runner, fileName: string) {
    this.path = childPath(runner.path, fileName);
    this.shownPath = runner.deps.client.toAbsolute(this.path);
    this.#runner = runner;
  }

  /** If true, the next holder in this process must call `read`. */
  get hasUnrecordedRun(): boolean {
    return this.#unrecorded !== null;
  }

  /** Runs the job, with `turn` as its main loop. */
  async runJob(turn: () => Promise<Setback | null>): Promise<void> {
    const runner = this.#runner;
    await runner.run(async () => {
      try {
        await runner.repeat(turn);
      } finally {
        if (this.#unrecorded !== null)
          this.#reportRepeat('the job has ended before the cluster confirmed its record');
      }
    });
  }

  /** Calls `work` under the job's lock. */
  async withLock<T>(work: (holder: Holder) => Promise<T>): Promise<T> {
    const runner = this.#runner;
    const { client, processName: body } = runner.deps;
    const { lengthMs, path, stopped: signal } = runner;
    return runner.hold(await client.lock(path, { body, lengthMs, signal }), work);
  }

  /** Returns the text, or `null` if there is no record. A holder first records a run that ended without a lock. */
  async read(holder: Holder | null): Promise<string | null> {
    const { deps, stopped: signal } = this.#runner;
    const text = (await deps.client.read(this.path, { signal })).file?.text() ?? null;
    const unrecorded = this.#unrecorded;
    if (unrecorded === null) return text;
    if (text === unrecorded.started) {
      if (holder === null) return text;
      await this.#recordAsDone(holder, unrecorded.done);
      return unrecorded.done;
    }
    this.#unrecorded = null;
    if (text !== unrecorded.done)
      this.#reportRepeat('it had lost its lock, and its record has changed since');
    return text;
  }

  async write({ entry }: Holder, text: string, releasesLock = false): Promise<void> {
    // After a rollback of the cluster, the guard may be that of another holder.
    if (mayBeReissued(entry.lease)) throw entry.lease.lost.reason;
    const decision = await this.#runner.deps.client.transact({
      compares: [entry.guard],
      ifTrue: [put(this.path, text), ...(releasesLock ? [del(entry.path)] : [])],
      ifFalse: releasesLock ? [get(this.path)] : [],
    });
    // An earlier try with an unknown outcome may have released the lock.
    if (!decision.succeeded && (decision.results[0] as FileContent | null)?.text() !== text)
      throw new ClusterError(
        'ERR_LOCK_LOST',
        `Cannot write ${this.shownPath}: the lock "${entry.path}" is no longer held`,
      );
    if (releasesLock) QueueEntry.markDeleted(entry);
  }

  /** Makes one attempt, and records its start and its end. It is `done` only once that is stored. */
  async attempt(holder: Holder, run: RecordedRun): Promise<Outcome> {
    const { releasesLock = false, started, toEnded, work } = run;
    const runner = this.#runner;
    const startedText = formatJobRecord(started);
    await this.write(holder, startedText);
    const attempt = new Attempt(runner, holder);
    // The measurement must start first, because the function may block at once.
    const [, outcome] = await Promise.all([
      runner.watchForStall(attempt.signal, () => QueueEntry.wasLost(holder.entry), true),
      attempt.call((given) => work(given, attempt)),
    ]);
    const text = formatJobRecord(toEnded(this.#toResult(outcome)));
    if (outcome.kind === 'done') {
      this.#unrecorded = { started: startedText, done: text };
      await this.#recordAsDone(holder, text, releasesLock);
    } else if (QueueEntry.isHeld(holder.entry) && !('error' in outcome && outcome.isOutage)) {
      // Without this write, the run counts as interrupted, which repeats it too.
      await this.write(holder, text).catch(() => undefined);
    }
    return outcome;
  }

  /**
   * Tries until the cluster refuses the guard, or the job stops. A lock that this process has given up during an
   * outage often outlasts it in the cluster, and then no other process repeats the run.
   */
  async #recordAsDone(holder: Holder, text: string, releasesLock = false): Promise<void> {
    const runner = this.#runner;
    for (let failures = 0; ; failures++) {
      try {
        await this.write(holder, text, releasesLock);
        this.#unrecorded = null;
        return;
      } catch (error) {
        const isLost = getErrorCode(error) === 'ERR_LOCK_LOST' || mayBeReissued(holder.entry.lease);
        if (isLost || runner.stopped.aborted) throw error;
        await runner.backOff(toSetback(error), failures);
      }
    }
  }

  #toResult(outcome: Outcome): RunResult {
    const { calendar, processName: worker } = this.#runner.deps;
    const result = { worker, endedMs: Math.floor(calendar.nowMs()) };
    if (outcome.kind === 'failed') return { ...result, error: describeFailure(outcome.error) };
    return { ...result, error: outcome.kind === 'done' ? null : stoppedRunError };
  }

  #reportRepeat(reason: string): void {
    const text = `The function has finished, but ${reason}, so the work may be repeated`;
    this.#runner.report({ error: new Error(text) });
  }
}
