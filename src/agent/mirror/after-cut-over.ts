// The work of `--follow` once the mirror is open, while the fenced etcd still runs.
import { setTimeout as delay } from 'node:timers/promises';
import { isTransient, retry } from './errors.ts';
import { Fence, findLatestClaim } from './fence.ts';
import { FenceGuard } from './fence-guard.ts';
import { bridgeLeases } from './lease-bridge.ts';
import type { Sides } from './sides.ts';
import { orStopped } from './signals.ts';
import { readLeases } from './source.ts';

const retryMs = 2000;

/**
 * Extends leases and guards the fence. Returns false if a guarded fence is missing or has failed.
 *
 * @param guards  continue until `stopped`, instead of ending with the last renewal of a lease.
 */
export async function attendFencedEtcd(
  sides: Sides,
  guards: boolean,
  stopped: AbortSignal,
): Promise<boolean> {
  const attempt = <T>(purpose: string, work: () => Promise<T>) =>
    orStopped(stopped, persist(sides, purpose, work, guards ? stopped : null)).catch(
      (error: unknown) => {
        if (!stopped.aborted) throw error;
      },
    );
  const alarms = await attempt('check the fence or extend the leases of etcd', () =>
    new Fence(sides).list(),
  );
  if (alarms === undefined) return true;
  if (alarms.own.length === 0) {
    sides.notify('warning: etcd has no fence, so it may accept writes too; stop it now');
    return !guards;
  }
  const guard = new FenceGuard(sides, findLatestClaim(alarms.own));
  const ended = new AbortController();
  const signal = AbortSignal.any([stopped, ended.signal]);
  const onFirstCheck = (): void => {
    if (guards) sides.notify('guarding the fence of etcd; stop etcd, and then this command');
  };
  const guarding = guard.run(signal, onFirstCheck).finally(() => ended.abort());
  const bridging = attempt('extend the leases that clients renew in etcd', async () =>
    bridgeLeases(sides, await readLeases(sides.etcd), signal),
  ).finally(() => guards || ended.abort());
  try {
    await Promise.all([guarding, bridging]);
    if (!guards)
      sides.notify('nothing guards the fence from now on; stop etcd, or run --follow --guard');
  } finally {
    ended.abort();
  }
  return !guard.hasFailed;
}

/** Repeats `work` after a transient failure until `signal` is aborted, or briefly without a signal. */
async function persist<T>(
  sides: Sides,
  purpose: string,
  work: () => Promise<T>,
  signal: AbortSignal | null,
): Promise<T | undefined> {
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await retry(retryMs, work, signal ?? undefined);
    } catch (error) {
      if (!isTransient(error)) throw error;
      if (isFirst) sides.notify(`cannot ${purpose}: ${error.message}`);
      if (signal === null) return undefined;
      await delay(retryMs, null, { signal });
    }
  }
}
