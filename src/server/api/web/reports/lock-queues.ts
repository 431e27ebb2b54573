// Finds the locks in the tree. Every holder and waiter has a lease, so only leased files are examined.
import {
  baseName,
  etcdPathToKey,
  isInEtcd,
  type Path,
  sequencePath,
} from '../../../../core/paths/index.ts';
import { type File, type Lease, leaseKey, type Scan } from '../../../../core/tree/index.ts';
import type { ReportContext } from './context.ts';
import { scanLeases } from './leases.ts';
import type { LockEntry, LockKind, LockRow } from './types.ts';

type Placement = Pick<LockEntry, 'mode' | 'token'> & {
  readonly lock: string;
  readonly kind: LockKind;
};

export type QueueEntry = Placement & {
  readonly path: Path;
  readonly file: File;
  readonly lease: Lease;
};

/** A client rewrites its entry when it acquires a permit of a semaphore. Waiters never do. */
const hasPermit = ({ kind, file }: QueueEntry): boolean =>
  kind === 'lock' && file.changed > file.created;

/** The entries of one lock, in no particular order. */
export class LockQueue {
  readonly entries: QueueEntry[] = [];
  lowestTokenEntry: QueueEntry;
  #firstWriterToken = Number.POSITIVE_INFINITY;

  constructor(first: QueueEntry) {
    this.lowestTokenEntry = first;
  }

  add(entry: QueueEntry): void {
    this.entries.push(entry);
    if (entry.token < this.lowestTokenEntry.token) this.lowestTokenEntry = entry;
    if (entry.mode !== 'read')
      this.#firstWriterToken = Math.min(this.#firstWriterToken, entry.token);
  }

  /** The first entry holds the lock, and so do permits and every reader ahead of all writers. */
  getStatus(entry: QueueEntry): LockEntry['status'] {
    return entry === this.lowestTokenEntry ||
      entry.token < this.#firstWriterToken ||
      hasPermit(entry)
      ? 'holding'
      : 'waiting';
  }
}

/** Locks by id. A plain lock and a read-write lock on one path are independent. */
type Locks = Map<string, LockQueue>;

export function* scanLocks(context: ReportContext): Scan<Locks> {
  const locks: Locks = new Map();
  yield* scanLeases(context, function* (lease) {
    for (const [path] of lease.files.entries()) {
      addFile(context, locks, path);
      yield 2;
    }
  });
  return locks;
}

export function* scanLocksBelow(context: ReportContext, directory: Path): Scan<Locks> {
  const locks: Locks = new Map();
  const within = `${directory}/`;
  for (const path of context.view.files.scan(directory, true, within)) {
    if (path !== null && !path.startsWith(within)) break;
    if (path !== null) addFile(context, locks, path);
    yield 2;
  }
  return locks;
}

function addFile(context: ReportContext, locks: Locks, path: Path): void {
  const file = context.view.files.get(path);
  const lease = file && context.state.leases.get(leaseKey(file.lease));
  if (file === undefined || lease === undefined) return;
  const placement = locateEntry(context, path, file);
  if (placement === null) return;
  const entry = { ...placement, path, file, lease };
  const id = toLockId(entry);
  const queue = locks.get(id) ?? new LockQueue(entry);
  locks.set(id, queue);
  queue.add(entry);
}

const toLockId = ({ lock, mode }: Placement): string => (mode === null ? lock : `${lock}/*`);

/** Returns the lock that a leased file belongs to, or `null` if it is an ordinary file. */
function locateEntry({ state }: ReportContext, path: Path, file: File): Placement | null {
  const directory = path.slice(0, path.lastIndexOf('/'));
  if (isInEtcd(path)) {
    // etcd's locks and elections name each key after its lease.
    const kv = state.etcd?.keys.get(etcdPathToKey(path) ?? '');
    if (kv === undefined || baseName(path) !== `${kv.etcdLease.toString(16)}=`) return null;
    return { lock: directory, kind: 'etcd', mode: null, token: kv.createRevision };
  }
  if (path !== sequencePath(`${directory}/`, file.created)) {
    const isLock = path.startsWith('/lock/');
    return isLock ? { lock: path, kind: 'http', mode: null, token: file.changed } : null;
  }
  const token = file.created;
  const [, parent, mode] = /^(.+)\/(read|write)$/.exec(directory) ?? [];
  // `doozer lock read` is a plain lock.
  if (parent !== undefined && parent !== '/lock' && parent !== '/election') {
    return { lock: parent, kind: 'read-write', mode: mode === 'read' ? 'read' : 'write', token };
  }
  return { lock: directory || '/', kind: toPlainKind(directory), mode: null, token };
}

function toPlainKind(directory: string): LockKind {
  if (/^\/run\/[^/]+\/lock$/.test(directory)) return 'program';
  return directory.startsWith('/election/') ? 'election' : 'lock';
}

export const formatAuthor = ({ by }: File): string =>
  [by?.name, by?.address].filter(Boolean).join(' at ');

export function toLockEntry(
  { previewValue, scope }: ReportContext,
  queue: LockQueue,
  entry: QueueEntry,
): LockEntry {
  const { path, file, kind, lease, mode, token } = entry;
  return {
    path,
    status: queue.getStatus(entry),
    mode,
    token,
    // A lock that is a single file can change hands by being overwritten.
    guard:
      kind === 'http'
        ? { compare: 'changed', revision: file.changed }
        : { compare: 'created', revision: file.created },
    value: previewValue(file),
    by: formatAuthor(file),
    sinceMs: file.by === null ? null : file.wallSeconds * 1000,
    lease: scope?.maySeeLease(lease) === false ? null : lease.id,
  };
}

export function* toLockRow(context: ReportContext, queue: LockQueue): Scan<LockRow> {
  const { entries, lowestTokenEntry: first } = queue;
  let holders = 0;
  for (const entry of entries) {
    if (queue.getStatus(entry) === 'holding') holders += 1;
    yield 1;
  }
  const holder = toLockEntry(context, queue, first);
  const waiters = entries.length - holders;
  const kind = first.kind === 'lock' && holders > 1 ? 'semaphore' : first.kind;
  return { id: toLockId(first), path: first.lock, kind, holder, holders, waiters };
}
