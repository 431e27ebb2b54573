// Queue entries on a lease that the caller supplied. Such a lease must not be revoked, so an entry
// whose creation has an unknown outcome must be found and deleted, or it would block the queue for
// as long as the lease lives.
import { ClusterError } from '../../base/index.ts';
import { type Decision, del, type Transaction, when } from '../data/transaction.ts';
import type { Lease } from '../leases/lease.ts';
import type { Cleanups } from '../transport/cleanups.ts';
import type { CallOptions, Created } from '../types.ts';
import { childPath, isEntry, type QueueReader } from './queue-search.ts';

/** The client methods that create and delete entries. */
export type EntryClient = QueueReader & {
  readonly cleanups: Cleanups;
  /** The highest revision that the client has seen. */
  floor(): number;
  create(
    prefix: string,
    body: Uint8Array | string,
    options?: CallOptions & { readonly lease?: Lease },
  ): Promise<Created>;
  transact(transaction: Transaction, options?: CallOptions): Promise<Decision>;
};

type LeaseEntries = {
  /** The paths that belong to a holder or a waiter. */
  readonly inUse: Set<string>;
  readonly creating: Set<Promise<unknown>>;
};

/** Keyed by lease rather than by client, because several clients in a process can share a lease. */
const entriesByLease = new WeakMap<Lease, LeaseEntries>();

/** Creates an entry in a queue. It counts as in use until `forgetEntry`. */
export async function createEntry(
  client: EntryClient,
  directory: string,
  body: Uint8Array | string,
  lease: Lease,
): Promise<Created> {
  const prefix = childPath(directory, '');
  // JavaScript callers can pass a plain lease id. Other processes may have entries on that lease
  // too, so orphaned entries cannot be identified.
  if (typeof lease !== 'object') return client.create(prefix, body, { lease });
  const entries = entriesByLease.get(lease) ?? { inUse: new Set(), creating: new Set() };
  entriesByLease.set(lease, entries);
  const floor = client.floor();
  const creating = client.create(prefix, body, { lease }).then((file) => {
    entries.inUse.add(file.path);
    return file;
  });
  entries.creating.add(creating);
  try {
    return await creating;
  } catch (error) {
    if (error instanceof ClusterError && error.effect === 'unknown') {
      const sweep = () => deleteOrphans(client, directory, { lease, entries, floor });
      // Use a unique cleanup key, because a cleanup that is already running may have missed this
      // entry.
      client.cleanups.run(Symbol(directory), sweep).catch(() => undefined);
    }
    throw error;
  } finally {
    entries.creating.delete(creating);
  }
}

export function forgetEntry(lease: Lease, path: string): void {
  entriesByLease.get(lease)?.inUse.delete(path);
}

/** Deletes the entries on `lease` that were created after revision `floor` and that no caller knows. */
async function deleteOrphans(
  client: EntryClient,
  directory: string,
  { lease, entries, floor }: { lease: Lease; entries: LeaseEntries; floor: number },
): Promise<void> {
  // S3: once a later write of the session was applied, a delayed copy of the create is rejected.
  await client.transact({ compares: [when.exists(childPath(directory, '0'))] });
  const paths: string[] = [];
  for await (const file of client.walk(childPath(directory, '*'), {})) {
    if (isEntry(file) && file.lease === lease.id && file.created > floor) paths.push(file.path);
  }
  // The walk may have seen an entry whose response has not arrived yet.
  await Promise.allSettled(entries.creating);
  for (const path of paths) {
    if (entries.inUse.has(path)) continue;
    await client.transact({ compares: [when.lease(path, '=', lease.id)], ifTrue: [del(path)] });
  }
}
