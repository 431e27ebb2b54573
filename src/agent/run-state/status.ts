// Derives the status of a run that users and other machines see.
import type { Question } from './choices.ts';
import type { RunState, StoredPhase } from './types.ts';

/**
 * `waiting` is before the next start, `standby` while another machine may run the program, and
 * `ended` after a requested stop.
 */
export type ShownState = 'running' | 'waiting' | 'standby' | 'stopping' | 'ended' | 'misconfigured';

/** The state of a kept directory, or of the data that commands save. */
export type KeptView = {
  readonly folder: string;
  readonly store: string;
  /** True for a `--from` directory, which is loaded but never saved. */
  readonly isCopy: boolean;
  /**
   * True if a command saves the data. `store` is then the command, and `folder` its working
   * directory.
   */
  readonly isCommand?: boolean;
  /** When the store was last up to date, or `null` before the first save. */
  readonly savedAt: string | null;
  /** True if that save was made after the program had stopped, and it has not started since. */
  readonly isFinal?: boolean;
  /** False if the files of that save may be from different points in time. */
  readonly isConsistent: boolean;
  /** The time of the latest consistent save; `null` if the store has none. */
  readonly consistentAt?: string | null;
  /** Says that the program started from a save that was not final. */
  readonly loss?: string | null;
  /** Why loading or saving currently fails. */
  readonly problem: string | null;
  /** Set if the operator has to decide how to resolve `problem`. */
  readonly question?: Question | null;
};

/** The final states are missing, because the supervisor shows them only once it has cleaned up. */
export function toShownState({ order, phase }: RunState): ShownState {
  switch (phase.kind) {
    case 'standby':
      return phase.isAnnounced ? 'standby' : 'waiting';
    case 'recovering':
    case 'running':
      return 'running';
    case 'stopping':
      return order === 'run' && phase.goal !== 'handOver' && phase.goal !== 'standBy'
        ? 'waiting'
        : 'stopping';
    case 'draining':
    case 'saving':
    case 'leaving':
    case 'ended':
      return 'stopping';
    default:
      return 'waiting';
  }
}

/** A machine that cannot start the program must not queue for the lock. */
export const wantsLock = ({ areVariablesKnown, order, refusal }: RunState): boolean =>
  areVariablesKnown && refusal === null && order !== 'stop';

/** The reports of a holder that cannot start. */
export const holderProblems = {
  choice: 'it needs a choice',
  noData: 'it is waiting for its data',
  loadFails: 'it is waiting for its data, and cannot load it yet',
} as const;

/**
 * Returns the problem that the holder of the lock publishes, or `null` if all is well. It has no
 * details, because those of a command may contain secrets.
 */
export function toHolderProblem(state: RunState, hasQuestion: boolean): string | null {
  const { areVariablesKnown, config, instance, phase, saves } = state;
  if (hasQuestion && (phase.kind === 'loading' || phase.kind === 'standby'))
    return holderProblems.choice;
  if (phase.kind === 'loading' && config.data !== 'none')
    return phase.failureCount > 0 ? holderProblems.loadFails : holderProblems.noData;
  if (phase.kind !== 'running' && phase.kind !== 'recovering') {
    return areVariablesKnown ? 'it is not running' : 'it is waiting for its variables';
  }
  if (instance?.state === 'failing') return 'it is not healthy';
  if (saves.failureCount > 0) return 'its saves fail';
  return saves.isConsistent ? null : 'its saves are not consistent';
}

/** A run across all machines, as the cluster shows it. */
export type ClusterStatus = {
  /** The holder of the lock followed by the standbys. */
  readonly queue: readonly string[];
  readonly instances: readonly { readonly state: string; readonly reason: string }[];
  /** The holder's report. */
  readonly problem?: string | null;
};

/** Returns why the program is not running well on other machines, or `null`. */
export function findClusterProblem({ instances, problem, queue }: ClusterStatus): string | null {
  const [holder] = queue;
  if (holder === undefined && instances.length === 0) return 'no machine runs it';
  if (holder !== undefined && problem) return `on ${holder.split(' ')[0]}, ${problem}`;
  const failing = instances.find(({ state }) => state === 'failing');
  return failing === undefined ? null : `an instance is failing: ${failing.reason}`;
}

export type LocalStatus = {
  readonly state: ShownState | null;
  readonly isRunning: boolean;
  readonly isSupervised: boolean;
  readonly isSuspended: boolean;
  readonly isFailing: boolean;
  /** False if the lock's queue has no entry of this machine's supervisor. */
  readonly isQueued: boolean;
  /** True from a failed save until one succeeds, across restarts. */
  readonly isSaveFailing?: boolean | undefined;
  /** Why the options of this machine do not let it run the program. */
  readonly refusal?: string | null | undefined;
  readonly kept: readonly KeptView[];
  /** The reason if the cluster cannot be queried, and `null` for a local run. */
  readonly others: ClusterStatus | string | null;
};

/** Returns why `doozer run NAME` exits with 1, or `null`. */
export function findRunProblem(status: LocalStatus): string | null {
  const { isRunning, kept, others, state } = status;
  if (!status.isSupervised) {
    if (isRunning) return 'it has no supervisor';
    return state === 'standby' ? 'this standby has no supervisor' : 'it is not running';
  }
  if (status.isSuspended) return 'one of its processes is suspended';
  if (status.refusal) return status.refusal;
  if (kept.some(({ question }) => question)) return holderProblems.choice;
  if (state === 'standby' && others !== null) {
    if (typeof others === 'string') return `the cluster ${others}`;
    return (
      findClusterProblem(others) ??
      (status.isQueued ? null : 'this standby is not waiting for the lock')
    );
  }
  if (!isRunning) return 'it is not running';
  if (status.isFailing) return 'it is not healthy';
  const failed = kept.find(({ problem }) => problem !== null);
  if (failed !== undefined) return `its data is not saved: ${failed.problem}`;
  if (status.isSaveFailing === true) return 'its data is not saved: the last attempt failed';
  return kept.some(({ isConsistent }) => !isConsistent) ? 'its saves are not consistent' : null;
}

/** Returns the data that lacks a final save, each with the reason, once a run has no processes. */
export function findUnsaved(
  { owesSave }: Pick<StoredPhase, 'owesSave'>,
  kept: readonly KeptView[],
): readonly KeptView[] {
  const unsaved = owesSave ? kept.filter(({ isCopy, isFinal }) => !isCopy && isFinal !== true) : [];
  const reason = 'the supervisor died before the final save; start and stop the run to save it';
  return unsaved.map((view) => ({ ...view, problem: view.problem ?? reason }));
}
