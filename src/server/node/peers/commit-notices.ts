import type { NodeId } from '../../../base/index.ts';
import type { Message } from '../../../core/raft/index.ts';
import type { Clock, Timer } from '../../../io/interfaces/index.ts';
import type { Outbox } from './outbox.ts';

/** How long a notice waits for entries. Watches on followers see the last write of a series this late. */
const holdMs = 3;
/** A notice that entries follow within `holdMs` scores a point. Notices are delayed from this score on. */
const scoreMin = 16;
const scoreMax = 32;
/** The cost of any other notice. A series survives two of them, as garbage collections may cause. */
const missPenalty = 8;

/**
 * Holds back the leader's commit notices (appends without entries) while a client writes back to
 * back. The next entries then carry the commit index, which halves the messages and the wake-ups of
 * the followers. To the core, this is a network that delays or loses a message.
 */
export class CommitNotices {
  readonly #clock: Clock;
  readonly #outbox: Pick<Outbox, 'addRaftMessage'>;
  readonly #wakeLoop: () => void;
  readonly #delayedByPeer = new Map<NodeId, Message>();
  #timer: Timer | null = null;
  /** When the core produced the last notice, or `null` once that has been rated. */
  #noticeAtMs: number | null = null;
  #score = 0;

  constructor(clock: Clock, outbox: Pick<Outbox, 'addRaftMessage'>, wakeLoop: () => void) {
    this.#clock = clock;
    this.#outbox = outbox;
    this.#wakeLoop = wakeLoop;
  }

  /** Adds a message of the core to the outbox, unless it is a notice that can wait. */
  sendOrHold(to: NodeId, message: Message): void {
    if (message.kind !== 'appendRequest') {
      const delayed = this.#takeDelayed(to);
      if (delayed !== undefined) this.#outbox.addRaftMessage(to, delayed);
    } else if (message.entries.length > 0) {
      this.#takeDelayed(to);
      if (this.#noticeAtMs !== null) this.#rate(this.#clock.now() - this.#noticeAtMs <= holdMs);
    } else {
      this.#noticeAtMs = this.#clock.now();
      if (this.#score >= scoreMin) return this.#hold(to, message);
    }
    this.#outbox.addRaftMessage(to, message);
  }

  /** Sends the delayed notices, and the next ones at once. Call when a follower will wait for a commit. */
  endSeries(): void {
    this.#score = 0;
    this.#sendDelayed();
  }

  #sendDelayed(): void {
    if (this.#timer === null) return;
    for (const [to, message] of this.#delayedByPeer) {
      this.#takeDelayed(to);
      this.#outbox.addRaftMessage(to, message);
    }
    this.#wakeLoop();
  }

  #rate(wasFollowed: boolean): void {
    this.#score = wasFollowed
      ? Math.min(scoreMax, this.#score + 1)
      : Math.max(0, this.#score - missPenalty);
    this.#noticeAtMs = null;
  }

  #hold(to: NodeId, message: Message): void {
    this.#delayedByPeer.set(to, message);
    this.#timer ??= this.#clock.after(holdMs, () => {
      this.#rate(false);
      this.#sendDelayed();
    });
  }

  #takeDelayed(to: NodeId): Message | undefined {
    if (this.#timer === null) return undefined;
    const message = this.#delayedByPeer.get(to);
    this.#delayedByPeer.delete(to);
    if (this.#delayedByPeer.size === 0) {
      this.#timer.cancel();
      this.#timer = null;
    }
    return message;
  }
}
