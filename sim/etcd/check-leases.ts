import { Violation } from '../witness.ts';
import type { EtcdCounts } from './counts.ts';
import { formatRecord } from './format.ts';
import type { LeaseRecord } from './records.ts';
import type { EtcdStoreState, EtcdTimeline } from './timeline.ts';

/** The rate of the fastest node clock, and how far a clock may be ahead. */
export type ClockBounds = { readonly fastestRate: number; readonly aheadMs: number };

/** Nodes round remaining times to whole ms. */
const roundedMs = 2;

/**
 * Checks the rule `etcdLease`:
 *
 * - A lease does not expire before the TTL in any response has passed, counted from the request.
 * - A request that is sent after a lease has ended never finds it alive.
 * - A lease is reported as gone only once it has ended, or once every TTL has passed. The leader
 *   reports that as soon as it proposes the expiry, which may then be lost.
 * - The keys of a lease are deleted with it.
 */
export function checkLeases(
  timeline: EtcdTimeline,
  records: readonly LeaseRecord[],
  { fastestRate, aheadMs }: ClockBounds,
  counts: EtcdCounts,
): void {
  const ends = findEnds(timeline, counts);
  const promisedUntilMs = ({ beganMs, ttl }: LeaseRecord): number =>
    beganMs + ((ttl ?? 0) * 1000) / fastestRate - aheadMs - roundedMs;
  for (const record of records) {
    const { id, kind, ttl, beganMs, endedMs } = record;
    const end = ends.get(id);
    const fail = (reason: string): never => {
      throw new Violation('etcdLease', `${formatRecord(record)}: ${reason}`);
    };
    if (ttl === null) {
      counts.leasesReportedGone++;
      if (end !== undefined && end.appliedAtMs <= endedMs) continue;
      const promise = records.find(
        (it) => it.id === id && it.endedMs <= beganMs && endedMs < promisedUntilMs(it),
      );
      if (promise !== undefined) fail(`the lease is alive, as ${formatRecord(promise)} promised`);
      continue;
    }
    if (kind === 'keepAlive') counts.renewals++;
    if (end === undefined) continue;
    if (end.appliedAtMs < beganMs) fail(`the lease had ended at ${end.appliedAtMs.toFixed(1)}`);
    if (end.cause === 'expiry' && end.appliedAtMs < promisedUntilMs(record)) {
      fail(`the lease expired too early, at ${end.appliedAtMs.toFixed(1)}`);
    }
  }
}

/** Returns the moment at which each lease ended. */
function findEnds({ states }: EtcdTimeline, counts: EtcdCounts): Map<bigint, EtcdStoreState> {
  const ends = new Map<bigint, EtcdStoreState>();
  for (const [i, moment] of states.entries()) {
    for (const id of states[i - 1]?.leases ?? []) {
      if (moment.leases.has(id)) continue;
      ends.set(id, moment);
      if (moment.cause === 'expiry') counts.leasesExpired++;
      const left = [...moment.keys.values()].find(({ lease }) => lease === id);
      if (left !== undefined) throw new Violation('etcdLease', `${left.key} outlives lease ${id}`);
    }
  }
  return ends;
}
