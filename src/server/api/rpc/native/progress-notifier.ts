import { limits, type Revision } from '../../../../base/index.ts';
import type { Clock, Timer } from '../../../../io/interfaces/index.ts';
import type { ClientNode } from '../../../node/index.ts';
import type { WatchStream } from './watch-stream.ts';

/**
 * Sends progress notifications to idle watches. A client can then resume from a recent revision
 * instead of its starting revision, which may have been compacted. The timer runs only while there
 * are watches.
 */
export class ProgressNotifier {
  readonly #clock: Clock;
  readonly #node: ClientNode;
  /** The session's watches, by tag. */
  readonly #watches: ReadonlyMap<number, WatchStream>;
  #timer: Timer | null = null;
  #looks = 0;

  constructor(clock: Clock, node: ClientNode, watches: ReadonlyMap<number, WatchStream>) {
    this.#clock = clock;
    this.#node = node;
    this.#watches = watches;
  }

  /** Starts the timer unless it is running. Call this after adding a watch. */
  begin(): void {
    this.#timer ??= this.#clock.after(limits.progressMarkMs, () => this.#look());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #look(): void {
    this.#timer = null;
    if (this.#watches.size === 0) return;
    const { progressMarkLooks, progressMarkRevisions } = limits;
    this.#looks += 1;
    const revisionsMin = this.#looks % progressMarkLooks === 0 ? 1 : progressMarkRevisions;
    let newest: Revision | null = null;
    for (const watch of this.#watches.values()) {
      try {
        newest ??= this.#node.view().revision;
        watch.notifyProgress(newest, revisionsMin);
      } catch (error) {
        watch.threw(error);
      }
    }
    this.begin();
  }
}
