import { limits } from '../../base/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';

/** The node counts as idle if this many event loop iterations take no longer than `idleMs`. */
const probeIterations = 3;
const idleMs = 0.1;
/**
 * On a busy node, background work pauses for this many times the length of its time slice. The
 * pause is shorter if something is waiting for the work.
 */
const pauseSlices = 15;
const pauseSlicesIfAwaited = 3;
/**
 * How long the node counts as busy after activity, since another request or reply usually follows
 * soon. Longer than one pause.
 */
const busyMs = 10 + pauseSlices * limits.snapshotSliceMs;

/**
 * Paces background work that runs in slices of `limits.snapshotSliceMs`. On a busy node the work
 * gets a sixteenth of the time, or a quarter if something is waiting for it. On an idle node it
 * runs without pauses. Yielding for a fixed number of event loop iterations is not enough, because
 * on a node with many clients an iteration may take only a tenth of a slice.
 */
export class SlicePause {
  readonly #clock: Clock;
  #busyUntilMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Resolves when the next slice may start, at the latest after the full pause plus timer latency.
   */
  async run(isAwaited: boolean): Promise<void> {
    const clock = this.#clock;
    const startMs = clock.now();
    for (let i = 0; i < probeIterations; i++) {
      await new Promise<void>((resolve) => clock.soon(resolve));
    }
    const nowMs = clock.now();
    if (nowMs - startMs > idleMs) this.#busyUntilMs = nowMs + busyMs;
    const share = isAwaited ? pauseSlicesIfAwaited : pauseSlices;
    const leftMs = startMs + share * limits.snapshotSliceMs - nowMs;
    if (leftMs <= 0 || nowMs >= this.#busyUntilMs) return;
    await new Promise<void>((resolve) => void clock.after(leftMs, resolve));
  }
}
