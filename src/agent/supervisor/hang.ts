import { statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '../../base/index.ts';
import type { Pace } from './pace.ts';

/** How to detect that a program hangs. */
export type HangSigns = {
  /** A liveness probe. Resolves with the reason for a failure, or `null`. */
  readonly ask: (() => Promise<string | null>) | null;
  /** The program must touch its alive file at least this often. */
  readonly watchdogMs: number | null;
  /** The time allowed for the first sign of life. */
  readonly startMs: number;
};

/** `ageMs` is the program's age when monitoring began. */
type Judged = { readonly ageMs: number; readonly pace: Pace; readonly signal: AbortSignal };

/**
 * Starts the configured detectors. Each resolves with the reason why the program hangs, or with
 * `null` when `signal` aborts.
 */
export const hanging = (
  { ask, startMs, watchdogMs }: HangSigns,
  aliveFile: string,
  judged: Judged,
): readonly Promise<string | null>[] => [
  ...(ask === null ? [] : [untilSilent(ask, startMs, judged)]),
  ...(watchdogMs === null ? [] : [untilUntouched(aliveFile, watchdogMs, startMs, judged)]),
];

/**
 * Probes repeatedly, and resolves with the reason after enough consecutive failures, or with `null`
 * when `signal` aborts. Failures while this process itself was stalled do not count.
 */
export async function untilSilent(
  ask: NonNullable<HangSigns['ask']>,
  startMs: number,
  { ageMs, pace, signal }: Judged,
): Promise<string | null> {
  const countsFromMs = performance.now() + startMs - ageMs;
  let hasAnswered = false;
  let failures = 0;
  while (!signal.aborted) {
    const askedAtMs = performance.now();
    const why = await ask();
    if (why === null) {
      hasAnswered = true;
      failures = 0;
    } else if (pace.isOnTimeSince(askedAtMs) && (hasAnswered || askedAtMs >= countsFromMs)) {
      failures += 1;
      if (failures >= limits.checksFailedMax) return why;
    }
    await pause(why === null ? limits.checkEveryMs : limits.checkAgainMs, signal);
  }
  return null;
}

/** Like `untilUnresponsive`, for a program that must touch `file`. */
export async function untilUntouched(
  file: string,
  watchdogMs: number,
  startMs: number,
  { ageMs, pace, signal }: Judged,
): Promise<string | null> {
  const everyMs = Math.min(1000, watchdogMs / 4);
  const countsFromMs = performance.now() + startMs - ageMs;
  let touched = touchedAt(file);
  let wasTouched = false;
  let silentMs = 0;
  while (!signal.aborted) {
    const lookedAtMs = performance.now();
    await pause(everyMs, signal);
    const now = touchedAt(file);
    if (now !== touched) {
      touched = now;
      wasTouched = true;
      silentMs = 0;
    } else if (pace.isOnTimeSince(lookedAtMs) && (wasTouched || lookedAtMs >= countsFromMs)) {
      silentMs += performance.now() - lookedAtMs;
      if (silentMs >= watchdogMs) {
        return `it did not touch $DOOZER_ALIVE for ${(silentMs / 1000).toFixed(1)} s`;
      }
    }
  }
  return null;
}

const touchedAt = (file: string): number | null =>
  statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? null;

const pause = (ms: number, signal: AbortSignal): Promise<unknown> =>
  sleep(ms, null, { signal }).catch(() => null);
