// A fenced etcd still renews leases. Until its clients have moved, each such promise is repeated in
// doozer, where the lease would otherwise end while its holder relies on it.
import { setTimeout as delay } from 'node:timers/promises';
import { formatCount } from '../../base/index.ts';
import { isTransient, retry } from './errors.ts';
import type { EtcdClient } from './etcd-client.ts';
import { forEachConcurrently } from './import/for-each.ts';
import type { Sides } from './sides.ts';
import { callsInFlightMax } from './source.ts';

/** A longer lease leaves the operator enough time to stop etcd. */
const ttlSecondsMax = 60;
const roundMs = 200;
const renewMsMax = 5000;

type BridgedLease = {
  readonly id: bigint;
  readonly ttlMs: number;
  /** The lease is certain to last until then in doozer. */
  endMs: number;
  nextCheckMs: number;
};

/** Resolves once etcd has renewed no lease for half of the longest TTL, within which a client renews. */
export async function bridgeLeases(
  sides: Sides,
  ttlById: ReadonlyMap<bigint, number>,
  signal: AbortSignal,
): Promise<void> {
  const leases = new Set<BridgedLease>();
  let quietMs = 0;
  for (const [id, ttl] of ttlById) {
    if (ttl > ttlSecondsMax) continue;
    leases.add({ id, ttlMs: 1000 * ttl, endMs: 0, nextCheckMs: 0 });
    quietMs = Math.max(quietMs, 500 * ttl + 1000);
  }
  if (leases.size === 0) return;
  sides.notify(
    `renewing ${formatCount(leases.size, 'lease')} for as long as clients still renew them in etcd`,
  );
  const mirror = await sides.connectToMirror();
  let lastRenewalMs = performance.now();
  const check = async (lease: BridgedLease, isLast: boolean): Promise<void> => {
    if (!isLast && performance.now() < lease.nextCheckMs) return;
    lease.nextCheckMs = performance.now() + lease.ttlMs / 4;
    const promisedMs = await readPromise(sides.etcd, lease);
    if (promisedMs !== null && promisedMs <= lease.endMs) return;
    const sentMs = performance.now();
    if (promisedMs !== null) lastRenewalMs = sentMs;
    const { ttl } = await retry(renewMsMax, () => mirror.call('leaseKeepAlive', { id: lease.id }));
    if (ttl <= 0) leases.delete(lease);
    lease.endMs = sentMs + 1000 * ttl;
  };
  while (leases.size > 0 && !signal.aborted) {
    const isLast = performance.now() - lastRenewalMs > quietMs;
    await forEachConcurrently([...leases].values(), callsInFlightMax, (it) => check(it, isLast));
    if (isLast && performance.now() - lastRenewalMs > quietMs) return;
    await delay(roundMs);
  }
}

/** Returns the latest time at which the lease may end in etcd, or `null` if etcd does not say so in time. */
async function readPromise(etcd: EtcdClient, { id, ttlMs }: BridgedLease): Promise<number | null> {
  const answer = etcd.call('leaseTimeToLive', { id }).then(
    // etcd rounds the remaining time down.
    ({ ttl }) => performance.now() + 1000 * (ttl + 1),
    (error: unknown) => (isTransient(error) ? null : 0),
  );
  return await Promise.race([answer, delay(ttlMs / 4, null, { ref: false })]);
}
