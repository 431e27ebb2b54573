// Loads the keys of an import into a state that has no reader yet. The result equals that of one
// `importKeys` entry for each call of `add`, but the trees are built once, from sorted keys.
import {
  assert,
  type LeaseId,
  logIndex,
  must,
  nextRevision,
  noLease,
  type Revision,
} from '../../../base/index.ts';
import { createEtcdPathComparer, etcdKeyToPath, type Path, parentPath } from '../../paths/index.ts';
import { noAuthorship } from '../authors.ts';
import { leaseKey } from '../lease.ts';
import { DigestSum, mixFileFields } from '../snapshot/digest.ts';
import type { DecoderValues } from '../snapshot/references.ts';
import type { TreeState } from '../state.ts';
import type { Directories } from '../storage/directories.ts';
import { createEtcdFiles, FileMap } from '../storage/file-map.ts';
import { fileLargePartBytes } from '../storage/large-values.ts';
import { copyStoredBody, StoredEvent } from '../storage/stored.ts';
import { type File, largeEtcdRequestsVersion } from '../types.ts';
import { etcdKeyUsage, overheadBytes } from '../usage.ts';
import { checkImportedKeys } from './import.ts';
import { KeyTree } from './key-tree.ts';
import { type EtcdState, findEtcdLease, mixKey, restartHistoryAt } from './state.ts';
import type { EtcdImportedKey, EtcdReason } from './types.ts';
import { createShortEtcdFile, type EtcdFile, isShortValue, LongEtcdFile } from './version.ts';

type ValueStore = Pick<DecoderValues, 'shouldAdopt' | 'adopt'>;

/** The keys of one directory that its child count does not include yet. */
type PendingFiles = { readonly directory: Path; count: number };

export class EtcdBulkImport {
  readonly #start: TreeState;
  readonly #etcd: EtcdState;
  readonly #values: ValueStore | null;
  readonly #files: EtcdFile[] = [];
  readonly #filesDigest: DigestSum;
  readonly #keysDigest: DigestSum;
  /** By the part of a key up to its last slash. */
  readonly #pendingFiles = new Map<string, PendingFiles>();
  #directories: Directories;
  #revision: Revision;
  #etcdRevision: number;
  #entryCount = 0;
  #fileBytes = 0;
  #largeValueBytes = 0;
  #leaseBytes = 0;
  #keyBytes = 0;
  #keyUsage = 0;

  /**
   * @param state  has begun an import, and has all its leases but no keys.
   * @param values  takes the values that belong on disk, which are not copied.
   */
  constructor(state: TreeState, values: ValueStore | null = null) {
    const etcd = must(state.etcd, 'the etcd API must be enabled');
    assert(
      etcd.importId !== 0 && etcd.keys.size === 0,
      'a bulk import needs an import without keys',
    );
    assert(
      state.behaviourVersion >= largeEtcdRequestsVersion,
      'a bulk import does not limit the keys of a lease',
    );
    assert(state.quotas.size === 0, 'a bulk import does not count towards quotas');
    this.#start = state;
    this.#etcd = etcd;
    this.#values = values;
    this.#filesDigest = new DigestSum(state.filesDigest);
    this.#keysDigest = new DigestSum(etcd.digest);
    this.#directories = state.directories;
    this.#revision = state.revision;
    this.#etcdRevision = etcd.revision;
  }

  /** Adds keys that were not added before. After a rejection this object must be discarded. */
  add(keys: readonly EtcdImportedKey[]): EtcdReason | null {
    const rejection = checkImportedKeys(this.#start, keys);
    if (rejection !== null) return rejection;
    for (const imported of keys) {
      const path = etcdKeyToPath(imported.key);
      if (path.length > this.#start.limits.pathBytesMax) return 'keyTooLong';
      const lease = imported.lease === 0n ? noLease : findEtcdLease(this.#etcd, imported.lease);
      if (lease !== undefined) this.#addKey(imported, path, lease);
    }
    this.#entryCount++;
    return null;
  }

  /** Returns what `usage`, such as `stateUsage`, would return if the import finished now. */
  measure(usage: (state: TreeState) => number): number {
    return usage(this.#withTotals()) + this.#keyUsage;
  }

  /** Builds the state. Call it once. */
  finish(): TreeState {
    const start = this.#start;
    if (this.#entryCount === 0) return start;
    const files = this.#files;
    const last = files.at(-1);
    const keys = KeyTree.fromSorted(files.sort((a, b) => (a.key < b.key ? -1 : 1)));
    assert(
      files.every(({ key }, i) => i === 0 || key !== files[i - 1]?.key),
      'the keys of a bulk import must be distinct',
    );
    // The two orders differ in few places, so this sort takes nearly linear time.
    files.sort((a, b) => createEtcdPathComparer(b.key)(a.key));
    return {
      ...this.#withTotals(),
      revision: this.#revision,
      appliedIndex: logIndex(start.appliedIndex + this.#entryCount),
      files: new FileMap(start.files.native, createEtcdFiles<File>(files)),
      directories: this.#countPendingFiles(),
      filesDigest: this.#filesDigest.sum,
      lastEvent: last
        ? new StoredEvent('set', last.path, last.changed, last, null, noAuthorship)
        : start.lastEvent,
      leases: this.#attachToLeases(files),
      etcd: {
        ...restartHistoryAt(this.#etcd, this.#etcdRevision),
        keys,
        digest: this.#keysDigest.sum,
        keyBytes: this.#keyBytes,
      },
    };
  }

  #addKey(imported: EtcdImportedKey, path: Path, lease: LeaseId): void {
    const { key, value, modRevision } = imported;
    const file = this.#createFile(imported, path, lease);
    file.createRevision = imported.createRevision;
    file.modRevision = modRevision;
    file.version = imported.version;
    file.etcdLease = lease === noLease ? 0n : imported.lease;
    this.#files.push(file);
    this.#keysDigest.addDigest(mixKey(file));
    this.#addToDirectory(key, path);
    this.#etcdRevision = Math.max(this.#etcdRevision, modRevision);
    this.#fileBytes += overheadBytes.file + path.length + value.length;
    this.#largeValueBytes += fileLargePartBytes(path, value.length);
    if (lease !== noLease) this.#leaseBytes += overheadBytes.leasedFile;
    this.#keyBytes += key.length;
    this.#keyUsage += etcdKeyUsage(this.#start.behaviourVersion, key);
  }

  #createFile({ key, value }: EtcdImportedKey, path: Path, lease: LeaseId): EtcdFile {
    const changed = nextRevision(this.#revision);
    this.#revision = changed;
    const record = { created: changed, changed, lease, by: null, wallSeconds: 0 };
    const digest = mixFileFields(path, value, record);
    this.#filesDigest.addDigest(digest);
    if (isShortValue(value.length)) return createShortEtcdFile(key, value, 0, value.length, record);
    if (this.#values?.shouldAdopt(path, value.length) !== true)
      return new LongEtcdFile(key, copyStoredBody(value, 0, value.length), record, digest);
    const file = new LongEtcdFile(key, value, record, digest);
    this.#values.adopt(file);
    return file;
  }

  /** Creates directories at once, so that `measure` counts them. */
  #addToDirectory(key: string, path: Path): void {
    const prefix = key.slice(0, key.lastIndexOf('/') + 1);
    const pending = this.#pendingFiles.get(prefix);
    if (pending !== undefined) {
      pending.count++;
      return;
    }
    this.#directories = this.#directories.withFile(path);
    const directory = must(parentPath(path), 'the root cannot be a file');
    this.#pendingFiles.set(prefix, { directory, count: 0 });
  }

  #countPendingFiles(): Directories {
    let directories = this.#directories;
    for (const { directory, count } of this.#pendingFiles.values()) {
      if (count === 0) continue;
      const counted = must(directories.get(directory), 'T3: the ancestors of a file must exist');
      directories = directories.withChildCount(directory, counted + count);
    }
    return directories;
  }

  /** `files` must be in walk order. */
  #attachToLeases(files: readonly EtcdFile[]): TreeState['leases'] {
    const keysByLease = new Map<LeaseId, { key: string; file: true }[]>();
    for (const { key, lease } of files) {
      if (lease === noLease) continue;
      const keys = keysByLease.get(lease) ?? [];
      if (keys.push({ key, file: true }) === 1) keysByLease.set(lease, keys);
    }
    let { leases } = this.#start;
    for (const [id, keys] of keysByLease) {
      const lease = must(leases.get(leaseKey(id)), 'T4: the lease of a file must exist');
      const leased = new FileMap(lease.files.native, createEtcdFiles(keys));
      leases = leases.with(leaseKey(id), { ...lease, files: leased });
    }
    return leases;
  }

  #withTotals(): TreeState {
    const start = this.#start;
    return {
      ...start,
      directories: this.#directories,
      fileBytes: start.fileBytes + this.#fileBytes,
      largeValueBytes: start.largeValueBytes + this.#largeValueBytes,
      leaseBytes: start.leaseBytes + this.#leaseBytes,
    };
  }
}
