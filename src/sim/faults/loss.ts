// The plan for the total loss of a cluster, drawn before the run starts.
import { createPrng } from '../../base/index.ts';
import type { ScheduledStoreFault } from '../store.ts';

/**
 * How all machines are lost at once:
 *
 * - `killed`: all are killed within 7 ms.
 * - `stopped`: all receive SIGTERM, which leaves time for a final backup.
 * - `oneLeft`: one machine survives and is lost later.
 * - `cutOff`: they keep running, but are unreachable.
 * - `inSight`: like `cutOff`, but they can still reach the backup store.
 */
export type LossPlan = {
  readonly how: 'killed' | 'stopped' | 'oneLeft' | 'cutOff' | 'inSight';
  /** Whether the cluster is healed first, so that the backup is complete. */
  readonly isCalm: boolean;
  /** How long clients keep writing after the cluster is healed. */
  readonly writesMs: number;
  /**
   * The delay before the first new machine starts. `apartMs` is the time until all have started.
   */
  readonly awayMs: number;
  readonly apartMs: number;
  /**
   * The point in the cluster's history, in percent, to which an operator restores the first
   * machine. With `null` the cluster restores itself.
   */
  readonly oldPercent: number | null;
  /** Whether the new machines are lost too, a little later. */
  readonly isTwice: boolean;
  /** With `inSight`, whether the old machines are restarting when the new ones start. */
  readonly isRestarting: boolean;
  /** Selects the surviving machine. */
  readonly who: number;
  /** When to kill and immediately restart a new machine, and which one. */
  readonly crashes: readonly { readonly atMs: number; readonly who: number }[];
  /**
   * The backup store faults to inject before the cluster is lost. `after` lists the faults to
   * inject once the new machines start.
   */
  readonly before: readonly ScheduledStoreFault[];
  readonly after: readonly ScheduledStoreFault[];
};

/** Draws a loss plan from a separate PRNG. */
export function drawLoss(
  seed: number,
  { voters, lengthMs }: { readonly voters: number; readonly lengthMs: number },
): LossPlan {
  const { below } = createPrng(seed ^ 0x10557a11);
  const pick = <T>(...values: T[]): T => values[below(values.length)] as T;
  const drawStoreFaults = (withinMs: number): ScheduledStoreFault[] =>
    Array.from({ length: pick(0, 1, 1, 2, 4) }, () => ({
      kind: pick('away', 'refuses', 'slow', 'forgets', 'forgets', 'full', 'late'),
      atMs: below(4) === 0 ? 0 : below(withinMs),
      forMs: pick(500, 3000, 8000),
      who: pick(null, null, 'ABCDE'.charAt(below(voters))),
    }));
  return {
    how: pick('killed', 'killed', 'stopped', 'stopped', 'oneLeft', 'cutOff', 'inSight'),
    isCalm: below(3) > 0,
    writesMs: 200 + below(3000),
    awayMs: 100 + below(3000),
    apartMs: pick(1, 300, 5000),
    who: below(2 ** 20),
    crashes: Array.from({ length: pick(0, 0, 1, 3) }, () => ({
      atMs: below(3000),
      who: below(voters),
    })),
    before: drawStoreFaults(lengthMs),
    after: drawStoreFaults(2000),
    isTwice: below(3) === 0,
    oldPercent: below(3) === 0 ? below(101) : null,
    isRestarting: below(2) === 0,
  };
}
