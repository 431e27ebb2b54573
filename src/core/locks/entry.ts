import { isExpiry } from '../../base/index.ts';
import { isInEtcd, type Path, path as toPath } from '../paths/index.ts';
import { processesDirectoryName } from './processes.ts';
import { shareDirectoryName } from './share.ts';

export const locksDirectory: Path = toPath('/lock');

export type LockKind = 'lock' | 'election' | 'program' | 'read-write' | 'http' | 'etcd' | 'share';

export type EntryFile = {
  readonly path: string;
  /** Below /etcd, any number that orders the keys by their creation. */
  readonly created: number;
  readonly changed: number;
  readonly isLeased: boolean;
  /** The hexadecimal id of the file's etcd lease, `null` if it has none, or `undefined` if unknown. */
  readonly etcdLeaseId: string | null | undefined;
};

export type EntryPlacement = {
  readonly lock: string;
  readonly kind: LockKind;
  readonly mode: 'read' | 'write' | null;
  /** The position in the queue. */
  readonly token: number;
  /** False for a file that only blocks the queue, such as a copy or one that has lost its lease. */
  readonly hasOwner: boolean;
  readonly hasPermit: boolean;
  /** In a shared job, the name of the entry's queue, such as `workers` or a shard's id. */
  readonly part?: string;
};

/** The ids that a cluster generates are longer than most names that happen to be hexadecimal. */
const generatedLeaseName = /^[0-9a-f]{12,16}=$/;
const queueEntryName = /^[0-9]{16}$/;
const shareQueue = new RegExp(`^(.*)/\\${shareDirectoryName}/([^/]+)$`);

/** Returns the `isLeased` of a file. A TTL can hold a single-file lock, but no client queues with one. */
export const isLeasedForLocks = (path: string, lease: number): boolean =>
  lease !== 0 && !(isExpiry(lease) && queueEntryName.test(path.slice(path.lastIndexOf('/') + 1)));

/** Returns the file's place in a lock, or `null` if it is an ordinary file. */
export function locateEntry(file: EntryFile): EntryPlacement | null {
  const { path, created, changed, isLeased, etcdLeaseId } = file;
  const slash = path.lastIndexOf('/');
  const [directory, name] = [path.slice(0, slash), path.slice(slash + 1)];
  const plain = { mode: null, hasOwner: true, hasPermit: false };
  if (isInEtcd(path)) {
    // etcd's locks and elections name each key after its lease.
    const isEntry =
      etcdLeaseId === undefined
        ? generatedLeaseName.test(name)
        : etcdLeaseId !== null && name === `${etcdLeaseId}=`;
    return isLeased && isEntry ? { ...plain, lock: directory, kind: 'etcd', token: created } : null;
  }
  // Clients wait for every file with such a name, whether or not it has a lease.
  if (!queueEntryName.test(name)) {
    const isLock =
      isLeased &&
      path.startsWith(`${locksDirectory}/`) &&
      !directory.endsWith(`/${processesDirectoryName}`);
    return isLock ? { ...plain, lock: path, kind: 'http', token: changed } : null;
  }
  const token = Number(name);
  const hasOwner = isLeased && token === created;
  const [, job, part] = shareQueue.exec(directory) ?? [];
  if (part !== undefined)
    return { ...plain, part, lock: job || '/', kind: 'share', token, hasOwner };
  const [, parent, side] = /^(.+)\/(read|write)$/.exec(directory) ?? [];
  // `doozer lock read` is a plain lock.
  if (parent !== undefined && parent !== locksDirectory && parent !== '/election') {
    const mode = side === 'read' ? 'read' : 'write';
    return { ...plain, lock: parent, kind: 'read-write', mode, token, hasOwner };
  }
  const kind = toPlainKind(directory);
  // A client rewrites its entry when it acquires a permit of a semaphore. Waiters never do.
  const hasPermit = kind === 'lock' && hasOwner && changed > created;
  return { lock: directory || '/', kind, mode: null, token, hasOwner, hasPermit };
}

function toPlainKind(directory: string): LockKind {
  if (/^\/run\/[^/]+\/lock$/.test(directory)) return 'program';
  return directory.startsWith('/election/') ? 'election' : 'lock';
}

/** Returns globs that match all entries that can block the same lock. */
export function listQueueGlobs({ kind, lock }: EntryPlacement): string[] {
  if (kind === 'http') return [];
  if (kind === 'etcd') return [`${lock}/**`];
  if (kind === 'share') return [`${lock === '/' ? '' : lock}/${shareDirectoryName}/*/0*`];
  if (kind === 'read-write') return [`${lock}/read/0*`, `${lock}/write/0*`];
  return [lock === '/' ? '/0*' : `${lock}/0*`];
}
