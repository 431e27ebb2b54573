import { copyBytes, decodeUtf8, limits } from '../../../base/index.ts';
import { keyValue } from '../messages.ts';
import type { TakeBytes } from '../protobuf-decoder.ts';
import type { KeyValue } from '../types.ts';
import { readAuthBuckets, type SnapshotAuth } from './auth-buckets.ts';
import { toDataView } from './bolt-format.ts';
import {
  BoltReader,
  damagedFileError,
  type RandomAccessFile,
  SnapshotFileError,
} from './bolt-reader.ts';
import {
  compactionMarkers,
  decodeRecord,
  revisionKeyBytes,
  revisionSeparator,
  type SnapshotLease,
  storedLease,
  tombstoneMark,
} from './snapshot-format.ts';
import { decodeStoredKey } from './stored-key.ts';

/** A live key without its value. */
export type SnapshotKey = Omit<KeyValue, 'value'> & {
  readonly valueLength: number;
  /** The result of `SummaryOptions.checksum`, or 0 without it. */
  readonly valueChecksum: number;
};

type SummaryOptions = {
  readonly onProgress?: (changes: number) => void;
  readonly checksum?: (value: Uint8Array) => number;
};

export interface SnapshotSummary {
  /** The revision that etcd had when the snapshot was taken. */
  readonly revision: number;
  /** The last revision to which a restore has jumped, if the history still shows one. Otherwise 0. */
  readonly bumpedRevision: number;
  readonly keyCount: number;
  readonly leases: readonly SnapshotLease[];
  readonly auth: SnapshotAuth;
  /** The live keys, in ascending order of `modRevision`. The functions below do not retain this list. */
  readonly liveKeys: readonly SnapshotKey[];
  /** Reads those keys with their values from the file. Consecutive values share a larger buffer. */
  readonly keys: () => Iterable<KeyValue>;
  /**
   * Separates the last revision from the earlier ones. Returns `null` if etcd has compacted the previous
   * revision, or if the changes and the versions that they replaced exceed `bytesMax`.
   */
  splitLastRevision(bytesMax: number): SplitSnapshot | null;
  /** The number of changes of the last revision that the snapshot has. */
  readonly lastChangeCount: number;
  /**
   * Like `splitLastRevision`, but makes up the replaced versions, with the value `standIn`. It therefore
   * works after a compaction, and only the changes count towards `bytesMax`.
   */
  splitWithStandIns(bytesMax: number, standIn: Uint8Array): SplitSnapshot | null;
}

/** The keys as they were one revision before the snapshot, and the changes of that revision. */
export type SplitSnapshot = {
  readonly before: Pick<SnapshotSummary, 'revision' | 'keyCount' | 'keys'>;
  /** A deleted key has version 0. */
  readonly changes: readonly KeyValue[];
};

/** Indexes in the history. `replaced` is `undefined` for a new key. */
type ChangeIndexes = { readonly index: number; readonly replaced: number | undefined };

type LastChange = SnapshotKey & { readonly index: number; readonly revision: number };

const takeView: TakeBytes = (bytes, from, to) => bytes.subarray(from, to);

const slabBytes = 256 * 1024;

/** Copies values into shared buffers, because a buffer for each would cost more than the copy. */
function createSlabCopier(): TakeBytes {
  let [slab, usedBytes] = [new Uint8Array(slabBytes), 0];
  return (bytes, from, to) => {
    const length = to - from;
    if (length > slabBytes / 8) return new Uint8Array(bytes.subarray(from, to));
    if (usedBytes + length > slabBytes) [slab, usedBytes] = [new Uint8Array(slabBytes), 0];
    copyBytes(bytes, from, to, slab, usedBytes);
    usedBytes += length;
    return slab.subarray(usedBytes - length, usedBytes);
  };
}

/** Reads an etcd database. It keeps the keys in memory, but not the values. */
export class EtcdSnapshotReader {
  readonly #bolt: BoltReader;

  /** Reads only the header. This and every other method throws `SnapshotFileError`. */
  constructor(file: RandomAccessFile) {
    this.#bolt = new BoltReader(file);
  }

  readAuth(): SnapshotAuth {
    return readAuthBuckets(this.#bolt);
  }

  /** Replays the history to find the live keys. */
  readSummary({ onProgress, checksum }: SummaryOptions = {}): SnapshotSummary {
    /** The last change of each live key, in the order of the history. */
    const lastChanges = new Map<string, LastChange>();
    let [revision, bumpedRevision] = [1, 0];
    let index = 0;
    let latest: ChangeIndexes[] = [];
    for (const change of this.#changes()) {
      if (change.revision > revision) [revision, latest] = [change.revision, []];
      const kv = decodeStoredKey(change.value, takeView);
      const { key } = kv;
      const replaced = lastChanges.get(key)?.index;
      if (key !== '') latest.push({ index, replaced });
      if (replaced !== undefined) lastChanges.delete(key);
      // `etcdutl snapshot restore --bump-revision` adds a record without a key.
      if (!change.isDeletion && key === '') bumpedRevision = change.revision;
      else if (!change.isDeletion)
        lastChanges.set(key, toLastChange(kv, checksum?.(kv.value) ?? 0, index, change.revision));
      index++;
      onProgress?.(index);
    }
    let isCompacted = false;
    for (const { key, value } of this.#bolt.readBucket('meta')) {
      const isMarker = compactionMarkers.some((name) => name === decodeUtf8(key));
      if (!isMarker || decodeRevision(value) < revision) continue;
      isCompacted = true;
      // A compaction may have removed the last change, if that was a deletion.
      if (decodeRevision(value) > revision) [revision, latest] = [decodeRevision(value), []];
    }
    const isLive = new Uint8Array(index);
    const liveKeys = [...lastChanges.values()];
    for (const live of liveKeys) {
      checkRevisions(live, live.revision);
      isLive[live.index] = 1;
    }
    const leases = this.#bolt.scanBucket('lease') ?? [];
    return {
      revision,
      bumpedRevision,
      keyCount: lastChanges.size,
      leases: Array.from(leases, ({ value }) => decodeRecord(storedLease, value)),
      auth: this.readAuth(),
      liveKeys,
      keys: () => this.#liveKeys(isLive),
      splitLastRevision: (bytesMax) =>
        isCompacted ? null : this.#split(isLive, latest, revision, bytesMax),
      lastChangeCount: revision === 1 ? 0 : latest.length,
      splitWithStandIns: (bytesMax, standIn) =>
        this.#splitWithStandIns(isLive, latest, revision, bytesMax, standIn),
    };
  }

  #split(
    isLive: Uint8Array,
    latest: readonly ChangeIndexes[],
    revision: number,
    bytesMax: number,
  ): SplitSnapshot | null {
    if (latest.length === 0 || revision === 1) return null;
    const indexes = new Set(latest.flatMap(({ index, replaced = index }) => [index, replaced]));
    const versions = this.#readVersions(indexes, bytesMax);
    if (versions === null) return null;
    const changes: KeyValue[] = [];
    for (const { index, replaced = -1 } of latest) {
      const kv = versions.get(index);
      if (kv === undefined || !isSuccessor(versions.get(replaced), kv, revision)) return null;
      changes.push(kv);
    }
    const wasLive = isLive.slice();
    for (const { index, replaced } of latest.toReversed()) {
      wasLive[index] = 0;
      if (replaced !== undefined) wasLive[replaced] = 1;
    }
    const keyCount = wasLive.reduce((sum, live) => sum + live, 0);
    const keys = (): Iterable<KeyValue> => this.#liveKeys(wasLive);
    return { before: { revision: revision - 1, keyCount, keys }, changes };
  }

  #splitWithStandIns(
    isLive: Uint8Array,
    latest: readonly ChangeIndexes[],
    revision: number,
    bytesMax: number,
    standIn: Uint8Array,
  ): SplitSnapshot | null {
    if (latest.length === 0 || revision === 1) return null;
    const versions = this.#readVersions(new Set(latest.map(({ index }) => index)), bytesMax);
    if (versions === null) return null;
    const changes = [...new Map([...versions.values()].map((kv) => [kv.key, kv])).values()];
    const standIns: KeyValue[] = [];
    for (const kv of changes) {
      const old = kv.version === 1 ? undefined : createPredecessor(kv, standIn);
      if (!isSuccessor(old, kv, revision)) return null;
      if (old === undefined) continue;
      // No key exists at revision 1, or before its creation.
      if (old.modRevision < Math.max(2, old.createRevision)) return null;
      standIns.push(old);
    }
    const isUnchanged = isLive.slice();
    for (const { index } of latest) isUnchanged[index] = 0;
    const keyCount = isUnchanged.reduce((sum, live) => sum + live, standIns.length);
    const readUnchanged = (): Iterable<KeyValue> => this.#liveKeys(isUnchanged);
    function* keys(): Generator<KeyValue> {
      yield* readUnchanged();
      yield* standIns;
    }
    return { before: { revision: revision - 1, keyCount, keys }, changes };
  }

  #readVersions(indexes: ReadonlySet<number>, bytesMax: number): Map<number, KeyValue> | null {
    const versions = new Map<number, KeyValue>();
    let [index, bytes] = [-1, 0];
    for (const { revision, isDeletion, value } of this.#changes()) {
      if (!indexes.has(++index)) continue;
      bytes += value.length;
      if (bytes > bytesMax) return null;
      const kv = decodeRecord(keyValue, value);
      versions.set(index, isDeletion ? { ...kv, modRevision: revision, version: 0 } : kv);
    }
    return versions;
  }

  *#liveKeys(isLive: Uint8Array): Generator<KeyValue> {
    // A few large values that wait for the disk must not retain all the small ones between them.
    const [copySmall, copyLarge] = [createSlabCopier(), createSlabCopier()];
    const copy: TakeBytes = (bytes, from, to) =>
      (to - from < limits.diskValueBytesMin ? copySmall : copyLarge)(bytes, from, to);
    let index = 0;
    for (const { revision, value } of this.#changes()) {
      if (isLive[index++] !== 1) continue;
      const kv = decodeStoredKey(value, copy);
      checkRevisions(kv, revision);
      yield kv;
    }
  }

  *#changes(): Generator<{ revision: number; isDeletion: boolean; value: Uint8Array }> {
    const entries = this.#bolt.scanBucket('key');
    if (entries === null)
      throw new SnapshotFileError('it is a bbolt database, but not one of etcd: it has no keys');
    let previous = 0;
    for (const { key, value } of entries) {
      const revision = decodeRevision(key);
      if (revision < previous) throw damagedFileError(`revision ${revision} follows ${previous}`);
      previous = revision;
      yield { revision, isDeletion: key[revisionKeyBytes] === tombstoneMark, value };
    }
  }
}

const toLastChange = (
  { key, createRevision, modRevision, version, lease, value }: KeyValue,
  valueChecksum: number,
  index: number,
  revision: number,
): LastChange => ({
  key,
  createRevision,
  modRevision,
  version,
  lease,
  valueLength: value.length,
  valueChecksum,
  index,
  revision,
});

function checkRevisions(
  { createRevision, modRevision, version }: Omit<KeyValue, 'value'>,
  revision: number,
): void {
  if (modRevision !== revision || createRevision < 1 || createRevision > revision || version < 1)
    throw damagedFileError(`a key at revision ${revision} has impossible revisions or version`);
}

const createPredecessor = (kv: KeyValue, value: Uint8Array): KeyValue => ({
  key: kv.key,
  createRevision: kv.version === 0 ? kv.modRevision - 1 : kv.createRevision,
  modRevision: kv.modRevision - 1,
  version: Math.max(1, kv.version - 1),
  lease: 0n,
  value,
});

function isSuccessor(old: KeyValue | undefined, kv: KeyValue, revision: number): boolean {
  if (kv.key === '' || kv.modRevision !== revision) return false;
  if (kv.version === 0) return old !== undefined;
  return (
    kv.version === (old?.version ?? 0) + 1 &&
    kv.createRevision === (old?.createRevision ?? revision)
  );
}

function decodeRevision(key: Uint8Array): number {
  if (key.length < revisionKeyBytes || key[8] !== revisionSeparator)
    throw damagedFileError('a revision is malformed');
  let revision = 0;
  for (let i = 0; i < 8; i++) revision = 256 * revision + (key[i] as number);
  if (revision <= Number.MAX_SAFE_INTEGER) return revision;
  throw new SnapshotFileError(`its revision ${toDataView(key).getBigUint64(0)} exceeds 2^53 - 1`);
}
