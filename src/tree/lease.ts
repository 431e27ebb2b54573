// A lease: a promise with an end, the files that go with it, and for a session the answers it was given.
import { type ClusterTime, fileLeaseWindow, type LeaseId, noLease } from '../base/index.ts';
import type { Path } from '../paths/index.ts';
import { operatorName } from './authors.ts';
import { ByteWriter } from './bytes.ts';
import { mixBytes, ownDigest } from './digest.ts';
import type { PathMap } from './path-map.ts';
import { writeReply } from './replies.ts';
import type { SavedReplies, SavedReply } from './saved-replies.ts';
import type { Author, Digest, Reply } from './types.ts';
import { undoBytesMax, type Weigh } from './undo.ts';

export type Lease = {
  readonly id: LeaseId;
  /** How long it lasts beyond each keep-alive. Only the leader knows exactly when it ends. */
  readonly lengthMs: number;
  /**
   * L5: no client was told that the lease lasts beyond this cluster time. `null`: none is recorded, so a new leader
   * grants the full length.
   */
  readonly deadline: ClusterTime | null;
  /** The name of who opened it; empty by rules before `authorsVersion`, too. */
  readonly owner: string;
  /** T4: exactly the files whose `lease` this is. */
  readonly files: PathMap<true>;
  /** `null`: a lease, and nothing more. */
  readonly session: Session | null;
};

/**
 * Answers that a client may ask for again. S1: `ackedBelow` never falls; every answer has a number in
 * [ackedBelow, ackedBelow + window); none in there is ever dropped while the session lives.
 */
export type Session = {
  readonly window: number;
  readonly ackedBelow: number;
  readonly replies: SavedReplies;
  /** What the answers hold of files, together. */
  readonly replyBytes: number;
};

/** An old version of a session retains the values that its responses have read. */
export const weighLease: Weigh<Lease> = (lease) => lease?.session?.replyBytes ?? 0;

/** Each of up to 100,000 leases has its own map of files, so each map retains only its last few changes. */
export const weighLeasedFile: Weigh<true> = () => undoBytesMax / 8;

/** For everybody else the lease is not there. */
export const mayUse = ({ owner }: Pick<Lease, 'owner'>, by: Author | null): boolean =>
  by === null || by.name === '' || by.name === operatorName || by.name === owner;

/**
 * Granted for one file, as HTTP does it, and of no use without. Told by its window and that nothing was ever asked in it:
 * earlier releases read logs and snapshots that have no field for this.
 */
export const isForOneFile = ({ session }: Pick<Lease, 'session'>): boolean =>
  session?.window === fileLeaseWindow && session.ackedBelow === 1 && session.replies.length === 0;

/** A write in a session looks its lease up four times, and a new text is hashed anew. */
let last = { id: noLease, key: `/${noLease}` as Path };

/** Where a lease stands in the map of leases. */
export function leaseKey(id: LeaseId): Path {
  if (id !== last.id) last = { id, key: `/${id}` as Path };
  return last.key;
}

const scratch = new ByteWriter();

/**
 * What of a lease stands in the digest beside its answers; it is another one's with the next call. Its files carry its
 * id in their own.
 */
export function leaseDigest({ id, lengthMs, deadline, owner, session }: Lease): Digest {
  scratch.clear();
  scratch.number(id);
  scratch.number(lengthMs);
  scratch.number(session?.window ?? 0);
  scratch.number(session?.ackedBelow ?? 0);
  if (owner !== '' || deadline !== null) scratch.text(owner);
  if (deadline !== null) scratch.number(deadline);
  return scratch.lent(mixBytes);
}

/** An answer as the session `id` keeps it. */
export const savedReply = (id: LeaseId, seq: number, reply: Reply): SavedReply => ({
  seq,
  reply,
  digest: replyDigest(id, seq, reply),
  bytes: replyBytesOf(reply),
});

function replyDigest(id: LeaseId, seq: number, reply: Reply): Digest {
  scratch.clear();
  scratch.number(id);
  scratch.number(seq);
  writeReply(scratch, reply);
  return ownDigest(scratch.lent(mixBytes));
}

function replyBytesOf(reply: Reply): number {
  if (reply.kind !== 'decided') return 0;
  let sum = 0;
  for (const result of reply.results) {
    if (result.kind === 'read' && result.file !== null) sum += result.file.body.length;
  }
  return sum;
}
