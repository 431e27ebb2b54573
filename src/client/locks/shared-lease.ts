// Queue entries on a lease that the caller supplied. Such a lease must not be revoked, so an entry
// whose creation has an unknown outcome must be found and deleted, or it would block the queue for
// as long as the lease lives.
import { ClusterError } from '../../base/index.ts';
import type { CallOptions } from '../common/index.ts';
import type { Created, Lease } from '../data/index.ts';
import { type Decision, del, type Transaction, when } from '../data/index.ts';
import type { Cleanups } from '../transport/index.ts';
import { childPath, isQueueEntry, type QueueReader } from './queue-search.ts';

/** The client methods that create and delete entries. */
export type QueueEntryClient = QueueReader & {
  readonly cleanups: Cleanups;
  /** The highest revision that the client has seen. */
  highestSeenRevision(): number;
  createNumbered(
    prefix: string,
    body: Uint8Array | string,
    options?: CallOptions & { readonly lease?: Lease },
  ): Promise<Created>;
  transact(transaction: Transaction, options?: CallOptions): Promise<Decision>;
};

type LeaseEntries = {
  /** The paths that belong to a holder or a waiter. */
  readonly pathsInUse: Set<string>;
  readonly pendingCreates: Set<Promise<unknown>>;
};

/** Keyed by lease rather than by client, because several clients in a process can share a lease. */
const entriesByLease = new WeakMap<Lease, LeaseEntries>();

/** Creates an entry in a queue. It counts as in use until `forgetEntry`. */
export async function createEntry(
  client: QueueEntryClient,
  directory: string,
  body: Uint8Array | string,
  lease: Lease,
): Promise<Created> {
  const prefix = childPath(directory, '');
  // JavaScript callers can pass a plain lease id. Other processes may have entries on that lease
  // too, so orphaned entries cannot be identified.
  if (typeof lease !== 'object') return client.createNumbered(prefix, body, { lease });
  const entries = entriesByLease.getOrInsertComputed(lease, () => ({
    pathsInUse: new Set(),
    pendingCreates: new Set(),
  }));
  const afterRevision = client.highestSeenRevision();
  const creating = client.createNumbered(prefix, body, { lease }).then((file) => {
    entries.pathsInUse.add(file.path);
    return file;
  });
  entries.pendingCreates.add(creating);
  try {
    return await creating;
  } catch (error) {
    if (error instanceof ClusterError && error.effect === 'unknown') {
      const sweep = () => deleteOrphans(client, directory, { lease, entries, afterRevision });
      // Use a unique cleanup key, because a cleanup that is already running may have missed this
      // entry.
      client.cleanups.runWithBackgroundRetries(Symbol(directory), sweep).catch(() => undefined);
    }
    throw error;
  } finally {
    entries.pendingCreates.delete(creating);
  }
}

export function forgetEntry(lease: Lease, path: string): void {
  entriesByLease.get(lease)?.pathsInUse.delete(path);
}

/**
 * Deletes the entries on `lease` that were created after revision `afterRevision` and that no
 * caller knows.
 */
async function deleteOrphans(
  client: QueueEntryClient,
  directory: string,
  { lease, entries, afterRevision }: { lease: Lease; entries: LeaseEntries; afterRevision: number },
): Promise<void> {
  // S3: once a later write of the session was applied, a delayed copy of the create is rejected.
  await client.transact({ compares: [when.exists(childPath(directory, '0'))] });
  const paths: string[] = [];
  for await (const file of client.walk(childPath(directory, '*'), {})) {
    if (isQueueEntry(file) && file.lease === lease.id && file.created > afterRevision)
      paths.push(file.path);
  }
  // The walk may have seen an entry whose response has not arrived yet.
  await Promise.allSettled(entries.pendingCreates);
  for (const path of paths) {
    if (entries.pathsInUse.has(path)) continue;
    await client.transact({ compares: [when.lease(path, '=', lease.id)], ifTrue: [del(path)] });
  }
}
