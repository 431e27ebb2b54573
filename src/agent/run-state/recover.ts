// Converts between the state and the phase that a supervisor stores for its successor.
import { limits } from '../../base/index.ts';
import { requestPublication } from './saves.ts';
import { configErrorStatus, type StepResult, settle } from './step.ts';
import { stop } from './transitions.ts';
import type {
  Draft,
  Lease,
  RunConfig,
  RunOrder,
  RunState,
  StopOptions,
  StoredPhase,
} from './types.ts';

/** The remains of earlier supervisors. */
export type Inheritance = {
  readonly boot: string;
  /** True if this process replaces a supervisor that died, and false if a user started it. */
  readonly isSuccessor: boolean;
  readonly stored: StoredPhase | null;
  /** The lease of a stored lock that may be resumed. */
  readonly lease: Lease | null;
  /** `other` is a program with a different command line. */
  readonly program: 'none' | 'same' | 'other';
  readonly order: RunOrder;
  readonly stopOptions: StopOptions;
};

/** An owed save waits this long for the lock, with which the program would start instead. */
const owedSaveDelayMs = 2000;

export function toStoredPhase(state: RunState, boot: string): StoredPhase {
  const { phase, saves, stop: request, tenure } = state;
  return {
    boot,
    kind: phase.kind,
    goal: 'goal' in phase ? phase.goal : null,
    tenure,
    healthySinceMs: 'healthySinceMs' in phase ? phase.healthySinceMs : null,
    owesSave: saves.isOwed,
    saveToken: saves.token,
    stopRequestedAtMs: request?.requestedAtMs ?? null,
    isSaveFailing: saves.isOwed && saves.failureCount > 0,
    cluster: phase.kind === 'ended' ? null : state.cluster,
    longestLeaseMs: phase.kind === 'ended' ? 0 : state.longestLeaseMs,
  };
}

/** Returns the first state of a supervisor. */
export function recover(config: RunConfig, found: Inheritance, nowMs: number): StepResult {
  const { lease, order, program } = found;
  // After a reboot, or in a disk image, only the debt remains, and paying it needs the lock.
  const stored = found.stored?.boot === found.boot ? found.stored : null;
  const goal = found.isSuccessor ? (stored?.goal ?? null) : null;
  const token = config.needsLock ? (lease?.token ?? null) : 0;
  const isSameTenure = found.isSuccessor && stored?.tenure?.token === token;
  const hasData = config.data !== 'none';
  const isAdopted = program === 'same';
  const requestedAtMs = (found.isSuccessor ? stored?.stopRequestedAtMs : null) ?? nowMs;
  const healthySinceMs = isSameTenure ? (stored.healthySinceMs ?? null) : null;
  const run: Draft = {
    config,
    nowMs,
    actions: [],
    phase: { kind: 'recovering', goal, healthySinceMs },
    order,
    stop: order === 'stop' ? { ...found.stopOptions, requestedAtMs } : null,
    isExpedited: false,
    lease,
    tenure: isSameTenure
      ? stored.tenure
      : token === null
        ? null
        : { token, unhealthySinceMs: nowMs },
    areVariablesKnown: !config.hasVariables,
    refusal: null,
    saves: {
      isOwed: hasData && (isAdopted || found.stored?.owesSave === true),
      token: program === 'other' ? null : ((isAdopted ? token : null) ?? stored?.saveToken ?? null),
      attempt: null,
      dueAtMs: isAdopted ? nowMs : nowMs + owedSaveDelayMs,
      failureCount: found.stored?.isSaveFailing === true ? 1 : 0,
      isHopeless: false,
      isUnchanged: false,
      savedAtMs: null,
      isConsistent: true,
      publication: { dueAtMs: null, isBusy: false },
    },
    instance: null,
    deathCount: 0,
    jitter: 1,
    loadFailureCount: 0,
    handoverAtMs: 0,
    offer: null,
    isTakingTurns: false,
    unsavedWait: null,
    cluster: found.stored?.cluster ?? null,
    newCluster: null,
    longestLeaseMs: Math.max(config.leaseMs, found.stored?.longestLeaseMs ?? 0),
    wasInterrupted: false,
    exitStatus: goal === 'end' && order !== 'stop' ? configErrorStatus : 0,
  };
  // The program continues under the same lock, so no start will record that it is no longer saved.
  if (!hasData && lease !== null && stored?.owesSave === true) requestPublication(run);
  if (isAdopted) return settle(run);
  // The predecessor may have registered the program as passing, under the same lease.
  if (lease !== null) run.instance = { state: 'failing', reason: 'it is not running' };
  const isDeparting = goal === 'end' || (goal === 'handOver' && lease !== null);
  const graceMs = program === 'none' ? limits.runLeftoverGraceMs : config.stopGraceMs;
  stop(run, isDeparting ? goal : 'start', graceMs);
  return settle(run);
}
