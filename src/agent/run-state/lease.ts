import type { RunState } from './types.ts';

/**
 * The fractions of the lease that remain when the program is asked to stop, when a successor no
 * longer waits for the cluster, and when the program is killed.
 */
export const leaseFractions = { stop: 1 / 3, recover: 1 / 5, kill: 1 / 10 } as const;

/**
 * Returns true if a lock that was stored on `storedBoot` belongs to this process. A disk image
 * contains the lock of a machine that may still be running.
 */
export const mayResumeLock = (storedBoot: string, boot: string): boolean => storedBoot === boot;

/** Returns true if more than the given fraction of the lease with `token` remains. */
export function isLeaseAbove(
  { config, lease }: Pick<RunState, 'config' | 'lease'>,
  token: number | null | undefined,
  fraction: keyof typeof leaseFractions,
  nowMs: number,
): boolean {
  if (!config.needsLock) return true;
  if (lease === null || lease.token !== token) return false;
  return lease.endMs - nowMs > lease.lengthMs * leaseFractions[fraction];
}
