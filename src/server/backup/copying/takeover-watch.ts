import { ClusterError, limits } from '../../../base/index.ts';
import { pause } from '../../../io/async/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';

export type TakeoverWatchDeps = {
  readonly clock: Clock;
  /**
   * Checks the store for an undecided claim to the next epoch, and objects to it. Returns false if
   * this node has no epoch yet or its cluster has already been replaced.
   */
  readonly objectToAnyTakeover: () => Promise<boolean>;
  /** When the latest check by another member started, if this copier may rely on it. */
  readonly peerCheckedAtMs: () => number;
  /** Called after each check. */
  readonly onChecked: (hasFailed: boolean) => void;
};

/** Time for a peer's check to finish and for its report to arrive. */
const peerSlackMs = 400;

/**
 * Watches the store for attempts to restore this cluster while it is running. A node that believes
 * the cluster is dead claims its next epoch and waits `backupObjectionWaitMs` for an objection, so the store
 * is checked every `backupCheckMs`. It is enough for one member to check. The others start checking
 * as soon as that member's report is overdue.
 */
export class TakeoverWatch {
  readonly #deps: TakeoverWatchDeps;
  /** When the latest check started, or `null` if it failed or there was none. */
  successfulCheckStartedAtMs: number | null = null;

  constructor(deps: TakeoverWatchDeps) {
    this.#deps = deps;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, peerCheckedAtMs } = this.#deps;
    let dueMs = clock.now() + limits.backupCheckMs;
    for (;;) {
      await pause(clock, Math.max(0, dueMs - clock.now()), signal);
      if (signal.aborted) return;
      const nowMs = clock.now();
      dueMs = peerCheckedAtMs() + limits.backupCheckMs + peerSlackMs;
      if (dueMs > nowMs) continue;
      dueMs = nowMs + limits.backupCheckMs;
      await this.#check(nowMs);
    }
  }

  async #check(startMs: number): Promise<void> {
    const { objectToAnyTakeover: checkForTakeover, onChecked } = this.#deps;
    try {
      if (!(await checkForTakeover())) return;
      this.successfulCheckStartedAtMs = startMs;
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.successfulCheckStartedAtMs = null;
    }
    onChecked(this.successfulCheckStartedAtMs === null);
  }
}
