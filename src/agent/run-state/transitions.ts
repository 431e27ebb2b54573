// The changes from one phase to the next, with the actions that start each phase.
import { backoffMs, limits } from '../../base/index.ts';
import { cancelSave, markEnd, updateSaves } from './saves.ts';
import type { Departure, Draft, Goal, ProgramExit } from './types.ts';

/** How long a machine that leaves waits for the cluster to record that. */
export const leaveMs = 3000;

export function log(run: Draft, line: string): void {
  run.actions.push({ kind: 'log', line });
}

export function standBy(run: Draft): void {
  run.actions.push({ kind: 'cancel', lane: 'phase' });
  run.phase = { kind: 'standby', sinceMs: run.nowMs, isAnnounced: false };
  if (run.instance?.state === 'passing') run.instance = { state: 'draining', reason: '' };
}

/** Gives the lock to the next machine in the queue, and joins the queue again. */
export function releaseLock(run: Draft): void {
  standBy(run);
  run.actions.push({ kind: 'releaseLock' });
  run.lease = null;
  run.tenure = null;
  run.instance = null;
}

export function load(run: Draft, token: number): void {
  const { config, nowMs, saves, tenure } = run;
  if (tenure?.token !== token) run.tenure = { token, unhealthySinceMs: nowMs };
  // A run without data checks once per lock that the other machines have none either.
  const isChecked = !config.needsLock || (tenure?.token === token && saves.token === token);
  if (config.data === 'none' && isChecked) return start(run, token);
  const isRestart = saves.isOwed && saves.token === token;
  if (!isRestart || saves.attempt?.isFinal === true) cancelSave(run);
  run.phase = {
    kind: 'loading',
    sinceMs: nowMs,
    failureCount: 0,
    retryAtMs: null,
    keepsLock: false,
  };
  run.actions.push({ kind: 'inspect', token, isRestart });
}

export function start(run: Draft, token: number): void {
  const isOwed = run.config.data !== 'none';
  updateSaves(run, { isOwed, token, isHopeless: false, isUnchanged: false });
  run.phase = { kind: 'starting' };
  run.isTakingTurns = false;
  run.wasInterrupted = false;
  run.actions.push({ kind: 'startProgram', token });
}

export function watch(run: Draft, healthySinceMs: number | null = null): void {
  run.phase = { kind: 'running', healthySinceMs };
  run.actions.push({ kind: 'watchProgram' });
}

/** Stops the program after the requests in flight have had time to finish. */
export function drain(run: Draft, goal: Goal): void {
  if (!run.config.isRegistered) return stop(run, goal, run.config.stopGraceMs);
  markUnhealthy(run);
  run.actions.push({ kind: 'cancel', lane: 'phase' });
  run.instance = { state: 'draining', reason: '' };
  run.phase = { kind: 'draining', goal, sinceMs: run.nowMs, isAnnounced: false };
}

export function stop(
  run: Draft,
  goal: Goal,
  graceMs: number,
  death: ProgramExit | null = null,
): void {
  markUnhealthy(run);
  if (death !== null) run.instance = { state: 'failing', reason: `it ${death.reason}` };
  // An adopted program may still be registered by its previous supervisor.
  else if (run.instance === null ? run.lease !== null : run.instance.state === 'passing') {
    run.instance = { state: 'draining', reason: '' };
  }
  run.phase = { kind: 'stopping', goal, isKilling: false };
  run.actions.push({ kind: 'stopProgram', graceMs, death });
}

export function markUnhealthy(run: Draft): void {
  if (run.tenure?.unhealthySinceMs === null) {
    run.tenure = { ...run.tenure, unhealthySinceMs: run.nowMs };
  }
}

/** Continues once no process of the program is left. */
export function pursue(run: Draft, goal: Goal): void {
  const { config, order } = run;
  if (order !== 'run') log(run, `${config.name} was stopped on request (${order})`);
  if (order === 'stop' || goal === 'end') return save(run, 'end');
  if (order === 'restart') {
    run.actions.push({ kind: 'acknowledgeRestart' });
    run.order = 'run';
    run.deathCount = 0;
  }
  if (goal === 'handOver') return save(run, goal);
  if (goal === 'standBy') {
    run.tenure = null;
    updateSaves(run, { dueAtMs: run.nowMs });
  }
  if (order === 'restart' || goal === 'start' || goal === 'standBy') return standBy(run);
  if (goal === 'awaitVariables') return backOff(run, null);
  run.deathCount += 1;
  if (run.deathCount === 1) return standBy(run);
  backOff(
    run,
    backoffMs(run.deathCount - 2, limits.respawnMsMin, limits.respawnMsMax) * run.jitter,
  );
}

function backOff(run: Draft, delayMs: number | null): void {
  log(
    run,
    delayMs === null
      ? 'waiting for the variables to change: the program rejects its configuration'
      : `restarting in ${(delayMs / 1000).toFixed(1)} s`,
  );
  run.phase = { kind: 'backingOff', untilMs: delayMs === null ? null : run.nowMs + delayMs };
  run.actions.push({ kind: 'awaitVariables', delayMs });
}

/** Makes the final save. Every way to give up the lock after a start leads through here. */
export function save(run: Draft, goal: Departure): void {
  run.actions.push({ kind: 'cancel', lane: 'phase' });
  run.phase = { kind: 'saving', goal, sinceMs: run.nowMs, failureCount: 0 };
  updateSaves(run, { dueAtMs: run.nowMs });
}

export function leave(run: Draft, goal: Departure, isUnsaved: boolean): void {
  run.phase = { kind: 'leaving', goal, isUnsaved, untilMs: run.nowMs + leaveMs };
}

/** Ends the phase `saving` although the data is not saved. */
export function abandonSave(run: Draft, goal: Departure, reason: string): void {
  const { config, saves } = run;
  cancelSave(run);
  // Without a token the data may be a disk image, whose changes the original machine has too.
  const isOnlyCopy = saves.token !== null && !saves.isHopeless;
  if (goal === 'handOver' && isOnlyCopy) {
    log(run, `${config.name} stays on this machine, because its data could not be saved`);
    run.handoverAtMs = run.nowMs + limits.runHandoverRetryMs;
    return standBy(run);
  }
  run.actions.push({ kind: 'reportUnsaved', reason });
  const isForced = run.stop?.isForced === true;
  const hasChanges = isOnlyCopy && !saves.isUnchanged;
  if (hasChanges) markEnd(run, isForced ? 'open' : 'unsaved');
  leave(run, goal, hasChanges && !isForced && config.needsLock);
}
