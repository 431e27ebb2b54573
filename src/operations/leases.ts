import { limits } from '../base/index.ts';
import type { Client } from '../client/index.ts';
import type { LeaseEntry } from '../protocol/native/index.ts';

export type LiveLease = LeaseEntry & { readonly leftMs: number };

/** Asks the leader for the remaining times, and drops the leases that have ended meanwhile. */
export async function addTimeLeft(
  client: Client,
  leases: readonly LeaseEntry[],
): Promise<LiveLease[]> {
  const leftMsById = await readTimesLeft(
    client,
    leases.map(({ id }) => id),
  );
  return leases
    .map((lease) => ({ ...lease, leftMs: leftMsById.get(lease.id) ?? 0 }))
    .filter(({ leftMs }) => leftMs > 0);
}

/** Only the leader knows when a lease expires. The result is 0 for one that has ended. */
export async function readTimesLeft(
  { admin }: Client,
  ids: readonly number[],
): Promise<Map<number, number>> {
  const leftMsById = new Map<number, number>();
  for (let from = 0; from < ids.length; from += limits.keepAliveLeasesMax) {
    const batch = ids.slice(from, from + limits.keepAliveLeasesMax);
    const times = await admin.leftOf(batch, false);
    for (const [i, id] of batch.entries()) leftMsById.set(id, times[i] ?? 0);
  }
  return leftMsById;
}

/** A field that is `null` matches every lease. */
export type LeaseFilter = {
  readonly owner: string | null;
  readonly address: string | null;
  readonly kind: string | null;
  readonly lengthMs: number | null;
  readonly files: 0 | null;
};

/** Returns the matching leases, oldest first. */
export async function findLeases(client: Client, filter: LeaseFilter): Promise<LeaseEntry[]> {
  const all = await client.admin.leases();
  const fields = Object.keys(filter) as (keyof LeaseFilter)[];
  return all.filter((lease) =>
    fields.every((name) => (filter[name] ?? lease[name]) === lease[name]),
  );
}
