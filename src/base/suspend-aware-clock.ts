type MachineClocks = {
  /** Monotonic time in fractional milliseconds. It stops while the machine is suspended. */
  readonly steadyMs: () => number;
  /** Wall-clock time. It advances during suspend, but can be adjusted. */
  readonly wallMs: () => number;
  /** Seconds since boot. It advances during suspend and is never adjusted, but is slow to read. */
  readonly bootSeconds: () => number;
};

/**
 * The monotonic and wall clocks drift apart by more than this only after a suspend or a clock
 * adjustment.
 */
const driftMsMax = 20;
/** The resolution of `bootSeconds`. */
const bootResolutionMs = 10;

/**
 * Returns a monotonic clock that includes time spent suspended. Otherwise, stale state would seem
 * fresh after a resume, and an expired lease would seem valid. Rounding errors make this clock run
 * ahead, never behind.
 */
export function createSuspendAwareClock({
  steadyMs,
  wallMs,
  bootSeconds,
}: MachineClocks): () => number {
  const startMs = bootSeconds() * 1000 - steadyMs();
  let aheadMs = wallMs() - steadyMs();
  let sleptMs = 0;
  return () => {
    const nowMs = steadyMs();
    const wallAheadMs = wallMs() - nowMs;
    if (Math.abs(wallAheadMs - aheadMs) > driftMsMax) {
      aheadMs = wallAheadMs;
      sleptMs = Math.max(sleptMs, bootSeconds() * 1000 + bootResolutionMs - nowMs - startMs);
    }
    return nowMs + sleptMs;
  };
}
