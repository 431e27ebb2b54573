// A lease has an expiry and attached files. A session is a lease that also caches replies.
import { type ClusterTime, fileLeaseWindow, type LeaseId, noLease } from '../../base/index.ts';
import type { Path } from '../paths/index.ts';
import { operatorName } from './authors.ts';
import type { SavedReplies, SavedReply } from './saved-replies.ts';
import { ByteWriter } from './snapshot/bytes.ts';
import { copyDigest, mixBytes } from './snapshot/digest.ts';
import { writeReply } from './snapshot/replies.ts';
import { FileMap } from './storage/file-map.ts';
import { PathMap } from './storage/path-map.ts';
import { type RetainedBytesEstimator, undoBytesMax } from './storage/undo.ts';
import type { Author, Digest, Reply } from './types.ts';

export type Lease = {
  readonly id: LeaseId;
  /** The time to live after each keep-alive. Only the leader knows the exact expiry time. */
  readonly lengthMs: number;
  /**
   * L5: no response has promised that the lease lasts beyond this cluster time. If `null`, no
   * deadline is recorded and a new leader grants the full length.
   */
  readonly deadline: ClusterTime | null;
  /** The name of the client that opened the lease. Always empty before `authorsVersion`. */
  readonly owner: string;
  /** That client's address without the port. Empty if it is unknown, or the lease predates `leaseReserveVersion`. */
  readonly address: string;
  /** T4: exactly the files whose `lease` field is this lease's id. */
  readonly files: FileMap<true>;
  /** `null` for a plain lease. */
  readonly session: Session | null;
};

/**
 * Cached replies to requests that the client may retry. S1: `ackedBelow` never decreases, every
 * reply has a sequence number in [ackedBelow, ackedBelow + window), and no reply in that range is
 * dropped while the session exists.
 */
export type Session = {
  readonly window: number;
  readonly ackedBelow: number;
  readonly replies: SavedReplies;
  /** The total size of the file values in the cached replies. */
  readonly replyBytes: number;
};

/**
 * Returns the bytes that an old version of a lease retains: the file values in its session's cached
 * replies.
 */
export const estimateLeaseRetainedBytes: RetainedBytesEstimator<Lease> = (lease) =>
  lease?.session?.replyBytes ?? 0;

/**
 * Each of very many leases has its own map of files, so each map retains only its last few changes,
 * and no path that it has lost.
 */
const estimateLeasedFileBytes: RetainedBytesEstimator<true> = (was) =>
  was === undefined ? undoBytesMax / 8 : undoBytesMax;

/** Never written, because all leases without native files share its `PathMap`, which takes a kilobyte. */
export const noLeasedFiles: FileMap<true> = new FileMap(PathMap.empty<true>());

/** @param key  the file's etcd key, if it has one. */
export function withLeasedFile(
  { native, etcdFiles }: FileMap<true>,
  path: Path,
  key: string | null,
): FileMap<true> {
  if (key !== null) return new FileMap(native, etcdFiles.with({ key, file: true }));
  const own = native === noLeasedFiles.native ? PathMap.empty(estimateLeasedFileBytes) : native;
  return new FileMap(own.with(path, true), etcdFiles);
}

export const withoutLeasedFile = (
  { native, etcdFiles }: FileMap<true>,
  path: Path,
  key: string | null,
): FileMap<true> =>
  key === null
    ? new FileMap(native.without(path), etcdFiles)
    : new FileMap(native, etcdFiles.without(key));

/**
 * T8: returns true if `by` may use the lease. To all other clients the lease appears not to exist.
 */
export const mayUseLease = ({ owner }: Pick<Lease, 'owner'>, by: Author | null): boolean =>
  by === null || by.name === '' || by.name === operatorName || by.name === owner;

/**
 * Returns true if the lease was granted for a single file, as the HTTP API does, and is useless
 * without it. Such a lease is marked by a special window size and an unused session, because
 * earlier releases must be able to read the log and snapshots, which have no field for it.
 */
export const isSingleFileLease = ({ session }: Pick<Lease, 'session'>): boolean =>
  session?.window === fileLeaseWindow && session.ackedBelow === 1 && session.replies.length === 0;

/**
 * Caches the last key: a write in a session looks up its lease four times, and each new string must
 * be hashed again.
 */
let last = { id: noLease, key: `/${noLease}` as Path };

/** Returns the key of a lease in the lease map. */
export function leaseKey(id: LeaseId): Path {
  if (id !== last.id) last = { id, key: `/${id}` as Path };
  return last.key;
}

const scratch = new ByteWriter();

/**
 * Returns the digest of a lease without its replies and files (file digests include the lease id).
 * The result is a shared object that the next call overwrites.
 */
export function leaseDigest({ id, lengthMs, deadline, owner, address, session }: Lease): Digest {
  scratch.clear();
  scratch.varint(id);
  scratch.varint(lengthMs);
  scratch.varint(session?.window ?? 0);
  scratch.varint(session?.ackedBelow ?? 0);
  if (owner !== '' || deadline !== null) scratch.text(owner);
  if (deadline !== null) scratch.varint(deadline);
  if (address !== '') scratch.text(address);
  return scratch.withBuffer(mixBytes);
}

/** Creates the cache entry for a reply in session `id`. */
export const createSavedReply = (id: LeaseId, seq: number, reply: Reply): SavedReply => ({
  seq,
  reply,
  digest: replyDigest(id, seq, reply),
  valueBytes: countReadBytes(reply),
});

function replyDigest(id: LeaseId, seq: number, reply: Reply): Digest {
  scratch.clear();
  scratch.varint(id);
  scratch.varint(seq);
  writeReply(scratch, reply);
  return copyDigest(scratch.withBuffer(mixBytes));
}

function countReadBytes(reply: Reply): number {
  if (reply.kind !== 'decided') return 0;
  let sum = 0;
  for (const result of reply.results) {
    if (result.kind === 'read' && result.file !== null) sum += result.file.body.length;
  }
  return sum;
}
