type MachineClocks = {
  /** Monotonic time in fractional milliseconds. It stops while the machine is suspended. */
  readonly monotonicMs: () => number;
  /** Wall-clock time. It advances during suspend, but can be adjusted. */
  readonly wallMs: () => number;
  /** Seconds since boot. It advances during suspend and is never adjusted, but is slow to read. */
  readonly uptimeSeconds: () => number;
};

/**
 * The monotonic and wall clocks drift apart by more than this only after a suspend or a clock
 * adjustment.
 */
const driftMsMax = 20;
/** The resolution of `uptimeSeconds`. */
const bootResolutionMs = 10;

/**
 * Returns a monotonic clock that includes time spent suspended. Otherwise, stale state would seem
 * fresh after a resume, and an expired lease would seem valid. Rounding errors make this clock run
 * ahead, never behind.
 */
export function createSuspendAwareClock({
  monotonicMs,
  wallMs,
  uptimeSeconds,
}: MachineClocks): () => number {
  const startMs = uptimeSeconds() * 1000 - monotonicMs();
  let aheadMs = wallMs() - monotonicMs();
  let sleptMs = 0;
  return () => {
    const nowMs = monotonicMs();
    const wallAheadMs = wallMs() - nowMs;
    if (Math.abs(wallAheadMs - aheadMs) > driftMsMax) {
      aheadMs = wallAheadMs;
      sleptMs = Math.max(sleptMs, uptimeSeconds() * 1000 + bootResolutionMs - nowMs - startMs);
    }
    return nowMs + sleptMs;
  };
}
