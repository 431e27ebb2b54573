import { limits } from '../../base/index.ts';

/** What waits for a commit that does not come waits no longer than this and a tick. */
const commitMs = limits.tickMs;
/** What waits for others waits no longer than this, and as long as a timer is late. */
const othersMs = 2;
/** Fewer than so many never wait for others. */
const crowdMin = 16;
/** Who is missing when all but a few are there is not waited for. */
const enough = 0.9;
/** So many commands are worth a turn, or so many bytes: the next may be written while these are on their way. */
const commandsEnough = 200;
const bytesEnough = 128 * 1024;

/**
 * Says when a leader's next batch goes. What a turn costs three nodes (a sync, frames, waking up) is shared by all that goes
 * with it.
 *
 * It waits while more is under way than waits: the commit of that begins a turn anyway. Who comes alone never waits,
 * and neither do many.
 *
 * And many clients that each wait for an answer before they ask again come back together, some sooner than others. If
 * those who are first went at once the crowd would stay in halves, each of which waits for the other, and twice the turns. So
 * a crowd that was seen is gathered whole, if that takes no more than a moment.
 */
export class GroupCommit {
  readonly #wakeIn: (ms: number) => void;
  /** So many commands were on their way at the same time. */
  #crowd = 0;
  #wentAtMs = 0;
  /** Since when nothing is under way and some wait for others. */
  #heldAtMs: number | null = null;

  /** `wakeIn`: there is to be a turn after so many ms. */
  constructor(wakeIn: (ms: number) => void) {
    this.#wakeIn = wakeIn;
  }

  /** Whether `waiting` commands of `bytes` go now; `underWay` are appended and not committed. */
  goes(waiting: number, bytes: number, underWay: number, nowMs: number): boolean {
    const all = waiting + underWay;
    if (all > this.#crowd) this.#crowd = all;
    const isMany = waiting >= commandsEnough;
    const isWhole = this.#crowd < crowdMin || waiting >= enough * this.#crowd;
    const isEnough = isMany || isWhole || bytes >= bytesEnough;
    const goes = isEnough && (isMany || waiting >= underWay);
    if (!goes && !this.#isLate(underWay, nowMs)) return false;
    // Who did not come is not waited for again.
    if (!isEnough) this.#crowd = all;
    this.#heldAtMs = null;
    this.#wentAtMs = nowMs;
    return true;
  }

  #isLate(underWay: number, nowMs: number): boolean {
    if (underWay > 0) return nowMs - this.#wentAtMs >= commitMs;
    if (this.#heldAtMs === null) {
      this.#heldAtMs = nowMs;
      this.#wakeIn(othersMs);
    }
    return nowMs - this.#heldAtMs >= othersMs;
  }
}
