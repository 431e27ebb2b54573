// Decides, for each phase, whether the time, the lease or an order ends it.
import { limits } from '../../base/index.ts';
import { isLeaseAbove, type leaseFractions } from './lease.ts';
import { canSave } from './saves.ts';
import {
  abandonSave,
  drain,
  leave,
  leaveMs,
  load,
  log,
  pursue,
  releaseLock,
  save,
  standBy,
  stop,
  watch,
} from './transitions.ts';
import type { Draft, Phase } from './types.ts';

type PhaseOf<Kind extends Phase['kind']> = Extract<Phase, { readonly kind: Kind }>;

/** The run is reported as standby only after waiting this long for the lock. */
const announceStandbyMs = 1000;
/** The time for clients to learn that the program is draining. */
const announceDrainMs = 1000;
/** A machine that cannot load holds the lock at least this long, so that turns cost little. */
const turnMsMin = 5000;

export function advance(run: Draft): void {
  const { config, nowMs, order, phase } = run;
  switch (phase.kind) {
    case 'recovering':
      return advanceRecovering(run, phase);
    case 'standby':
      return advanceStandby(run, phase);
    case 'loading':
      return advanceLoading(run, phase);
    case 'starting':
      if (!holds(run, 'stop')) return stopForLock(run);
      if (order !== 'run') stop(run, 'start', config.stopGraceMs);
      return;
    case 'running':
      return advanceRunning(run, phase);
    case 'draining':
      return advanceDraining(run, phase);
    case 'stopping':
      if (phase.isKilling || (holds(run, 'kill') && !run.isExpedited)) return;
      run.actions.push({ kind: 'killProgram' });
      run.phase = { ...phase, isKilling: true };
      return;
    case 'backingOff':
      if (!holds(run, 'stop')) return skipStartForLock(run);
      if (order !== 'run') return pursue(run, 'start');
      if (isHandoverDue(run)) {
        log(run, `${config.name} does not start on this machine: ${unhealthyReason}`);
        return save(run, 'handOver');
      }
      if (phase.untilMs !== null && nowMs >= phase.untilMs) standBy(run);
      return;
    case 'saving':
      return advanceSaving(run, phase);
    case 'leaving':
      return advanceLeaving(run, phase);
    case 'ended':
      return;
  }
}

const holds = (run: Draft, fraction: keyof typeof leaseFractions): boolean =>
  isLeaseAbove(run, run.tenure?.token, fraction, run.nowMs);

const unhealthyReason = 'it is not becoming healthy and other machines are waiting';

const lockReason = ({ lease, tenure }: Draft): string =>
  lease?.token === tenure?.token
    ? 'its lock may expire because the cluster is not responding'
    : 'its lock was lost';

function stopForLock(run: Draft): void {
  log(run, `${run.config.name} must stop on this machine: ${lockReason(run)}`);
  run.wasInterrupted = true;
  stop(run, 'standBy', run.config.stopGraceMs);
}

function skipStartForLock(run: Draft): void {
  log(run, `${run.config.name} does not start on this machine: ${lockReason(run)}`);
  run.wasInterrupted ||= run.phase.kind === 'backingOff';
  pursue(run, 'standBy');
}

function isHandoverDue({ config, handoverAtMs, lease, nowMs, tenure }: Draft): boolean {
  const unhealthyMs = nowMs - (tenure?.unhealthySinceMs ?? nowMs);
  return (
    lease?.hasWaiters === true && unhealthyMs > config.unhealthyHandoverMs && nowMs >= handoverAtMs
  );
}

function advanceRecovering(run: Draft, { goal, healthySinceMs }: PhaseOf<'recovering'>): void {
  if (run.lease?.isConfirmed === false && holds(run, 'recover')) return;
  if (!holds(run, 'kill')) {
    const reason = 'its lock was lost while it was unsupervised';
    log(run, `${run.config.name} must stop on this machine: ${reason}`);
    return stop(run, 'standBy', 0);
  }
  run.actions.push({ kind: 'adoptProgram' });
  if (goal === null) watch(run, healthySinceMs);
  else stop(run, goal, run.config.stopGraceMs);
}

function advanceStandby(run: Draft, phase: PhaseOf<'standby'>): void {
  const { config, lease, nowMs, saves } = run;
  if (run.order !== 'run') return pursue(run, 'start');
  if (run.refusal !== null) {
    if (lease !== null) return releaseLock(run);
    if (nowMs < run.refusal.checkAtMs) return;
    run.refusal = { ...run.refusal, checkAtMs: nowMs + limits.runOptionsCheckMs };
    run.actions.push({ kind: 'observeRecord' });
    return;
  }
  const token = config.needsLock ? lease?.token : 0;
  const isHeld = lease?.isConfirmed !== false && isLeaseAbove(run, token, 'stop', nowMs);
  const waitedMs = nowMs - phase.sinceMs;
  if (!run.areVariablesKnown) {
    if (lease === null || !isHeld || waitedMs < limits.runVariablesWaitMs) return;
    if (nowMs < run.handoverAtMs) return;
    log(run, `${config.name} does not start on this machine: it has no usable variables`);
    return save(run, 'handOver');
  }
  if (isHeld && token !== undefined) {
    if (run.newCluster !== null) return;
    // A command that is killed may leave the store with half a save.
    const { attempt } = saves;
    if (attempt?.isFinal !== true || nowMs - attempt.sinceMs > limits.keptFinalSaveMs)
      load(run, token);
    return;
  }
  if (phase.isAnnounced || waitedMs < announceStandbyMs) return;
  if (!run.isTakingTurns)
    log(run, `${config.name} is on standby: another machine may be running it`);
  run.phase = { ...phase, isAnnounced: true };
}

function advanceLoading(run: Draft, phase: PhaseOf<'loading'>): void {
  const { config, lease, nowMs, tenure } = run;
  if (!holds(run, 'stop')) return skipStartForLock(run);
  if (run.order !== 'run') return pursue(run, 'start');
  // A load that is still running is never handed over.
  if (phase.retryAtMs === null) return;
  const isStuck = phase.failureCount >= 2 && nowMs - phase.sinceMs >= turnMsMin;
  if (isStuck && !phase.keepsLock && lease?.hasWaiters === true) {
    const reason = 'its data is not ready and other machines are waiting';
    if (!run.isTakingTurns) log(run, `${config.name} does not start on this machine: ${reason}`);
    run.isTakingTurns = true;
    return releaseLock(run);
  }
  if (nowMs < phase.retryAtMs) return;
  run.phase = { ...phase, retryAtMs: null };
  run.actions.push({ kind: 'inspect', token: tenure?.token ?? 0, isRestart: false });
}

function advanceRunning(run: Draft, { healthySinceMs }: PhaseOf<'running'>): void {
  const { config, nowMs, tenure } = run;
  if (!holds(run, 'stop')) return stopForLock(run);
  if (run.order !== 'run') return drain(run, 'start');
  if (healthySinceMs === null) {
    if (!isHandoverDue(run)) return;
    log(run, `${config.name} must stop on this machine: ${unhealthyReason}`);
    return stop(run, 'handOver', config.stopGraceMs);
  }
  if (nowMs - healthySinceMs < limits.respawnResetMs) return;
  run.deathCount = 0;
  if (tenure !== null && tenure.unhealthySinceMs !== null)
    run.tenure = { ...tenure, unhealthySinceMs: null };
}

function advanceDraining(run: Draft, phase: PhaseOf<'draining'>): void {
  const { drainMs, name, stopGraceMs, stopMs } = run.config;
  if (run.isExpedited || !holds(run, 'stop')) return stop(run, phase.goal, stopGraceMs);
  const elapsedMs = run.nowMs - phase.sinceMs;
  if (elapsedMs < announceDrainMs) return;
  if (elapsedMs >= Math.min(drainMs, getDrainMsMax(run.stop?.stopMs ?? stopMs, stopGraceMs))) {
    if (phase.isAnnounced)
      log(run, `${name} stops with requests in flight; a longer --drain gives them more time`);
    return stop(run, phase.goal, stopGraceMs);
  }
  if (phase.isAnnounced) return;
  run.phase = { ...phase, isAnnounced: true };
  run.actions.push({ kind: 'awaitRequests' });
}

/** The other half of the time is left for the final save or the next start. */
export const getDrainMsMax = (stopMs: number, graceMs: number): number => (stopMs - graceMs) / 2;

function advanceSaving(run: Draft, phase: PhaseOf<'saving'>): void {
  const { config, nowMs, saves, stop: request } = run;
  const { failureCount, goal, sinceMs } = phase;
  if (goal === 'handOver' && run.order === 'stop') return pursue(run, 'end');
  if (!saves.isOwed) return leave(run, goal, false);
  if (run.isExpedited)
    return abandonSave(run, goal, 'the stop was repeated before the save had finished');
  // The command that waits for the stop gives up after `stopMs`, and must get the result first.
  const stopMs = request?.stopMs ?? config.stopMs;
  const retryEndMs =
    (request?.requestedAtMs ?? sinceMs) + stopMs - Math.min(stopMs / 3, leaveMs + 2000);
  const isRetried = goal === 'end' && request?.isForced !== true;
  if (!canSave(run)) {
    // A lease that has run out by this machine's clock may still be renewed.
    const mayRenew = !saves.isHopeless && run.lease?.token === saves.token;
    if (isRetried && mayRenew && nowMs < retryEndMs) return;
    const reason =
      saves.token === null ? 'the run ended earlier without a final save' : 'the lock was lost';
    return abandonSave(run, goal, reason);
  }
  const isOver =
    failureCount === 0
      ? nowMs >= Math.max(retryEndMs, sinceMs + limits.keptFinalSaveMs)
      : !isRetried || nowMs >= retryEndMs;
  if (isOver)
    abandonSave(
      run,
      goal,
      'the final save has not finished; a longer --stop-time gives it more time',
    );
}

function advanceLeaving(run: Draft, { goal, isUnsaved, untilMs }: PhaseOf<'leaving'>): void {
  const { dueAtMs, isBusy } = run.saves.publication;
  if ((isBusy || (dueAtMs !== null && dueAtMs <= run.nowMs)) && run.nowMs < untilMs) return;
  if (isUnsaved) {
    log(
      run,
      isBusy || dueAtMs !== null
        ? 'the unsaved changes could not be recorded in the cluster, so another machine may start without them'
        : `other machines wait until ${run.config.name} has saved its data here, or is given a choice`,
    );
  }
  if (goal === 'handOver') return releaseLock(run);
  run.phase = { kind: 'ended' };
  run.actions.push({ kind: 'end', status: run.exitStatus });
}
