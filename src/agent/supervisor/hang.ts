import { statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '../../base/index.ts';
import type { StallDetector } from './stall-detector.ts';

type ProbeSchedule = {
  readonly intervalMs: number;
  readonly retryMs: number;
  readonly failureThreshold: number;
};

const defaultSchedule: ProbeSchedule = {
  intervalMs: limits.checkEveryMs,
  retryMs: limits.checkRetryMs,
  failureThreshold: limits.checksFailedMax,
};

/** How to detect that a program hangs. */
export type HangOptions = {
  /** A liveness probe. Resolves with the reason for a failure, or `null`. */
  readonly livenessProbe: ((signal: AbortSignal) => Promise<string | null>) | null;
  /** When to probe, and after how many failures the program hangs. Default: as in `limits`. */
  readonly schedule?: ProbeSchedule | undefined;
  /** The program must touch its alive file at least this often. */
  readonly watchdogMs: number | null;
  /** The time allowed for the first sign of life. */
  readonly startupTimeoutMs: number;
};

/** `programAgeMs` is the program's age when monitoring began. */
type HangContext = {
  readonly programAgeMs: number;
  readonly stallDetector: StallDetector;
  readonly signal: AbortSignal;
};

/**
 * Starts the configured detectors. Each resolves with the reason why the program hangs, or with
 * `null` when `signal` aborts.
 */
export const detectHangs = (
  { livenessProbe, schedule, startupTimeoutMs, watchdogMs }: HangOptions,
  aliveFile: string,
  context: HangContext,
): readonly Promise<string | null>[] => [
  ...(livenessProbe === null
    ? []
    : [untilUnresponsive(livenessProbe, startupTimeoutMs, context, schedule)]),
  ...(watchdogMs === null
    ? []
    : [untilUntouched(aliveFile, watchdogMs, startupTimeoutMs, context)]),
];

/**
 * Probes repeatedly, and resolves with the reason after enough consecutive failures, or with `null`
 * when `signal` aborts. Failures while this process itself was stalled do not count.
 */
export async function untilUnresponsive(
  ask: NonNullable<HangOptions['livenessProbe']>,
  startMs: number,
  { programAgeMs, stallDetector, signal }: HangContext,
  schedule = defaultSchedule,
): Promise<string | null> {
  const countsFromMs = performance.now() + startMs - programAgeMs;
  let hasResponded = false;
  let failures = 0;
  while (!signal.aborted) {
    const probedAtMs = performance.now();
    const failure = await ask(signal);
    if (signal.aborted) break;
    if (failure === null) {
      hasResponded = true;
      failures = 0;
    } else if (
      stallDetector.hasNoStallSince(probedAtMs) &&
      (hasResponded || probedAtMs >= countsFromMs)
    ) {
      failures += 1;
      if (failures >= schedule.failureThreshold) return failure;
    }
    await pause(failure === null ? schedule.intervalMs : schedule.retryMs, signal);
  }
  return null;
}

/** Like `untilUnresponsive`, for a program that must touch `file`. */
export async function untilUntouched(
  file: string,
  watchdogMs: number,
  startMs: number,
  { programAgeMs, stallDetector, signal }: HangContext,
): Promise<string | null> {
  const everyMs = Math.min(1000, watchdogMs / 4);
  const countsFromMs = performance.now() + startMs - programAgeMs;
  let touched = touchedAt(file);
  let wasTouched = false;
  let untouchedMs = 0;
  while (!signal.aborted) {
    const checkedAtMs = performance.now();
    await pause(everyMs, signal);
    const now = touchedAt(file);
    if (now !== touched) {
      touched = now;
      wasTouched = true;
      untouchedMs = 0;
    } else if (
      stallDetector.hasNoStallSince(checkedAtMs) &&
      (wasTouched || checkedAtMs >= countsFromMs)
    ) {
      untouchedMs += performance.now() - checkedAtMs;
      if (untouchedMs >= watchdogMs) {
        return `it did not touch $DOOZER_ALIVE for ${(untouchedMs / 1000).toFixed(1)} s`;
      }
    }
  }
  return null;
}

const touchedAt = (file: string): number | null =>
  statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? null;

const pause = (ms: number, signal: AbortSignal): Promise<unknown> =>
  sleep(ms, null, { signal }).catch(() => null);
