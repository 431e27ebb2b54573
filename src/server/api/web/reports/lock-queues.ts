// Finds the locks in the tree, through the leases of their holders and waiters.
import { decodeUtf8, isExpiry, must, noLease } from '../../../../base/index.ts';
import {
  addToQueue,
  blockEnclosingLocks,
  type EntryPlacement,
  formatShards,
  isLeasedForLocks,
  type LockQueue,
  listQueueGlobs,
  locateEntry,
  locksDirectory,
  summariseShare,
} from '../../../../core/locks/index.ts';
import { compileGlob, etcdPathToKey, isInEtcd, type Path } from '../../../../core/paths/index.ts';
import {
  type File,
  isLoaded,
  leaseKey,
  listMatches,
  type Scan,
  scanEach,
} from '../../../../core/tree/index.ts';
import { formatClient } from '../../../../protocol/native/index.ts';
import { type ReportContext, truncateText } from './context.ts';
import { scanLeases } from './leases.ts';
import type { LockEntry, LockRow } from './types.ts';

export type StoredEntry = EntryPlacement & { readonly path: Path; readonly file: File };
export type StoredQueue = LockQueue<StoredEntry>;
type Locks = Map<string, StoredQueue>;

export function* scanLocks(context: ReportContext): Scan<Locks> {
  const locks: Locks = new Map();
  yield* scanLeases(context, function* (lease) {
    for (const [path] of lease.files.entries()) {
      addFile(context, locks, path, context.view.files.get(path));
      yield 2;
    }
  });
  // A file without a lease blocks its queue too.
  const addUnleased = (glob: string) =>
    scanFiles(context, glob, (path, file) => {
      if (file.lease === noLease || isExpiry(file.lease)) addFile(context, locks, path, file);
    });
  for (const [id, { first, isInUse }] of locks) {
    // Each ancestor of an etcd lock is looked up.
    yield 1 + (first.lock.length >>> 6);
    blockEnclosingLocks(locks, first);
    if (!isInUse) locks.delete(id);
    else if (first.kind !== 'etcd' && !first.path.startsWith(`${locksDirectory}/`))
      for (const glob of listQueueGlobs(first)) yield* addUnleased(glob);
  }
  yield* addUnleased(`${locksDirectory}/**`);
  return locks;
}

/** Returns the locks of `doozer run --one`. */
export function* scanProgramLocks(context: ReportContext): Scan<Locks> {
  const locks: Locks = new Map();
  yield* scanFiles(context, '/run/*/lock/*', (path, file) => addFile(context, locks, path, file));
  return locks;
}

function* scanFiles(
  { view }: ReportContext,
  glob: string,
  visit: (path: Path, file: File) => void,
): Scan<void> {
  const matches = listMatches(view, must(compileGlob(glob), 'the glob is valid'));
  yield* scanEach(matches, null, ({ path, file }) => {
    visit(path, file);
    return true;
  });
}

function addFile({ state }: ReportContext, locks: Locks, path: Path, file: File | undefined): void {
  if (file === undefined) return;
  const kv = isInEtcd(path) ? state.etcd?.keys.get(etcdPathToKey(path) ?? '') : undefined;
  const placement = locateEntry({
    path,
    created: kv?.createRevision ?? file.created,
    changed: file.changed,
    isLeased: isLeasedForLocks(path, file.lease),
    etcdLeaseId: kv?.etcdLease.toString(16) ?? null,
  });
  if (placement !== null) addToQueue(locks, { ...placement, path, file });
}

export function toLockEntry(
  { previewValue, scope, state }: ReportContext,
  queue: StoredQueue,
  entry: StoredEntry,
): LockEntry {
  const { path, file, kind, mode, token } = entry;
  const lease = state.leases.get(leaseKey(file.lease));
  return {
    path,
    status: queue.isHeldBy(entry) ? 'holding' : 'waiting',
    mode,
    token,
    // A lock that is a single file can change hands by being overwritten.
    guard:
      kind === 'http'
        ? { compare: 'changed', revision: file.changed }
        : { compare: 'created', revision: file.created },
    value: previewValue(path, file),
    by: file.by ? formatClient(file.by) : '',
    sinceMs: file.by === null ? null : file.wallSeconds * 1000,
    lease: lease === undefined || scope?.maySeeLease(lease) === false ? null : lease.id,
  };
}

export function* describeShare(
  context: ReportContext,
  queue: StoredQueue,
): Scan<{ count: number; unowned: string; workers: LockEntry[] }> {
  yield queue.entries.length;
  // A preview could be masked or shortened. Only large values are evicted.
  const { count, unowned, workers } = summariseShare(queue.entries, ({ file }) =>
    isLoaded(file) ? decodeUtf8(file.body) : '',
  );
  return {
    count,
    unowned: formatShards(unowned),
    workers: workers.map(({ entry, name, shards }) => ({
      ...toLockEntry(context, queue, entry),
      status: shards.length > 0 ? 'holding' : 'waiting',
      value: truncateText(name),
      shards: formatShards(shards),
    })),
  };
}

export function* toLockRow(context: ReportContext, queue: StoredQueue): Scan<LockRow> {
  const { entries, first } = queue;
  if (first.kind === 'share') {
    const { count, unowned, workers } = yield* describeShare(context, queue);
    const holder = workers[0] ?? toLockEntry(context, queue, first);
    const row = { id: queue.id, path: first.lock, kind: first.kind, holder, waiters: 0 };
    return { ...row, holders: workers.length, share: { count, unowned } };
  }
  let holders = 0;
  for (const entry of entries) {
    if (queue.isHeldBy(entry)) holders += 1;
    yield 1;
  }
  const holder = toLockEntry(context, queue, first);
  const waiters = entries.length - holders;
  const kind = first.kind === 'lock' && holders > 1 ? 'semaphore' : first.kind;
  return { id: queue.id, path: first.lock, kind, holder, holders, waiters };
}
