import {
  appended,
  type ClusterTime,
  compareText,
  type LeaseId,
  must,
  nextRevision,
  noLease,
  type Revision,
} from '../../base/index.ts';
import { etcdKeyToPath, etcdPathToKey, isInEtcd, type Path, rootPath } from '../paths/index.ts';
import { noAuthorship } from './authors.ts';
import { scanSort } from './etcd/sort.ts';
import {
  compactToLimit,
  type EtcdState,
  etcdLeaseId,
  withFileEvent,
  withoutLease,
} from './etcd/state.ts';
import { isSingleFileLease, type Lease, leaseDigest, leaseKey, mayUseLease } from './lease.ts';
import type { LeaseCounts } from './lease-counts.ts';
import type { SavedReply } from './saved-replies.ts';
import { DigestSum, mixFileFields } from './snapshot/digest.ts';
import type { TreeState } from './state.ts';
import { runAllSteps, type Steps, toSteps } from './steps.ts';
import type { Directories } from './storage/directories.ts';
import { fileLargePartBytes } from './storage/large-values.ts';
import type { PathMap } from './storage/path-map.ts';
import { bodyLength, StoredEvent, WrittenFile } from './storage/stored.ts';
import type { Authorship, Digest, Event, File } from './types.ts';
import { fileUsage, leaseUsage, overheadBytes } from './usage.ts';

/**
 * The mutable files and leases of a tree while one change is applied. Each file operation takes the
 * next revision and emits exactly one event, which keeps revisions and events aligned (T1). All changes
 * under /etcd share one etcd revision.
 */
export class Draft {
  fileBytes: number;
  largeValueBytes: number;
  leaseBytes: number;
  leaseCounts: LeaseCounts;
  etcd: EtcdState | null;
  mayUseAnyLease = false;
  readonly #etcdBefore: EtcdState | null;
  #retainedEtcdRevision: number | undefined;
  #events: Event[] | null = null;
  #files: PathMap<File>;
  #directories: Directories;
  #revision: Revision;
  /** `null` until a file is written. */
  #filesDigestSum: DigestSum | null = null;
  readonly #filesDigestBefore: Digest;
  #leases: PathMap<Lease>;
  /** `null` until a lease or a saved reply changes. */
  #leasesDigestSum: DigestSum | null = null;
  readonly #leasesDigestBefore: Digest;
  /**
   * Leases that were granted for just one file and no longer have it, or `null` if there are none.
   */
  #emptiedSingleFileLeaseIds: LeaseId[] | null = null;
  /** The lease that `endLease` last ended. Its files are not detached one by one, which saves a third of the time. */
  #endingLeaseId: LeaseId = noLease;
  readonly #authorship: Authorship;

  /** @param authorship  recorded on every file and event that this draft writes. */
  constructor(state: TreeState, authorship: Authorship = noAuthorship) {
    const { files, directories, revision, filesDigest, leases, leasesDigest } = state;
    this.fileBytes = state.fileBytes;
    this.largeValueBytes = state.largeValueBytes;
    this.leaseBytes = state.leaseBytes;
    this.leaseCounts = state.leaseCounts;
    this.etcd = state.etcd;
    this.#etcdBefore = state.etcd;
    this.#authorship = authorship;
    this.#files = files;
    this.#directories = directories;
    this.#revision = revision;
    this.#filesDigestBefore = filesDigest;
    this.#leases = leases;
    this.#leasesDigestBefore = leasesDigest;
  }

  get files(): PathMap<File> {
    return this.#files;
  }

  get directories(): Directories {
    return this.#directories;
  }

  get events(): readonly Event[] {
    return this.#events ?? [];
  }

  get revision(): Revision {
    return this.#revision;
  }

  get filesDigest(): Digest {
    return this.#filesDigestSum ?? this.#filesDigestBefore;
  }

  get leases(): PathMap<Lease> {
    return this.#leases;
  }

  get leasesDigest(): Digest {
    return this.#leasesDigestSum ?? this.#leasesDigestBefore;
  }

  lease(id: LeaseId): Lease | undefined {
    return this.#leases.get(leaseKey(id));
  }

  /** Returns the lease if it exists and the command's author may use it. */
  usableLease(id: LeaseId): Lease | undefined {
    const lease = this.lease(id);
    if (this.mayUseAnyLease) return lease;
    return lease !== undefined && mayUseLease(lease, this.#authorship.by) ? lease : undefined;
  }

  /**
   * Writes a file. The caller must have checked that no ancestor is a file, that `at` is not a
   * directory, and that the lease exists.
   *
   * @param old  the current file at `at`, if the caller has already looked it up.
   */
  set(
    at: Path,
    body: Uint8Array,
    lease: LeaseId = noLease,
    old: File | undefined = this.#files.get(at),
  ): void {
    this.#updateEtcdIndex(at, this.setWithoutEtcdIndex(at, body, lease, old));
  }

  /** Like `set`, but the caller must update the etcd index. */
  setWithoutEtcdIndex(at: Path, body: Uint8Array, lease: LeaseId, old: File | undefined): File {
    const path = old instanceof WrittenFile ? old.path : at;
    const changed = nextRevision(this.#revision);
    const created = old?.created ?? changed;
    const authorship = this.#authorship;
    const digest = mixFileFields(path, body, created, changed, lease, authorship);
    const file = new WrittenFile(path, body, created, changed, lease, authorship, digest);
    this.#emitEvent('set', path, file, old ?? null);
    this.#files = this.#files.with(path, file);
    this.#adjustByteTotals(path, file, 1);
    if (old !== undefined) this.#adjustByteTotals(path, old, -1);
    this.#filesDigestSum ??= new DigestSum(this.#filesDigestBefore);
    if (old !== undefined) this.#filesDigestSum.subtractFile(path, old);
    else this.#directories = this.#directories.withFile(path);
    this.#filesDigestSum.addDigest(file);
    const leaseBefore = old?.lease ?? noLease;
    if (leaseBefore === lease) return file;
    if (leaseBefore !== noLease) this.#detachFromLease(path, leaseBefore);
    if (lease !== noLease) this.#attachToLease(path, lease);
    return file;
  }

  /**
   * Deletes a file and any directories that become empty. A missing file only produces an event.
   */
  delete(path: Path): void {
    if (this.#deleteWithoutEtcdIndex(path)) this.#updateEtcdIndex(path, null);
  }

  deleteEtcdKey(key: string): void {
    this.#deleteWithoutEtcdIndex(etcdKeyToPath(key));
    this.updateEtcdKey(key, null);
  }

  /** Like `delete`, but the caller must update the etcd index. Returns true if the file existed. */
  #deleteWithoutEtcdIndex(at: Path): boolean {
    const old = this.#files.get(at);
    const path = old instanceof WrittenFile ? old.path : at;
    this.#emitEvent('delete', path, null, old ?? null);
    if (old === undefined) return false;
    this.#files = this.#files.withoutAll([path]);
    this.#adjustByteTotals(path, old, -1);
    this.#filesDigestSum ??= new DigestSum(this.#filesDigestBefore);
    this.#filesDigestSum.subtractFile(path, old);
    this.#directories = this.#directories.withoutFile(path);
    if (old.lease !== noLease) this.#detachFromLease(path, old.lease);
    return true;
  }

  /**
   * Like `delete` for each path, but faster. `files` are the current files at these paths, as
   * returned by an iteration.
   */
  deleteAll(paths: readonly Path[], files: readonly File[]): void {
    if (paths.length === 0) return;
    this.#filesDigestSum ??= new DigestSum(this.#filesDigestBefore);
    for (const [i, path] of paths.entries()) {
      // A packed file must be copied, because its event would keep its whole block in memory.
      const found = files[i];
      const old = found instanceof WrittenFile ? found : (this.#files.get(path) as File);
      this.#emitEvent('delete', path, null, old);
      this.#adjustByteTotals(path, old, -1);
      this.#filesDigestSum.subtractFile(path, old);
      if (old.lease !== noLease) this.#detachFromLease(path, old.lease);
      this.#updateEtcdIndex(path, null);
    }
    this.#files = this.#files.withoutAll(paths);
    this.#directories = this.#directories.withoutFiles(paths);
  }

  /** Records in the etcd index that the file of `key` was written, or deleted if `file` is `null`. */
  updateEtcdKey(key: string, file: File | null): void {
    if (this.etcd === null || this.#etcdBefore === null) return;
    this.etcd = withFileEvent(this.etcd, key, file, this.#etcdBefore.revision + 1);
  }

  /** Prevents `getCompactedEtcd` from compacting beyond `revision`. */
  retainEtcdRevision(revision: number): void {
    this.#retainedEtcdRevision = Math.min(this.#retainedEtcdRevision ?? revision, revision);
  }

  /** Returns the etcd index, compacted if this draft took its history beyond the limit. */
  getCompactedEtcd(): EtcdState | null {
    const { etcd } = this;
    if (etcd === null || etcd === this.#etcdBefore) return etcd;
    return compactToLimit(etcd, this.#retainedEtcdRevision);
  }

  /** Adds a new lease, which must have no files and no saved replies. */
  grantLease(lease: Lease): void {
    this.#leases = this.#leases.with(leaseKey(lease.id), lease);
    this.leaseBytes += leaseUsage(lease);
    this.leaseCounts = this.leaseCounts.with(lease);
    this.#mutableLeasesDigest().addDigest(leaseDigest(lease));
  }

  setDeadline(old: Lease, deadline: ClusterTime): void {
    const { id, lengthMs, owner, address, files, session } = old;
    const lease = { id, lengthMs, deadline, owner, address, files, session };
    const sum = this.#mutableLeasesDigest();
    sum.subtractDigest(leaseDigest(old));
    sum.addDigest(leaseDigest(lease));
    this.#leases = this.#leases.with(leaseKey(id), lease);
  }

  /** Ends a lease and deletes its files, in walk order or, for an etcd lease, in key order. */
  *endLease(id: LeaseId): Steps<void> {
    const lease = this.#requireLease(id);
    this.#endingLeaseId = id;
    if (this.etcd === null || etcdLeaseId(this.etcd, id) === 0n) {
      for (const [path] of lease.files.entries()) this.delete(path);
    } else {
      this.etcd = withoutLease(this.etcd, id);
      yield* this.#deleteInKeyOrder(lease);
    }
    const sum = this.#mutableLeasesDigest();
    sum.subtractDigest(leaseDigest(lease));
    for (const { digest } of lease.session?.replies ?? []) sum.subtractDigest(digest);
    this.#leases = this.#leases.without(leaseKey(id));
    this.leaseBytes -= leaseUsage(lease);
    this.leaseCounts = this.leaseCounts.without(lease);
  }

  /**
   * Ends each lease that was granted for just one file, if that file was deleted or moved to
   * another lease.
   */
  endEmptySingleFileLeases(): void {
    if (this.#emptiedSingleFileLeaseIds === null) return;
    for (const id of this.#emptiedSingleFileLeaseIds)
      if (this.lease(id)?.files.size === 0) runAllSteps(this.endLease(id));
  }

  /**
   * Stores a session's updated replies and acknowledgement. @param evicted the replies that were
   * evicted.
   */
  updateSession(lease: Lease, evicted: readonly SavedReply[], added: SavedReply | null): void {
    const { id } = lease;
    const sum = this.#mutableLeasesDigest();
    const old = this.#requireLease(id);
    if (old.session?.ackedBelow !== lease.session?.ackedBelow) {
      sum.subtractDigest(leaseDigest(old));
      sum.addDigest(leaseDigest(lease));
    }
    for (const { digest } of evicted) sum.subtractDigest(digest);
    if (added !== null) sum.addDigest(added.digest);
    this.leaseBytes += leaseUsage(lease) - leaseUsage(old);
    this.#leases = this.#leases.with(leaseKey(id), lease);
  }

  nop(): void {
    this.#emitEvent('nop', rootPath, null, null);
  }

  #updateEtcdIndex(path: Path, file: File | null): void {
    if (this.etcd === null || !isInEtcd(path)) return;
    this.updateEtcdKey(must(etcdPathToKey(path), 'a file under /etcd must encode a key'), file);
  }

  /** Files outside /etcd come first. */
  *#deleteInKeyOrder({ files }: Lease): Steps<void> {
    const keys: string[] = [];
    for (const [path] of files.entries()) {
      const key = etcdPathToKey(path);
      if (key === null) this.#deleteWithoutEtcdIndex(path);
      else keys.push(key);
      yield;
    }
    for (const key of yield* toSteps(scanSort(keys, compareText))) {
      this.deleteEtcdKey(key);
      yield;
    }
  }

  #requireLease(id: LeaseId): Lease {
    return must(this.lease(id), 'T4: the lease of a file must exist');
  }

  #mutableLeasesDigest(): DigestSum {
    this.#leasesDigestSum ??= new DigestSum(this.#leasesDigestBefore);
    return this.#leasesDigestSum;
  }

  /** The lease's digest needs no update, because each file's digest already covers its lease id. */
  #attachToLease(path: Path, id: LeaseId): void {
    const lease = this.#requireLease(id);
    this.leaseBytes += overheadBytes.leasedFile;
    this.#leases = this.#leases.with(leaseKey(id), {
      ...lease,
      files: lease.files.with(path, true),
    });
  }

  #detachFromLease(path: Path, id: LeaseId): void {
    if (id === this.#endingLeaseId) return;
    const lease = this.#requireLease(id);
    const files = lease.files.without(path);
    this.leaseBytes -= overheadBytes.leasedFile;
    this.#leases = this.#leases.with(leaseKey(id), { ...lease, files });
    if (files.size > 0 || !isSingleFileLease(lease)) return;
    this.#emptiedSingleFileLeaseIds = appended(this.#emptiedSingleFileLeaseIds, id);
  }

  #emitEvent(kind: Event['kind'], path: Path, file: File | null, before: File | null): void {
    this.#revision = nextRevision(this.#revision);
    const event = new StoredEvent(kind, path, this.#revision, file, before, this.#authorship);
    this.#events = appended(this.#events, event);
  }

  #adjustByteTotals(path: Path, file: File, sign: 1 | -1): void {
    this.fileBytes += sign * fileUsage(path, file);
    this.largeValueBytes += sign * fileLargePartBytes(path, bodyLength(file));
  }
}
