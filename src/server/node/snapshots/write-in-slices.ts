import { limits } from '../../../base/index.ts';
import type { Clock, SnapshotSink } from '../../../io/interfaces/index.ts';
import type { LocalSnapshot } from '../../values/index.ts';

/** Statistics about writing one snapshot. */
export type SnapshotWriteStats = {
  readonly bytes: number;
  readonly tookMs: number;
  readonly slices: number;
  /** The longest time that the write blocked the event loop. */
  readonly longestSliceMs: number;
};

/**
 * Writes a snapshot in slices. If `isCancelled` returns true, discards the partial file and returns
 * `null`.
 */
export async function writeInSlices(
  snapshot: LocalSnapshot,
  sink: SnapshotSink,
  clock: Clock,
  isCancelled: () => boolean,
  isAwaited: () => boolean = () => false,
): Promise<SnapshotWriteStats | null> {
  const pause = new SlicePause(clock);
  const chunks = await snapshot.encode();
  const startMs = clock.now();
  let [bytes, slices, longestSliceMs, sliceMs] = [0, 0, 0, 0];
  let atMs = startMs;
  for (const chunk of chunks) {
    if (isCancelled()) break;
    bytes += chunk.length;
    const written = snapshot.write(sink, chunk);
    // Exclude the wait for the disk, during which the event loop is free.
    sliceMs += clock.now() - atMs;
    longestSliceMs = Math.max(longestSliceMs, sliceMs);
    await written;
    if (sliceMs >= limits.snapshotSliceMs) {
      slices++;
      sliceMs = 0;
      await pause.waitForNextSlice(isAwaited());
    }
    atMs = clock.now();
  }
  if (isCancelled()) {
    await sink.abort();
    return null;
  }
  await snapshot.finish(sink);
  return {
    bytes,
    tookMs: Math.round(clock.now() - startMs),
    slices: slices + 1,
    longestSliceMs: Math.round(longestSliceMs * 10) / 10,
  };
}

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
  async waitForNextSlice(isAwaited: boolean): Promise<void> {
    const clock = this.#clock;
    const startMs = clock.now();
    const endMs =
      startMs + (isAwaited ? pauseSlicesIfAwaited : pauseSlices) * limits.snapshotSliceMs;
    // Under a heavy load, one iteration may already exceed the pause.
    for (let i = 0; i < probeIterations && clock.now() < endMs; i++) {
      await new Promise<void>((resolve) => clock.soon(resolve));
    }
    const nowMs = clock.now();
    if (nowMs - startMs > idleMs) this.#busyUntilMs = nowMs + busyMs;
    const leftMs = endMs - nowMs;
    if (leftMs <= 0 || nowMs >= this.#busyUntilMs) return;
    await new Promise<void>((resolve) => void clock.after(leftMs, resolve));
  }
}
