// The etcd index and the functions that derive one version of it from another.
import { type LeaseId, limits, noLease } from '../../../base/index.ts';
import { type EtcdAuth, emptyEtcdAuth } from '../auth/types.ts';
import { ByteWriter } from '../snapshot/bytes.ts';
import { DigestSum, mixBytes, zeroDigest } from '../snapshot/digest.ts';
import type { Digest } from '../types.ts';
import { EtcdHistory, type EtcdKeys } from './history.ts';
import { KeyTree } from './key-tree.ts';
import type { EtcdVersion } from './version.ts';

/** Links an etcd lease id to a lease of the tree. `key` is the id by which its tree is sorted. */
type EtcdLease = { readonly key: string; readonly id: bigint; readonly lease: LeaseId };

/** The replicated state of the etcd API. It is immutable, and stays valid for as long as it is held. */
export type EtcdState = {
  readonly revision: number;
  /** The oldest revision that can be read or watched, or 0 before the first compaction. */
  readonly compactRevision: number;
  /** The live keys, which are also the files under /etcd. */
  readonly keys: EtcdKeys;
  /** The changes from `compactRevision` on, including those of that revision. */
  readonly history: EtcdHistory;
  readonly historyBytesMax: number;
  /** The etcd leases by their etcd id, and by their id in the tree. */
  readonly leases: KeyTree<EtcdLease>;
  readonly leasesByTreeId: KeyTree<EtcdLease>;
  /** The index of the entry that began the unfinished import, or 0 if there is none. */
  readonly importId: number;
  readonly auth: EtcdAuth;
  /** The sum of the digests of all live keys, without their values, and of all lease ids. */
  readonly digest: Digest;
  /** The total length of the live keys. */
  readonly keyBytes: number;
};

export const createEtcdState = (historyBytesMax: number): EtcdState => ({
  revision: 1,
  compactRevision: 0,
  keys: new KeyTree(),
  history: EtcdHistory.empty(),
  historyBytesMax,
  leases: new KeyTree(),
  leasesByTreeId: new KeyTree(),
  importId: 0,
  auth: emptyEtcdAuth,
  digest: zeroDigest,
  keyBytes: 0,
});

const scratch = new ByteWriter();

/** Returns the digest of a live key, in a shared object that the next call overwrites. */
export function mixKey({
  key,
  createRevision,
  modRevision,
  version,
  etcdLease,
}: EtcdVersion): Digest {
  scratch.clear();
  scratch.text(key);
  scratch.varint(createRevision);
  scratch.varint(modRevision);
  scratch.varint(version);
  if (etcdLease !== 0n) scratch.text(String(etcdLease));
  return scratch.withBuffer(mixBytes);
}

function mixLease(id: bigint, lease: LeaseId): Digest {
  scratch.clear();
  scratch.text(String(id));
  scratch.varint(lease);
  return scratch.withBuffer(mixBytes);
}

function update(
  etcd: EtcdState,
  kv: EtcdVersion,
  previous: EtcdVersion | null,
  keys: EtcdKeys,
  history: EtcdHistory,
  revision: number,
): EtcdState {
  const isLive = kv.version > 0;
  const digest = new DigestSum(etcd.digest);
  if (previous !== null) digest.subtractDigest(mixKey(previous));
  if (isLive) digest.addDigest(mixKey(kv));
  const added = Number(isLive) - Number(previous !== null);
  // Fields are listed explicitly because spreading is slow.
  return {
    revision,
    compactRevision: etcd.compactRevision,
    keys,
    history,
    historyBytesMax: etcd.historyBytesMax,
    leases: etcd.leases,
    leasesByTreeId: etcd.leasesByTreeId,
    importId: etcd.importId,
    auth: etcd.auth,
    digest,
    keyBytes: etcd.keyBytes + added * kv.key.length,
  };
}

const updateKeys = ({ keys }: EtcdState, kv: EtcdVersion): EtcdKeys =>
  kv.version > 0 ? keys.with(kv) : keys.without(kv.key);

/**
 * Stores a version, or removes the key of a tombstone, without a revision or a change in the history.
 *
 * @param keys  the resulting live keys, if the caller already has them.
 */
export const withKey = (
  etcd: EtcdState,
  kv: EtcdVersion,
  previous: EtcdVersion | null,
  keys = updateKeys(etcd, kv),
): EtcdState => update(etcd, kv, previous, keys, etcd.history, etcd.revision);

/** Stores a version or tombstone, appends it to the history, and advances to its revision. */
export const withChange = (
  etcd: EtcdState,
  kv: EtcdVersion,
  previous: EtcdVersion | null,
  keys = updateKeys(etcd, kv),
): EtcdState => update(etcd, kv, previous, keys, etcd.history.with(kv, previous), kv.modRevision);

/** Returns the tree's id of the etcd lease `id`, or `undefined` if there is no such lease. */
export const findEtcdLease = (etcd: EtcdState, id: bigint): LeaseId | undefined =>
  etcd.leases.get(String(id))?.lease;

/** Returns the etcd id of a lease of the tree, or 0n if it has none. */
export const etcdLeaseId = (etcd: EtcdState, lease: LeaseId): bigint =>
  lease === noLease ? 0n : (etcd.leasesByTreeId.get(String(lease))?.id ?? 0n);

export function withLease(etcd: EtcdState, id: bigint, lease: LeaseId): EtcdState {
  const digest = new DigestSum(etcd.digest);
  digest.addDigest(mixLease(id, lease));
  const leases = etcd.leases.with({ key: String(id), id, lease });
  const leasesByTreeId = etcd.leasesByTreeId.with({ key: String(lease), id, lease });
  return { ...etcd, leases, leasesByTreeId, digest };
}

export function withoutLease(etcd: EtcdState, lease: LeaseId): EtcdState {
  const id = etcdLeaseId(etcd, lease);
  if (id === 0n) return etcd;
  const digest = new DigestSum(etcd.digest);
  digest.subtractDigest(mixLease(id, lease));
  const leases = etcd.leases.without(String(id));
  return { ...etcd, leases, leasesByTreeId: etcd.leasesByTreeId.without(String(lease)), digest };
}

/** Drops the changes before `revision`. */
export function compactAt(etcd: EtcdState, revision: number): EtcdState {
  const history = etcd.history.dropBefore(etcd.history.findPosition(revision));
  return { ...etcd, compactRevision: revision, history };
}

/**
 * Compacts a history that exceeds its limit to seven eighths of it, so that most entries need no
 * compaction. Never compacts beyond `revisionMax`.
 */
export function compactToLimit(etcd: EtcdState, revisionMax = etcd.revision): EtcdState {
  const { history, historyBytesMax } = etcd;
  if (history.bytes <= historyBytesMax) return etcd;
  const lastDropped = history.lastRevisionToDrop(Math.floor(historyBytesMax / 8) * 7);
  const revision = Math.min(lastDropped + 1, revisionMax, etcd.revision);
  return revision > etcd.compactRevision ? compactAt(etcd, revision) : etcd;
}

/** Moves to `revision`, which must not be lower than the current one, and drops the whole history. */
export const restartHistoryAt = (etcd: EtcdState, revision: number): EtcdState => ({
  ...etcd,
  revision,
  compactRevision: revision,
  history: EtcdHistory.empty(),
});

/**
 * Jumps far beyond both the current revision and `highestKnown`, and compacts there. Revisions are
 * fencing tokens and must never repeat, and the compaction makes every client reload its cache.
 */
export const jumpEtcdRevision = (etcd: EtcdState, highestKnown: number): EtcdState =>
  restartHistoryAt(etcd, Math.max(etcd.revision, highestKnown) + limits.etcdRevisionJump);
