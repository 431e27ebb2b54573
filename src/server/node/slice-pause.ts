import { limits } from '../../base/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';

/** The event loop goes round so often; where that takes no longer than `quietMs`, nobody wanted anything. */
const rounds = 3;
const quietMs = 0.1;
/** A node that has other work does it for so many times as long as a slice takes, or as one that somebody waits for. */
const othersShare = 15;
const othersShareIfAwaited = 3;
/** Whom a node did something for will want more soon: a client asks again, another node answers. Longer than a pause. */
const busyMs = 10 + othersShare * limits.snapshotSliceMs;

/**
 * What long work in the background does between two slices of `limits.snapshotSliceMs`: on a busy node it gets a
 * sixteenth of the time, or a quarter if somebody waits for it, and where nobody wants anything it waits for nothing.
 * Rounds of the event loop alone are no measure of that: a round of a node that serves many clients may take a tenth of
 * a slice.
 */
export class SlicePause {
  readonly #clock: Clock;
  #busyUntilMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when the next slice may begin: after the others' share at the latest, and as long as a timer is late. */
  async run(isAwaited: boolean): Promise<void> {
    const clock = this.#clock;
    const beganMs = clock.now();
    for (let i = 0; i < rounds; i++) {
      await new Promise<void>((resolve) => clock.soon(resolve));
    }
    const nowMs = clock.now();
    if (nowMs - beganMs > quietMs) this.#busyUntilMs = nowMs + busyMs;
    const share = isAwaited ? othersShareIfAwaited : othersShare;
    const leftMs = beganMs + share * limits.snapshotSliceMs - nowMs;
    if (leftMs <= 0 || nowMs >= this.#busyUntilMs) return;
    await new Promise<void>((resolve) => void clock.after(leftMs, resolve));
  }
}
