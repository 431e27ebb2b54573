// The plan for the total loss of a cluster, drawn before the run starts.
import { createPrng } from '../../src/base/index.ts';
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
  readonly mode: 'killed' | 'stopped' | 'oneLeft' | 'cutOff' | 'inSight';
  /** Whether the cluster is healed first, so that the backup is complete. */
  readonly isHealedFirst: boolean;
  /** How long clients keep writing after the cluster is healed. */
  readonly writeDurationMs: number;
  /**
   * The delay before the first new machine starts. `startSpreadMs` is the time until all have
   * started.
   */
  readonly replacementDelayMs: number;
  readonly startSpreadMs: number;
  /**
   * The point in the cluster's history, in percent, to which an operator restores the first
   * machine. With `null` the cluster restores itself.
   */
  readonly restorePointPercent: number | null;
  /** Whether the new machines are lost too, a little later. */
  readonly isLostTwice: boolean;
  /** With `inSight`, whether the old machines are restarting when the new ones start. */
  readonly areOldMachinesRestarting: boolean;
  /** Selects the surviving machine. */
  readonly machineChoice: number;
  /** When to kill and immediately restart a new machine, and which one. */
  readonly crashes: readonly { readonly atMs: number; readonly machineChoice: number }[];
  /**
   * The backup store faults to inject before the cluster is lost. `storeFaultsAfter` lists the
   * faults to inject once the new machines start.
   */
  readonly storeFaultsBefore: readonly ScheduledStoreFault[];
  readonly storeFaultsAfter: readonly ScheduledStoreFault[];
};

/** Draws a loss plan from a separate PRNG. */
export function drawLossPlan(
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
      machineLetter: pick(null, null, 'ABCDE'.charAt(below(voters))),
    }));
  return {
    mode: pick('killed', 'killed', 'stopped', 'stopped', 'oneLeft', 'cutOff', 'inSight'),
    isHealedFirst: below(3) > 0,
    writeDurationMs: 200 + below(3000),
    replacementDelayMs: 100 + below(3000),
    startSpreadMs: pick(1, 300, 5000),
    machineChoice: below(2 ** 20),
    crashes: Array.from({ length: pick(0, 0, 1, 3) }, () => ({
      atMs: below(3000),
      machineChoice: below(voters),
    })),
    storeFaultsBefore: drawStoreFaults(lengthMs),
    storeFaultsAfter: drawStoreFaults(2000),
    isLostTwice: below(3) === 0,
    restorePointPercent: below(3) === 0 ? below(101) : null,
    areOldMachinesRestarting: below(2) === 0,
  };
}
