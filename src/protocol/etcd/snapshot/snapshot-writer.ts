import { must, noBytes, utf8 } from '../../../base/index.ts';
import { keyValue } from '../messages.ts';
import { encodeProtobuf } from '../protobuf-encoder.ts';
import type { KeyValue } from '../types.ts';
import { noSnapshotAuth, type SnapshotAuth, toAuthBuckets } from './auth-buckets.ts';
import type { BoltEntry } from './bolt-format.ts';
import { type BoltBucket, type BoltFile, planBoltFile } from './bolt-writer.ts';
import {
  compactionMarkers,
  encodeLeaseKey,
  encodeRevisionKey,
  type SnapshotLease,
  storedLease,
  tombstoneMark,
} from './snapshot-format.ts';

export interface SnapshotValues {
  lengthAt(index: number): number;
  /** Called once for each key, in order. One chunk takes at most `leafBytesMax` bytes, or one key. */
  takeAt(index: number): Uint8Array;
}

export interface SnapshotContents {
  readonly revision: number;
  /** The live keys, in ascending order of `modRevision`. */
  readonly keys: Pick<readonly KeyValue[], 'length' | 'at'>;
  /** Supplies the values of `keys`, if they may not be in memory. */
  readonly values?: SnapshotValues;
  /** The keys that `revision` deleted, for the watches that start there after a restore. */
  readonly deletedKeys?: readonly string[];
  /** In the order of `compareSnapshotLeases`. */
  readonly leases: readonly SnapshotLease[];
  readonly auth?: SnapshotAuth | undefined;
}

/** Orders leases by the bytes of their ids, so negative ids come last. */
export const compareSnapshotLeases = (a: SnapshotLease, b: SnapshotLease): number =>
  Number(BigInt.asUintN(64, a.id) - BigInt.asUintN(64, b.id));

/** etcd's restore expects these buckets to exist. */
const emptyBuckets = ['alarm', 'cluster', 'members', 'members_removed'];

const toBucket = <T>(
  name: string,
  items: readonly T[],
  encode: (item: T, index: number) => BoltEntry,
): BoltBucket => ({
  name,
  entryCount: items.length,
  entryAt: (index) => encode(must(items[index], 'a bucket entry'), index),
});

/**
 * etcd's tools take the revision of a snapshot from its last record, so that must have the latest
 * revision. If no change has it, the bucket ends with a deletion of the empty key.
 */
function toKeyBucket({ deletedKeys = [], keys, revision, values }: SnapshotContents): BoltBucket {
  const needsMarker = deletedKeys.length === 0 && (keys.at(-1)?.modRevision ?? 1) < revision;
  const encode = (index: number, getValue: (kv: KeyValue) => Uint8Array): BoltEntry => {
    const kv = keys.at(index);
    // The position only has to distinguish the keys of one revision, so the index serves.
    const key = encodeRevisionKey(kv?.modRevision ?? revision, index);
    if (kv === undefined) {
      const value = encodeProtobuf(keyValue, { key: deletedKeys[index - keys.length] ?? '' });
      return { key: Uint8Array.of(...key, tombstoneMark), value };
    }
    const { createRevision, modRevision, version, lease } = kv;
    const fields = {
      key: kv.key,
      createRevision,
      modRevision,
      version,
      lease,
      value: getValue(kv),
    };
    return { key, value: encodeProtobuf(keyValue, fields) };
  };
  return {
    name: 'key',
    entryCount: keys.length + deletedKeys.length + Number(needsMarker),
    entryAt: (index) => encode(index, (kv) => values?.takeAt(index) ?? kv.value),
    measureAt(index) {
      const { key, value } = encode(index, () => noBytes);
      const length = values?.lengthAt(index) ?? keys.at(index)?.value.length ?? 0;
      return { key, valueBytes: value.length + valueFieldBytes(length) };
    },
  };
}

/** The field has a tag and a varint length, and is omitted if it is empty. */
const valueFieldBytes = (length: number): number =>
  length === 0 ? 0 : 1 + Math.ceil((32 - Math.clz32(length)) / 7) + length;

/**
 * Lays out an etcd database that is compacted at its latest revision. A snapshot is this file
 * followed by its SHA-256.
 */
export function planSnapshot(contents: SnapshotContents): Generator<void, BoltFile> {
  const { revision, leases } = contents;
  return planBoltFile([
    toKeyBucket(contents),
    toBucket('lease', leases, (lease) => ({
      key: encodeLeaseKey(lease.id),
      value: encodeProtobuf(storedLease, lease),
    })),
    toBucket('meta', compactionMarkers, (name) => ({
      key: utf8(name),
      value: encodeRevisionKey(revision, 0),
    })),
    ...toAuthBuckets(contents.auth ?? noSnapshotAuth),
    ...emptyBuckets.map((name) => toBucket<BoltEntry>(name, [], (entry) => entry)),
  ]);
}
