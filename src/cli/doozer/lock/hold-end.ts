// Decides when a program under `lock` or `elect` has ended, and ends it after a signal or when the lease is at risk.

import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs } from '../../../base/index.ts';
import type { Lock } from '../../../client/index.ts';
import { durationText } from '../../kit/arguments/durations.ts';
import { status } from '../../kit/output/cli-error.ts';
import type { ChildProgram } from '../../kit/process/child.ts';
import type { GuardProcess } from '../../kit/process/guard.ts';

/**
 * The fraction of the grace period that the program gets when the lease is at risk. The rest is a
 * margin for a busy machine.
 */
const graceFraction = 0.7;
/** Processes that survive SIGKILL for this long are reported. */
const killTimeoutMs = 5000;
const pollMsMax = 100;

/** The properties of a lock or leadership that are needed to run a program under it. */
export type Hold = Pick<Lock, 'path' | 'token' | 'lease' | 'lost' | 'isLost'>;

/** A program that runs while a lock or leadership is held. */
type HeldProgram = {
  readonly child: ChildProgram;
  /** The program's name, for messages. */
  readonly programName: string;
  readonly graceMs: number;
  readonly printNotice: (line: string) => void;
};

/** The signals that doozer has passed on to the program. */
type ReceivedSignals = {
  /** Aborted at the first signal of any kind. */
  readonly abortedOnAnySignal: AbortSignal;
  /** Aborted at the first SIGTERM or SIGINT. Many programs handle SIGHUP or SIGQUIT and continue. */
  readonly abortedOnStopSignal: AbortSignal;
};

/** Resolves with the program's exit status once the lock or leadership can safely be released. */
export async function waitForProgramEnd(
  running: HeldProgram,
  received: ReceivedSignals,
  held: Hold,
  guard: GuardProcess | null,
): Promise<number> {
  const over = new AbortController();
  const atRisk = untilLeaseAtRisk(held, running.graceMs, over.signal);
  const end = await Promise.race([untilFinished(running, received, over.signal), atRisk]);
  over.abort();
  if (end !== null) return end;
  guard?.skipGracePeriod();
  await endBeforeLease(running, held);
  return status.lost;
}

/**
 * Resolves with the program's exit status. After a signal it first waits for all descendants, and
 * kills them after the grace period.
 */
async function untilFinished(
  running: HeldProgram,
  received: ReceivedSignals,
  cancelled: AbortSignal,
): Promise<number> {
  const { child, graceMs, printNotice, programName } = running;
  await Promise.race([child.exitStatus, untilAborted(received.abortedOnStopSignal)]);
  if (!received.abortedOnAnySignal.aborted) return child.exitStatus;
  const isGone = await withTimeout(graceMs, cancelled, (signal) => untilGone(child, signal));
  if (isGone || cancelled.aborted) return child.exitStatus;
  printNotice(
    `is still in use after --grace ${durationText(graceMs)}; killing the processes of "${programName}"`,
  );
  if (!(await kill(running, cancelled))) await untilGone(child, cancelled);
  return child.exitStatus;
}

/**
 * Sends SIGTERM, and SIGKILL before the lease expires. If the lock or leadership is already lost,
 * SIGKILL follows at once.
 */
async function endBeforeLease(running: HeldProgram, held: Hold): Promise<void> {
  const { child, graceMs, printNotice, programName } = running;
  const leftMs = held.isLost ? 0 : Math.min(graceMs, held.lease.leftMs());
  const reason = held.isLost
    ? `was lost: ${getLossReason(held)}`
    : `expires in ${durationText(Math.round(leftMs))} because the cluster does not respond`;
  printNotice(`${reason}; terminating "${programName}"`);
  // Listing processes takes time, which must not postpone SIGKILL.
  const isGone = await withTimeout(leftMs * graceFraction, held.lost, (signal) => {
    child.sendSignal('SIGTERM');
    // A stopped process cannot handle SIGTERM until it is resumed.
    child.sendSignal('SIGCONT');
    return untilGone(child, signal);
  });
  if (isGone || (await kill(running, new AbortController().signal))) return;
  await untilGone(child, held.lost);
}

/** Sends SIGTERM, and SIGKILL after `graceMs`. Resolves with `false` if some processes survive. */
export async function terminate(child: ChildProgram, graceMs: number): Promise<boolean> {
  const { signal: never } = new AbortController();
  child.sendSignal('SIGTERM');
  child.sendSignal('SIGCONT');
  if (await withTimeout(graceMs, never, (signal) => untilGone(child, signal))) return true;
  return withTimeout(killTimeoutMs, never, (signal) => killAll(child, signal));
}

/** Kills all processes of the program. Resolves with `false`, and reports them, if some survive. */
async function kill({ child, printNotice }: HeldProgram, cancelled: AbortSignal): Promise<boolean> {
  if (await withTimeout(killTimeoutMs, cancelled, (signal) => killAll(child, signal))) return true;
  if (cancelled.aborted) return false;
  const cause = 'it is stuck in the kernel or belongs to another user';
  printNotice(
    `is not released while process ${child.listRunningPids().join(', ')} survives SIGKILL: ${cause}`,
  );
  return false;
}

const getLossReason = ({ lost }: Hold): string =>
  lost.reason instanceof Error ? lost.reason.message : 'it was released';

/**
 * Resolves with `null` when the lock or leadership is lost, or less than `graceMs` of its lease
 * remains. Never settles once `over` has aborted.
 */
async function untilLeaseAtRisk(held: Hold, graceMs: number, over: AbortSignal): Promise<null> {
  const signal = AbortSignal.any([held.lost, over]);
  while (!held.isLost && held.lease.leftMs() > graceMs) {
    const spareMs = Math.ceil(held.lease.leftMs() - graceMs);
    await sleep(spareMs, null, { signal }).catch(() => null);
    if (over.aborted) return new Promise(() => undefined);
  }
  return null;
}

/** Waits until the program and all its descendants have exited. Resolves with `false` if `signal` aborts first. */
async function untilGone(child: ChildProgram, signal: AbortSignal): Promise<boolean> {
  // No need to scan the process table while the main process runs.
  await Promise.race([child.exitStatus, untilAborted(signal)]);
  for (let attempt = 0; !signal.aborted; attempt++) {
    if (child.listRunningPids().length === 0) return true;
    await sleep(backoffMs(attempt, 5, pollMsMax), null, { signal }).catch(() => null);
  }
  return false;
}

/** Sends SIGKILL until no process is left, since one may fork meanwhile. Resolves with `false` if `signal` aborts first. */
async function killAll(child: ChildProgram, signal: AbortSignal): Promise<boolean> {
  do {
    child.sendSignal('SIGKILL');
    if (await withTimeout(pollMsMax, signal, (round) => untilGone(child, round))) return true;
  } while (!signal.aborted);
  return false;
}

/** Runs `work` with a signal that aborts after `ms`, or together with `signal`. */
async function withTimeout<T>(
  ms: number,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(), ms);
  try {
    return await work(AbortSignal.any([signal, timeout.signal]));
  } finally {
    clearTimeout(timer);
  }
}

const untilAborted = (signal: AbortSignal): Promise<void> =>
  new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener('abort', () => resolve(), { once: true });
  });
