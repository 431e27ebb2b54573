// Reads that show what fills a cluster's limits. Each page describes the latest state, so none fails as compacted.
import { ClusterError, limits } from '../../../../base/index.ts';
import { rootPath } from '../../../../core/paths/index.ts';
import {
  leaseKey,
  leasePoolFor,
  type Scan,
  scanUsage,
  type View,
  type VisibleLease,
} from '../../../../core/tree/index.ts';
import type { LeaseEntry, NativeReply, NativeRequest } from '../../../../protocol/native/index.ts';
import type { ServerLimits } from '../common/client-connection.ts';
import { checkPath } from '../common/validation.ts';

type OfKind<Kind extends NativeRequest['kind']> = Extract<NativeRequest, { readonly kind: Kind }>;

type InventoryContext = {
  readonly getLatestView: () => View;
  readonly serverLimits: ServerLimits;
  readonly isPastDeadline: () => boolean;
};

export function* scanUsagePage(
  { tag, depth, ...request }: OfKind<'usage'>,
  { serverLimits, isPastDeadline, getLatestView }: InventoryContext,
): Scan<NativeReply | ClusterError> {
  const path = checkPath(request.path, serverLimits, 'measure');
  if (path instanceof ClusterError) return path;
  const after = request.after === null ? null : checkPath(request.after, serverLimits, 'measure');
  if (after instanceof ClusterError) return after;
  const entriesMax = serverLimits.pageEntriesMax;
  const page = yield* scanUsage(getLatestView(), {
    path,
    depth,
    after,
    entriesMax,
    shouldEndPage: isPastDeadline,
  });
  return { kind: 'usage', tag, ...page };
}

export function* scanLeasePage(
  { tag, after }: OfKind<'leaseList'>,
  { serverLimits, isPastDeadline, getLatestView }: InventoryContext,
): Scan<NativeReply> {
  const view = getLatestView();
  const leases: LeaseEntry[] = [];
  let bytes = 0;
  for (const key of view.leases.scan(after === null ? rootPath : leaseKey(after), true)) {
    const lease = key === null ? undefined : view.leases.get(key);
    // For a restricted client, `get` examines every file of the lease.
    yield 4 + (lease?.files.size ?? 0);
    if (lease === undefined) continue;
    const entry = toLeaseEntry(view, lease);
    bytes += entry.firstPath?.length ?? 0;
    if (
      leases.push(entry) >= serverLimits.pageEntriesMax ||
      bytes >= limits.batchBytesMax ||
      isPastDeadline()
    ) {
      return { kind: 'leaseList', tag, leases, next: lease.id };
    }
  }
  return { kind: 'leaseList', tag, leases, next: null };
}

function toLeaseEntry(view: View, lease: VisibleLease): LeaseEntry {
  const { id, owner, address, lengthMs, files } = lease;
  const [[firstPath = null] = []] = files.entries();
  const { kind, etcdId } = classifyLease(view, lease);
  return { id, kind, owner, address, lengthMs, files: files.size, firstPath, etcdId };
}

/** Returns what a lease was granted for. A session is a lease that counts towards the limit on sessions. */
export function classifyLease(
  { etcd }: Pick<View, 'etcd'>,
  { id, session }: Pick<VisibleLease, 'id' | 'session'>,
): Pick<LeaseEntry, 'kind' | 'etcdId'> {
  const etcdId = etcd?.leasesByTreeId.get(String(id))?.id.toString(16) ?? null;
  const isSession = leasePoolFor(session?.window ?? 0) === 'sessions';
  return { kind: etcdId !== null ? 'etcd' : isSession ? 'session' : 'lease', etcdId };
}
