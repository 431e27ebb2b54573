import { limits, type Revision } from '../../../../base/index.ts';
import type { Clock, Timer } from '../../../../io/interfaces/index.ts';
import type { ClientNode } from '../../../node/index.ts';
import type { EventStream } from '../common/event-stream.ts';

/**
 * Sends progress notifications to idle watches. A client can then resume from a recent revision
 * instead of its starting revision, which may have been compacted. The timer runs only while there
 * are watches.
 */
export class ProgressNotifier {
  readonly #clock: Clock;
  readonly #node: ClientNode;
  /** The session's watches, by tag. */
  readonly #watchByTag: ReadonlyMap<number, EventStream>;
  #timer: Timer | null = null;
  #tickCount = 0;

  constructor(clock: Clock, node: ClientNode, watchByTag: ReadonlyMap<number, EventStream>) {
    this.#clock = clock;
    this.#node = node;
    this.#watchByTag = watchByTag;
  }

  /** Starts the timer unless it is running. Call this after adding a watch. */
  start(): void {
    this.#timer ??= this.#clock.after(limits.watchProgressCheckMs, () =>
      this.#notifyWatchesAndReschedule(),
    );
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #notifyWatchesAndReschedule(): void {
    this.#timer = null;
    if (this.#watchByTag.size === 0) return;
    const { watchProgressChecks, watchProgressRevisions } = limits;
    this.#tickCount += 1;
    const revisionsMin = this.#tickCount % watchProgressChecks === 0 ? 1 : watchProgressRevisions;
    let latest: Revision | null = null;
    for (const watch of this.#watchByTag.values()) {
      try {
        latest ??= this.#node.view().revision;
        watch.notifyProgress(latest, revisionsMin);
      } catch (error) {
        watch.onException(error);
      }
    }
    this.start();
  }
}
