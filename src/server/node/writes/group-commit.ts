import { limits } from '../../../base/index.ts';

/** A batch waits at most this long, plus one tick, for the previous commit. */
const commitWaitMs = limits.tickMs;
/** A batch waits at most this long, plus timer latency, for more commands. */
const gatherWaitMs = 2;
/** With fewer concurrent commands than this, a batch never waits for more. */
const concurrencyMin = 16;
/**
 * A batch stops waiting once it has this fraction of the commands that were recently pending at the
 * same time.
 */
const completeFraction = 0.9;
/**
 * A batch with this many commands or bytes justifies its own loop iteration. The next batch can be
 * written while it is in flight.
 */
const fullBatchCommands = 200;
const fullBatchBytes = 128 * 1024;

/**
 * Decides when the leader appends its next batch. All commands in a batch share the cost of one
 * loop iteration on every node: a sync, frames and wake-ups.
 *
 * A batch waits while more commands are in flight than queued, since their commit triggers an
 * iteration anyway. A lone command never waits, and neither does a large batch.
 *
 * Clients that wait for each response before sending the next request come back at nearly the same
 * time. Appending the first arrivals immediately would split them into two groups that wait for
 * each other, and double the number of iterations. So a batch waits briefly until it reaches the
 * concurrency that was observed before.
 */
export class GroupCommit {
  readonly #wakeIn: (ms: number) => void;
  /** The observed concurrency: the number of commands that were pending at the same time. */
  #peakPendingCommandCount = 0;
  #flushedAtMs = 0;
  /** When the batch started to wait for more commands with nothing in flight. */
  #gatheringSinceMs: number | null = null;

  /** `wakeIn` schedules a loop iteration after the given delay. */
  constructor(wakeIn: (ms: number) => void) {
    this.#wakeIn = wakeIn;
  }

  /**
   * Returns true if the `waiting` commands, of `bytes` in total, should be appended now. `inFlight`
   * counts the appended but uncommitted commands.
   */
  shouldFlush(waiting: number, bytes: number, inFlight: number, nowMs: number): boolean {
    const all = waiting + inFlight;
    if (all > this.#peakPendingCommandCount) this.#peakPendingCommandCount = all;
    const isFull = waiting >= fullBatchCommands;
    const isComplete =
      this.#peakPendingCommandCount < concurrencyMin ||
      waiting >= completeFraction * this.#peakPendingCommandCount;
    const isEnough = isFull || isComplete || bytes >= fullBatchBytes;
    const isReadyToFlush = isEnough && (isFull || waiting >= inFlight);
    if (!isReadyToFlush && !this.#hasWaitedEnough(inFlight, nowMs)) return false;
    // The wait timed out, so lower the expected concurrency instead of waiting again for clients
    // that sent no further request.
    if (!isEnough) this.#peakPendingCommandCount = all;
    this.#gatheringSinceMs = null;
    this.#flushedAtMs = nowMs;
    return true;
  }

  #hasWaitedEnough(inFlight: number, nowMs: number): boolean {
    if (inFlight > 0) return nowMs - this.#flushedAtMs >= commitWaitMs;
    if (this.#gatheringSinceMs === null) {
      this.#gatheringSinceMs = nowMs;
      this.#wakeIn(gatherWaitMs);
    }
    return nowMs - this.#gatheringSinceMs >= gatherWaitMs;
  }
}
