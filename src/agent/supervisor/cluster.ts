import type { ClusterSnapshot } from '../run-loop/index.ts';
import type { InstanceHealth, Lease } from '../run-state/index.ts';

/** The supervisor's side of its connection to the cluster. */
export type ClusterListener = {
  /** Identifies this machine since its last boot. */
  readonly boot: string;
  /** True if a process of the run has survived from before this supervisor. */
  readonly hasSurvivor: boolean;
  readonly log: (line: string) => void;
  readonly onLeaseChanged: () => void;
  /** Called after connecting, and whenever the run's files may have changed. */
  readonly onRecordChanged: () => void;
  /** Receives a rejection that a retry cannot fix. */
  readonly onFatal: (error: unknown) => void;
};

export type ReportedHealth = InstanceHealth & { readonly portTaken: boolean };

/** The connection through which other machines see the state of the supervised program. */
export type RunCluster = {
  readonly reportHealth: (health: ReportedHealth | null) => void;
  /** `null` if several machines may run the program at once. */
  readonly lock: RunLock | null;
  /** Deregisters the run after its program has exited. */
  readonly close: () => Promise<void>;
};

/** The lock that lets one of several machines run the program. */
export type RunLock = {
  /** `null` if this machine is certain not to hold the lock. */
  readonly lease: Lease | null;
  readonly lengthMs: number;
  /** Identifies the cluster and the epoch that this process last reached. */
  readonly cluster: string | null;
  /** The longest lease that this process has seen in the lock's queue, or 0. */
  readonly longestLeaseMs: number;
  /** True if the file `lock` of the run directory has the current lease. */
  readonly isStored: boolean;
  /** Sets whether to queue for the lock, and the problem to publish while it is held. */
  readonly update: (isWanted: boolean, problem: string | null) => void;
  readonly release: () => void;
  /** Returns the variables that pass the lock with this token to a program. */
  readonly createEnv: (token: number) => Readonly<Record<string, string>>;
  readonly readCluster: () => Promise<ClusterSnapshot>;
};
