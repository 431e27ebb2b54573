import type { LastRun } from './last-run.ts';
import type { DataPlan, Offer, StartFacts } from './plan-start.ts';

export type RunConfig = {
  readonly name: string;
  /** True with `--one`. */
  readonly needsLock: boolean;
  /** The length of the lock's lease. */
  readonly leaseMs: number;
  /** True if clients must be notified before the program stops. */
  readonly isRegistered: boolean;
  /**
   * The store of `--keep` is fenced: it rejects a machine that was replaced. `--save` is not, so it
   * runs only under the lock.
   */
  readonly data: 'none' | 'fenced' | 'unfenced';
  readonly hasVariables: boolean;
  /** The longest wait for requests in flight before the stop signal. */
  readonly drainMs: number;
  /** The time between the stop signal and SIGKILL. */
  readonly stopGraceMs: number;
  /** How long a stop may take, including the final save. */
  readonly stopMs: number;
  /** A program that stays unhealthy this long is handed over to a waiting machine. */
  readonly unhealthyHandoverMs: number;
  /** How long to wait for a machine that has unsaved changes; `null` waits for the operator. */
  readonly unsavedWaitMs: number | null;
};

/** The lease of the lock. It is guaranteed to last until `endMs`, in milliseconds since boot. */
export type Lease = {
  readonly token: number;
  readonly lengthMs: number;
  readonly endMs: number;
  /** False until this process has renewed the lease, and after it has expired by the local clock. */
  readonly isConfirmed: boolean;
  readonly hasWaiters: boolean;
};

/** The operator's latest request. */
export type RunOrder = 'run' | 'stop' | 'restart';

export type StopOptions = {
  /** Overrides `RunConfig.stopMs`. */
  readonly stopMs: number | null;
  /** Lets another machine start even if the final save fails. */
  readonly isForced: boolean;
};

/** How a program exited. `status` is as a shell reports it, or `null` if it is unknown. */
export type ProgramExit = { readonly status: number | null; readonly reason: string };

/** The step that follows once the program's processes have exited. */
export type Goal =
  | 'start'
  | 'backOff'
  | 'awaitVariables'
  /** Wait until the lock is safe again. */
  | 'standBy'
  /** Save the data, and then release the lock to a waiting machine. */
  | 'handOver'
  | 'end';

export type Departure = Extract<Goal, 'handOver' | 'end'>;

export type Phase =
  /** A predecessor's program is running, and the cluster has not yet confirmed its lock. */
  | {
      readonly kind: 'recovering';
      readonly goal: Goal | null;
      readonly healthySinceMs: number | null;
    }
  /** Waits for the variables and the lock. */
  | { readonly kind: 'standby'; readonly sinceMs: number; readonly isAnnounced: boolean }
  | {
      readonly kind: 'loading';
      readonly sinceMs: number;
      readonly failureCount: number;
      /** `null` during an attempt. */
      readonly retryAtMs: number | null;
      /** True if no other machine could do better, for example because the data is here. */
      readonly keepsLock: boolean;
    }
  | { readonly kind: 'starting' }
  | { readonly kind: 'running'; readonly healthySinceMs: number | null }
  | {
      readonly kind: 'draining';
      readonly goal: Goal;
      readonly sinceMs: number;
      /** True once the clients have had time to learn of the stop. */
      readonly isAnnounced: boolean;
    }
  | { readonly kind: 'stopping'; readonly goal: Goal; readonly isKilling: boolean }
  /** `untilMs` is `null` if only new variables can help. */
  | { readonly kind: 'backingOff'; readonly untilMs: number | null }
  | {
      readonly kind: 'saving';
      readonly goal: Departure;
      readonly sinceMs: number;
      readonly failureCount: number;
    }
  /** Records in the cluster how the run has ended here, before the lock is released. */
  | {
      readonly kind: 'leaving';
      readonly goal: Departure;
      readonly isUnsaved: boolean;
      readonly untilMs: number;
    }
  | { readonly kind: 'ended' };

/** The period during which this machine may run the program. A run without a lock has token 0. */
export type Tenure = {
  readonly token: number;
  /** `null` once the program has been healthy for long enough. */
  readonly unhealthySinceMs: number | null;
};

export type Saves = {
  /** True from a start of the program until its final save. */
  readonly isOwed: boolean;
  /** The token under which the data was checked on this boot. Without one, nothing may be saved. */
  readonly token: number | null;
  readonly attempt: { readonly isFinal: boolean; readonly sinceMs: number } | null;
  readonly dueAtMs: number;
  /** Consecutive failures. */
  readonly failureCount: number;
  /** True after a failure that no retry can fix. */
  readonly isHopeless: boolean;
  /** True if the program has exited, and its data is known to equal the latest save. */
  readonly isUnchanged: boolean;
  /** When the store last had all data, or `null` if that is unknown. */
  readonly savedAtMs: number | null;
  readonly isConsistent: boolean;
  /** The update of the cluster's record of the last run. */
  readonly publication: { readonly dueAtMs: number | null; readonly isBusy: boolean };
};

/** The program's state as the service registry shows it. */
export type InstanceHealth = {
  readonly state: 'passing' | 'failing' | 'draining';
  readonly reason: string;
};

/** All times are in milliseconds since the machine booted. */
export type RunState = {
  readonly config: RunConfig;
  readonly phase: Phase;
  readonly order: RunOrder;
  readonly stop: (StopOptions & { readonly requestedAtMs: number }) | null;
  /** True if the operator wants neither a grace period nor a final save. */
  readonly isExpedited: boolean;
  readonly lease: Lease | null;
  readonly tenure: Tenure | null;
  readonly areVariablesKnown: boolean;
  /** Why this machine's options do not let it run the program, and when to compare them again. */
  readonly refusal: { readonly reason: string; readonly checkAtMs: number } | null;
  readonly saves: Saves;
  /** `null` until there is something to report. */
  readonly instance: InstanceHealth | null;
  /** Consecutive deaths without a healthy period between them. */
  readonly deathCount: number;
  /** The next backoff, as a fraction of its maximum. */
  readonly jitter: number;
  /** Consecutive failed loads, across tenures. */
  readonly loadFailureCount: number;
  /** The earliest time for a handover, after one has failed. */
  readonly handoverAtMs: number;
  readonly offer: Offer | null;
  /** True once this machine has passed the lock on for lack of data. Further turns are not logged. */
  readonly isTakingTurns: boolean;
  /** The wait for the unsaved changes of one start. */
  readonly unsavedWait: {
    readonly id: string;
    readonly sinceMs: number;
    readonly isOver: boolean;
  } | null;
  /** The cluster whose leases this machine can account for, and one that has since replaced it. */
  readonly cluster: string | null;
  readonly newCluster: { readonly id: string; readonly sinceMs: number } | null;
  /** The longest lease of any machine, for which a replaced cluster delays a start. */
  readonly longestLeaseMs: number;
  /** True if the program ran here until the lock was lost, and has not started since. */
  readonly wasInterrupted: boolean;
  readonly exitStatus: number;
};

/** The part of the state that a successor needs. It is stored before any action that it explains. */
export type StoredPhase = {
  /** Identifies the boot and the state directory that the other fields are valid for. */
  readonly boot: string;
  readonly kind: Phase['kind'];
  readonly goal: Goal | null;
  readonly tenure: Tenure | null;
  readonly healthySinceMs?: number | null;
  readonly owesSave: boolean;
  readonly saveToken: number | null;
  readonly stopRequestedAtMs: number | null;
  /** The remaining fields are also valid on other boots. */
  readonly isSaveFailing?: boolean;
  readonly cluster?: string | null;
  readonly longestLeaseMs?: number;
};

export type RunEvent =
  | { readonly kind: 'tick' }
  | { readonly kind: 'order'; readonly order: RunOrder; readonly options: StopOptions }
  | { readonly kind: 'expedite' }
  /** The cluster or a store rejects the run for good. */
  | { readonly kind: 'fatal' }
  /** `cluster` identifies the cluster and the epoch that this process last reached. */
  | {
      readonly kind: 'lease';
      readonly lease: Lease | null;
      readonly cluster: string | null;
      readonly longestLeaseMs?: number;
    }
  | { readonly kind: 'variablesKnown' }
  | { readonly kind: 'variablesChanged' }
  /** The operator has answered a question. */
  | { readonly kind: 'answered' }
  /** Another machine has started the program. */
  | { readonly kind: 'superseded' }
  /** The options were compared with those of the last start. */
  | { readonly kind: 'compared'; readonly refusal: string | null }
  | { readonly kind: 'inspected'; readonly facts: StartFacts }
  /** `isLoaded` is true if all data comes from a save, so the stores have it. */
  | { readonly kind: 'prepared'; readonly isLoaded: boolean }
  | { readonly kind: 'prepareFailed' }
  | { readonly kind: 'started' }
  | { readonly kind: 'health'; readonly state: 'passing' | 'failing'; readonly reason: string }
  | {
      readonly kind: 'died';
      readonly exit: ProgramExit;
      readonly isHung: boolean;
      /** A random number from 0 to 1. */
      readonly random: number;
    }
  | { readonly kind: 'drained' }
  | { readonly kind: 'terminated' }
  /** The final save has nothing to add, and the record says so. */
  | { readonly kind: 'unchanged' }
  | { readonly kind: 'saved'; readonly isConsistent: boolean }
  | { readonly kind: 'saveFailed'; readonly isHopeless: boolean }
  | { readonly kind: 'published'; readonly isDone: boolean };

/**
 * Each lane runs one task at a time. A new task cancels the previous one, and a cancelled task
 * delivers no more events.
 */
export type Lane = 'phase' | 'save';

export type RunAction =
  | { readonly kind: 'cancel'; readonly lane: Lane }
  | { readonly kind: 'log'; readonly line: string }
  | { readonly kind: 'acknowledgeRestart' }
  | { readonly kind: 'releaseLock' }
  | { readonly kind: 'end'; readonly status: number }
  // Tasks of the lane `phase`.
  | { readonly kind: 'inspect'; readonly token: number; readonly isRestart: boolean }
  | { readonly kind: 'prepare'; readonly token: number; readonly plan: DataPlan }
  | { readonly kind: 'startProgram'; readonly token: number }
  | { readonly kind: 'watchProgram' }
  | { readonly kind: 'awaitRequests' }
  | { readonly kind: 'awaitVariables'; readonly delayMs: number | null }
  | {
      readonly kind: 'stopProgram';
      readonly graceMs: number;
      /** Set if the program has died or hangs. */
      readonly death: ProgramExit | null;
    }
  /** Ends the grace period of `stopProgram`. */
  | { readonly kind: 'killProgram' }
  | { readonly kind: 'adoptProgram' }
  // The data.
  | { readonly kind: 'observeRecord' }
  | { readonly kind: 'save'; readonly token: number; readonly isFinal: boolean }
  | { readonly kind: 'markEnd'; readonly end: LastRun['end'] }
  | { readonly kind: 'publish'; readonly token: number }
  | { readonly kind: 'reportUnsaved'; readonly reason: string };

/** A state while one step changes it. */
export type Draft = { -readonly [Key in keyof RunState]: RunState[Key] } & {
  readonly nowMs: number;
  readonly actions: RunAction[];
};
