import { aborted } from '../../io/async/index.ts';
import type { HealthState } from './record.ts';

/** The supervisor's connection to the cluster, through which other machines see the run. */
export type RunCluster = {
  /** Reports the program's health. `draining` means that it accepts no new requests. */
  readonly tell: (state: Exclude<HealthState, 'unknown'> | 'draining', reason?: string) => void;
  /** `null` if several machines may run the program at once. */
  readonly turns: TenureSource | null;
  /** Deregisters the run after its program has exited. */
  readonly close: () => Promise<void>;
};

/** Decides which of several machines runs the program. */
export type TenureSource = {
  /**
   * Returns the tenure under which the running program was started, renewed if the cluster
   * responds, or `null` if it has ended.
   */
  readonly resumed: () => Promise<Tenure | null>;
  /**
   * Resolves when the program may start here, or with `null` if `signal` aborts first. @throws
   * after a permanent rejection.
   */
  readonly next: (signal: AbortSignal) => Promise<Tenure | null>;
  /**
   * Ends the tenure if other machines are waiting. Called when the program does not become healthy.
   */
  readonly offer: () => void;
};

/** The period during which this machine may run the program. */
export type Tenure = {
  /** A fencing token that increases with each new holder. */
  readonly token: number;
  /** Environment variables that pass the lock's path and token to the program. */
  readonly env: Readonly<Record<string, string>>;
  /** Aborted, with a string as the reason, when the program should stop. */
  readonly ending: AbortSignal;
  /** Aborted when the program must be killed immediately. */
  readonly over: AbortSignal;
};

/** Resolves with the reason why the tenure is ending. Never resolves without a tenure. */
export async function untilEnding(tenure: Tenure | null): Promise<string> {
  if (tenure === null) return new Promise(() => {});
  await aborted(tenure.ending);
  return String(tenure.ending.reason);
}
