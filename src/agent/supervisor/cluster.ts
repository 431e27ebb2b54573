import { waitForAbort } from '../../io/async/index.ts';
import type { HealthState } from './record.ts';

/**
 * The supervisor's connection to the cluster, through which other machines see the state of the
 * supervised program.
 */
export type RunCluster = {
  /** Reports the program's health. `draining` means that it accepts no new requests. */
  readonly reportHealth: (
    state: Exclude<HealthState, 'unknown'> | 'draining',
    reason?: string,
  ) => void;
  /** `null` if several machines may run the program at once. */
  readonly tenureSource: TenureSource | null;
  /** Deregisters the run after its program has exited. */
  readonly close: () => Promise<void>;
};

/** Decides which of several machines runs the program. */
export type TenureSource = {
  /**
   * Returns the tenure (the period of holding the lock) in which the running program was started,
   * or `null` if it has ended. Renews it if the cluster responds.
   */
  readonly resumeTenure: () => Promise<Tenure | null>;
  /**
   * Resolves when the program may start here, or with `null` if `signal` aborts first. @throws
   * after a permanent rejection.
   */
  readonly waitForTenure: (signal: AbortSignal) => Promise<Tenure | null>;
  /**
   * While the offer stands, the current tenure ends if other machines are waiting for the lock. It
   * has no effect on a standby.
   */
  readonly setHandoverOffer: (isOffered: boolean) => void;
};

/** The period during which this machine may run the program. */
export type Tenure = {
  /** A fencing token that increases with each new holder. */
  readonly fencingToken: number;
  /** Environment variables that pass the lock's path and token to the program. */
  readonly env: Readonly<Record<string, string>>;
  /** Aborted, with a string as the reason, when the program should stop. */
  readonly stopSignal: AbortSignal;
  /** Aborted when the program must be killed immediately. */
  readonly killSignal: AbortSignal;
};

/**
 * Resolves with the reason once this machine has to stop the program and give up the lock. Never
 * resolves if `tenure` is `null`.
 */
export async function untilTenureEnds(tenure: Tenure | null): Promise<string> {
  if (tenure === null) return new Promise(() => {});
  await waitForAbort(tenure.stopSignal);
  return String(tenure.stopSignal.reason);
}
