// Decides when the data is saved, and when the cluster learns the result.
import { backoffMs, limits } from '../../base/index.ts';
import { isLeaseAbove } from './lease.ts';
import type { Draft, Phase, Saves } from './types.ts';

const retryMsMin = 1000;
/** A stop retries often, because it has little time. */
const finalRetryMsMax = 4000;
const publishRetryMs = 5000;

export function updateSaves(run: Draft, changes: Partial<Saves>): void {
  run.saves = { ...run.saves, ...changes };
}

export function canSave(run: Draft): boolean {
  const { isHopeless, isOwed, token } = run.saves;
  if (!isOwed || isHopeless || token === null) return false;
  return run.config.data === 'fenced' || isLeaseAbove(run, token, 'kill', run.nowMs);
}

export function cancelSave(run: Draft): void {
  if (run.saves.attempt === null) return;
  run.actions.push({ kind: 'cancel', lane: 'save' });
  updateSaves(run, { attempt: null, dueAtMs: run.nowMs });
}

/** The kind of save that each phase needs. The other phases let a periodic save finish. */
const saveByPhase: Partial<Record<Phase['kind'], 'periodic' | 'final'>> = {
  running: 'periodic',
  backingOff: 'periodic',
  standby: 'final',
  saving: 'final',
};

/** Starts and cancels saves and publications, as the phase requires. */
export function scheduleSaves(run: Draft): void {
  const { actions, nowMs, phase } = run;
  if (phase.kind === 'ended') return;
  const wanted = saveByPhase[phase.kind];
  const isFinal = wanted === 'final';
  if (!canSave(run) || (isFinal && run.saves.attempt?.isFinal === false)) cancelSave(run);
  const { attempt, dueAtMs, publication } = run.saves;
  const token = run.saves.token ?? 0;
  if (wanted !== undefined && attempt === null && nowMs >= dueAtMs && canSave(run)) {
    updateSaves(run, { attempt: { isFinal, sinceMs: nowMs } });
    actions.push({ kind: 'save', token, isFinal });
  }
  if (publication.isBusy || publication.dueAtMs === null || nowMs < publication.dueAtMs) return;
  updateSaves(run, { publication: { dueAtMs: null, isBusy: true } });
  actions.push({ kind: 'publish', token });
}

export function requestPublication(run: Draft): void {
  if (!run.config.needsLock) return;
  updateSaves(run, { publication: { ...run.saves.publication, dueAtMs: run.nowMs } });
}

export function onPublished(run: Draft, isDone: boolean): void {
  const dueAtMs = run.saves.publication.dueAtMs ?? (isDone ? null : run.nowMs + publishRetryMs);
  updateSaves(run, { publication: { dueAtMs, isBusy: false } });
}

export function onSaved(run: Draft, isConsistent: boolean): void {
  const { attempt } = run.saves;
  if (attempt === null) return;
  updateSaves(run, {
    isOwed: !attempt.isFinal,
    attempt: null,
    dueAtMs: run.nowMs + limits.keptEveryMs,
    failureCount: 0,
    savedAtMs: attempt.sinceMs,
    isConsistent,
  });
  run.handoverAtMs = 0;
  requestPublication(run);
}

export function onSaveFailed(run: Draft, isHopeless: boolean): void {
  const { nowMs, phase } = run;
  const { attempt, failureCount, savedAtMs } = run.saves;
  if (attempt === null) return;
  const delayMs =
    phase.kind === 'saving'
      ? backoffMs(phase.failureCount, retryMsMin, finalRetryMsMax)
      : backoffMs(failureCount, limits.keptSaveRetryMsMin, limits.keptEveryMs);
  updateSaves(run, {
    attempt: null,
    dueAtMs: nowMs + delayMs,
    failureCount: failureCount + 1,
    isHopeless: isHopeless && attempt.isFinal,
  });
  if (
    phase.kind === 'saving' &&
    phase.goal === 'end' &&
    phase.failureCount === 0 &&
    !isHopeless &&
    run.stop?.isForced !== true
  ) {
    const line = `retrying the final save until --stop-time has elapsed; to give it up, run: doozer run --stop --force ${run.config.name}`;
    run.actions.push({ kind: 'log', line });
  }
  if (phase.kind === 'saving') run.phase = { ...phase, failureCount: phase.failureCount + 1 };
  if (isHopeless) return;
  // The next attempt would be too late to keep the loss of this machine within the limit.
  if (savedAtMs === null || nowMs + delayMs - savedAtMs > limits.keptRollbackMsMax) {
    markEnd(run, 'unsaved');
  }
}

export function markEnd(run: Draft, end: 'open' | 'unsaved'): void {
  run.actions.push({ kind: 'markEnd', end });
  requestPublication(run);
}
