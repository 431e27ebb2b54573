import {
  appended,
  type ClusterTime,
  compareText,
  isExpiry,
  type LeaseId,
  must,
  nextRevision,
  noLease,
  type Revision,
} from '../../base/index.ts';
import { etcdPathToKey, isInEtcd, type Path, rootPath } from '../paths/index.ts';
import { noAuthorship } from './authors.ts';
import type { WriteBatch } from './etcd/key-tree.ts';
import { isEtcdMirror } from './etcd/mirror-state.ts';
import { scanSort } from './etcd/sort.ts';
import {
  compactToLimit,
  type EtcdState,
  etcdLeaseId,
  withChange,
  withKey,
  withoutLease,
} from './etcd/state.ts';
import {
  createShortEtcdFile,
  createTombstone,
  type EtcdVersion,
  isEtcdFile,
  isShortValue,
  LongEtcdFile,
} from './etcd/version.ts';
import {
  isSingleFileLease,
  type Lease,
  leaseDigest,
  leaseKey,
  mayUseLease,
  withLeasedFile,
  withoutLeasedFile,
} from './lease.ts';
import type { LeaseCounts } from './lease-counts.ts';
import type { DirectoryQuotas } from './quotas/directory-quotas.ts';
import type { QueueTotals } from './quotas/queues.ts';
import { countReserved, type ReservedTotals } from './quotas/reserve.ts';
import type { SavedReply } from './saved-replies.ts';
import { DigestSum, mixFileFields } from './snapshot/digest.ts';
import { emptyTree, type TreeState } from './state.ts';
import { runAllSteps, type Steps, toSteps } from './steps.ts';
import type { Directories } from './storage/directories.ts';
import { FileMap } from './storage/file-map.ts';
import type { FileRecord } from './storage/file-record.ts';
import { fileLargePartBytes } from './storage/large-values.ts';
import type { PathMap } from './storage/path-map.ts';
import { bodyLength, NativeFile, StoredEvent, toStoredBody } from './storage/stored.ts';
import type { Authorship, Digest, Event, File } from './types.ts';
import { fileUsage, leaseUsage, overheadBytes } from './usage.ts';

const keyOf = (file: File): string | null => (isEtcdFile(file) ? file.key : null);

/**
 * The mutable files and leases of a tree while one change is applied. Each file operation takes the
 * next revision and emits exactly one event, which keeps revisions and events aligned (T1). All changes
 * under /etcd share one etcd revision. Do not retain `files` or `etcd` across a put under /etcd, which
 * may modify them. The initial state never changes.
 */
export class Draft {
  /**
   * V8 fixes the layout of a class from the objects that exist when it creates the seventh. After a
   * pause there might be none, and every later draft would be a slow dictionary.
   */
  static readonly layoutKeeper: Draft = new Draft(emptyTree());

  fileBytes: number;
  largeValueBytes: number;
  leaseBytes: number;
  leaseCounts: LeaseCounts;
  expiringFileCount: number;
  reserved: ReservedTotals;
  queues: QueueTotals;
  /** The time of the command that is being applied. */
  clusterTime: ClusterTime;
  uncountedMs: number;
  quotas: DirectoryQuotas;
  etcd: EtcdState | null;
  mayUseAnyLease = false;
  readonly #etcdBefore: EtcdState | null;
  readonly #isEtcdMirror: boolean;
  readonly #etcdBatch: WriteBatch = {};
  #retainedEtcdRevision: number | undefined;
  #events: Event[] | null = null;
  #nativeFiles: PathMap<File>;
  #etcdFiles: FileMap['etcdFiles'];
  /** May be outdated; see `files`. */
  #files: FileMap;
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
  #rollbacks: readonly (() => void)[] | null = null;
  #authorship: Authorship;

  /** @param authorship  recorded on every file and event that this draft writes. */
  constructor(state: TreeState, authorship: Authorship = noAuthorship) {
    const { files, directories, revision, filesDigest, leases, leasesDigest } = state;
    this.fileBytes = state.fileBytes;
    this.largeValueBytes = state.largeValueBytes;
    this.leaseBytes = state.leaseBytes;
    this.leaseCounts = state.leaseCounts;
    this.expiringFileCount = state.expiringFileCount;
    this.reserved = state.reserved;
    this.queues = state.queues;
    this.clusterTime = state.clusterTime;
    this.uncountedMs = state.uncountedMs;
    this.quotas = state.quotas;
    this.etcd = state.etcd;
    this.#etcdBefore = state.etcd;
    this.#isEtcdMirror = isEtcdMirror(state);
    this.#authorship = authorship;
    this.#files = files;
    this.#nativeFiles = files.native;
    this.#etcdFiles = files.etcdFiles;
    this.#directories = directories;
    this.#revision = revision;
    this.#filesDigestBefore = filesDigest;
    this.#leases = leases;
    this.#leasesDigestBefore = leasesDigest;
  }

  get files(): FileMap {
    if (this.#files.native !== this.#nativeFiles || this.#files.etcdFiles !== this.#etcdFiles)
      this.#files = new FileMap(this.#nativeFiles, this.#etcdFiles);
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

  /** Call before the first write of a command that may be refused after it. */
  prepareDiscard(): void {
    const { shallowChildCounts, deepChildCounts } = this.#directories;
    const maps = [this.#nativeFiles, shallowChildCounts, deepChildCounts];
    this.#rollbacks = maps.map((map) => map.prepareRollback());
  }

  /** Frees the writes since `prepareDiscard`, which the history would retain without counting them. */
  discard(): void {
    for (const rollBack of this.#rollbacks ?? []) rollBack();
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
    old: File | undefined = this.files.get(at),
  ): void {
    if (this.etcd !== null && isInEtcd(at)) {
      const key = must(etcdPathToKey(at), 'a file under /etcd must encode a key');
      return this.putEtcdKey(key, at, body, lease);
    }
    const path = old instanceof NativeFile ? old.path : at;
    const record = this.#createRecord(old, lease);
    const file = new NativeFile(
      path,
      toStoredBody(body),
      record,
      mixFileFields(path, body, record),
    );
    this.#nativeFiles = this.#nativeFiles.with(path, file);
    this.#recordWrite(path, file, file, old ?? null);
  }

  /**
   * Like `set`, for the key that `path` encodes.
   *
   * @param imported  the fields of a key that an import writes, without a change in the history.
   */
  putEtcdKey(
    key: string,
    path: Path,
    body: Uint8Array,
    lease: LeaseId,
    imported?: Pick<EtcdVersion, 'createRevision' | 'modRevision' | 'version'>,
  ): void {
    const etcd = must(this.etcd, 'the etcd API must be enabled');
    const position = etcd.keys.locate(key);
    const old = position.item?.file ?? null;
    const record = this.#createRecord(old ?? undefined, lease);
    const digest = mixFileFields(path, body, record);
    // All versions of a key share one string.
    const shared = old?.key ?? key;
    const file = isShortValue(body.length)
      ? createShortEtcdFile(shared, body, 0, body.length, record)
      : new LongEtcdFile(shared, toStoredBody(body), record, digest);
    file.modRevision = imported?.modRevision ?? this.#etcdRevision;
    file.createRevision = (imported ?? old)?.createRevision ?? file.modRevision;
    file.version = imported?.version ?? (old?.version ?? 0) + 1;
    file.etcdLease = etcdLeaseId(etcd, lease);
    this.#recordWrite(path, file, digest, old);
    this.#etcdFiles = this.#etcdFiles.with(file, this.#etcdBatch);
    const keys = etcd.keys.withAt(position, file, this.#etcdBatch);
    this.etcd = imported ? withKey(etcd, file, old, keys) : withChange(etcd, file, old, keys);
  }

  /**
   * Deletes a file and any directories that become empty. A missing file only produces an event.
   */
  delete(at: Path): void {
    const old = this.files.get(at);
    if (old === undefined) return this.#emitEvent('delete', at, null, null);
    const path = old instanceof NativeFile ? old.path : at;
    this.#recordDelete(path, old);
    if (!isEtcdFile(old)) this.#nativeFiles = this.#nativeFiles.withoutAll([path]);
    this.#directories = this.#directories.withoutFile(path);
  }

  /** Like `delete`, for a deletion that the command's author has not asked for. */
  deleteAs(authorship: Authorship, at: Path): void {
    if (this.#rollbacks === null) this.prepareDiscard();
    const own = this.#authorship;
    this.#authorship = authorship;
    this.delete(at);
    this.#authorship = own;
  }

  /** Like `delete`, for a live key. */
  deleteEtcdKey({ file }: EtcdVersion): void {
    const old = must(file, 'a live key must have a file');
    const { path } = old;
    this.#recordDelete(path, old);
    this.#directories = this.#directories.withoutFile(path);
  }

  /**
   * Like `delete` for each path, but faster. `files` are the current files at these paths, as
   * returned by an iteration.
   */
  deleteAll(paths: readonly Path[], files: readonly File[]): void {
    if (paths.length === 0) return;
    for (const [i, path] of paths.entries()) {
      // A packed file must be copied, because its event would keep its whole block in memory.
      const found = files[i];
      const isObject = found instanceof NativeFile || isEtcdFile(found);
      this.#recordDelete(path, isObject ? found : (this.#nativeFiles.get(path) as File));
    }
    const nativePaths = this.etcd === null ? paths : paths.filter((path) => !isInEtcd(path));
    this.#nativeFiles = this.#nativeFiles.withoutAll(nativePaths);
    this.#directories = this.#directories.withoutFiles(paths);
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

  setLeaseTimes(old: Lease, lengthMs: number, deadline: ClusterTime | null): void {
    const { id, owner, address, files, session } = old;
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

  get #etcdRevision(): number {
    return must(this.#etcdBefore, 'the etcd API must be enabled').revision + 1;
  }

  #createRecord(old: File | undefined, lease: LeaseId): FileRecord {
    const changed = nextRevision(this.#revision);
    const { by, wallSeconds } = this.#authorship;
    return { created: old?.created ?? changed, changed, lease, by, wallSeconds };
  }

  #recordWrite(path: Path, file: File, digest: Digest, old: File | null): void {
    this.#filesDigestSum ??= new DigestSum(this.#filesDigestBefore);
    this.#filesDigestSum.addDigest(digest);
    this.#emitEvent('set', path, file, old);
    this.#adjustByteTotals(path, file, 1);
    if (old === null) this.#directories = this.#directories.withFile(path);
    else {
      this.#adjustByteTotals(path, old, -1);
      this.#filesDigestSum.subtractFile(path, old);
    }
    const leaseBefore = old?.lease ?? noLease;
    if (leaseBefore === file.lease) return;
    if (leaseBefore !== noLease) this.#detachFromLease(path, file, leaseBefore);
    if (file.lease !== noLease) this.#attachToLease(path, file, file.lease);
  }

  /** The caller must update the directories and the native files. */
  #recordDelete(path: Path, old: File): void {
    this.#emitEvent('delete', path, null, old);
    this.#adjustByteTotals(path, old, -1);
    this.#filesDigestSum ??= new DigestSum(this.#filesDigestBefore);
    this.#filesDigestSum.subtractFile(path, old);
    if (old.lease !== noLease) this.#detachFromLease(path, old, old.lease);
    if (this.etcd === null || !isEtcdFile(old)) return;
    this.#etcdFiles = this.#etcdFiles.without(old.key);
    const update = this.etcd.importId === 0 || this.#isEtcdMirror ? withChange : withKey;
    this.etcd = update(this.etcd, createTombstone(old.key, this.#etcdRevision), old);
  }

  /** Files outside /etcd come first. */
  *#deleteInKeyOrder({ files }: Lease): Steps<void> {
    for (const [path] of files.native.entries()) {
      this.delete(path);
      yield;
    }
    const keys: string[] = [];
    for (const { key } of files.etcdFiles) {
      keys.push(key);
      yield;
    }
    for (const key of yield* toSteps(scanSort(keys, compareText))) {
      this.deleteEtcdKey(must(this.etcd?.keys.get(key), 'T4: a leased key must exist'));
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
  #attachToLease(path: Path, file: File, id: LeaseId): void {
    if (isExpiry(id)) return void this.expiringFileCount++;
    const lease = this.#requireLease(id);
    this.leaseBytes += overheadBytes.leasedFile;
    this.#leases = this.#leases.with(leaseKey(id), {
      ...lease,
      files: withLeasedFile(lease.files, path, keyOf(file)),
    });
  }

  #detachFromLease(path: Path, file: File, id: LeaseId): void {
    if (isExpiry(id)) return void this.expiringFileCount--;
    if (id === this.#endingLeaseId) return;
    const lease = this.#requireLease(id);
    const files = withoutLeasedFile(lease.files, path, keyOf(file));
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
    this.reserved = countReserved(
      this.reserved,
      { path, valueBytes: bodyLength(file), lease: file.lease },
      sign,
    );
    this.queues = this.queues.withFile(path, bodyLength(file), sign);
    if (this.quotas.size > 0) this.quotas = this.quotas.withFile(path, bodyLength(file), sign);
  }
}
