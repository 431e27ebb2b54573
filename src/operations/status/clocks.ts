import { limits } from '../../base/index.ts';
import type { ClockOffset } from './survey.ts';

/** Returns how far `one` is ahead of `other`, less the uncertainty caused by network delay. */
export function getClockAheadMs(one: ClockOffset, other: ClockOffset): number {
  const differenceMs = one.aheadMs - other.aheadMs;
  const withinMs = one.uncertaintyMs + other.uncertaintyMs;
  if (Math.abs(differenceMs) <= withinMs) return 0;
  return Math.round(differenceMs - Math.sign(differenceMs) * withinMs);
}

const localClock: ClockOffset = { aheadMs: 0, uncertaintyMs: 0 };

/**
 * Returns the clock that the most members agree with, since the leader's may be the wrong one. Ties
 * go to a clock that agrees with this machine's, and then to the earliest in `clocks`.
 */
export function selectReferenceClock(clocks: readonly ClockOffset[]): ClockOffset | null {
  const agree = (a: ClockOffset, b: ClockOffset): boolean =>
    Math.abs(getClockAheadMs(a, b)) < limits.clockSkewWarningMs;
  const score = (clock: ClockOffset): number =>
    2 * clocks.filter((other) => agree(clock, other)).length + Number(agree(clock, localClock));
  return clocks.toSorted((a, b) => score(b) - score(a))[0] ?? null;
}
