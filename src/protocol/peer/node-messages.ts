import { limits, noBytes } from '../../base/index.ts';
import type { RefusalReason, SnapshotMeta } from '../../core/raft/index.ts';
import {
  bootNumber,
  flag,
  kind,
  leaseId,
  lineage,
  list,
  logIndex,
  longBytes,
  nodeId,
  oneOf,
  orNull,
  type Part,
  record,
  term,
  text,
  u32,
  whole,
  word,
} from '../binary.ts';
import { decodeSnapshotMeta, encodeSnapshotMeta } from '../entry.ts';
import type { Reader } from '../reader.ts';
import type { OneOf } from '../table.ts';
import { start } from './starts.ts';

const reason: Part<RefusalReason> = word(
  [
    'notLeader',
    'transferring',
    'overloaded',
    'changePending',
    'notReady',
    'stale',
    'notCaughtUp',
    'notAMember',
    'leaderLeaves',
    'tooMany',
    'lastVoter',
    'diskFull',
    'quota',
  ],
  1,
);

/** 32 hexadecimal digits, in 16 bytes. */
const digest: Part<string> = {
  write(to, value) {
    for (let at = 0; at < 32; at += 8) to.u32(Number.parseInt(value.slice(at, at + 8), 16));
  },
  read(from) {
    let digits = '';
    for (let lane = 0; lane < 4; lane++) digits += from.u32().toString(16).padStart(8, '0');
    return digits;
  },
};

/** What a tree held at an index, under which behaviour version. */
export const digestPoint = record({ index: logIndex, version: u32, digest });
export type DigestPoint = ReturnType<typeof digestPoint.read>;

/** What a node says its tree held. Others may hand it on as it is. */
const digestClaim = record({
  node: nodeId,
  /** The node's boot, and its own count in it: of two claims the later one counts. */
  boot: bootNumber,
  n: whole,
  points: list(digestPoint, limits.digestPointsMax),
});
export type DigestClaim = ReturnType<typeof digestClaim.read>;

/** What a copier knows about the backup. */
const backupProgress = record({
  lineage,
  /** Of the copier's node. */
  address: text,
  /** The store contains every entry through this one that a restore needs. */
  storedIndex: whole,
  /** `null` unless it is copying and reaches the store. */
  active: orNull(
    record({
      leads: flag,
      /** Since its latest successful check for a takeover began. */
      checkedAgoMs: whole,
      /** The name of the object with the last stored entry. */
      lastObject: text,
    }),
  ),
});
export type BackupProgress = ReturnType<typeof backupProgress.read>;

const meta: Part<SnapshotMeta | null> = {
  write: (to, value) => to.long(value === null ? noBytes : encodeSnapshotMeta(value)),
  read(from) {
    const bytes = from.long();
    return bytes.length === 0 ? null : decodeSnapshotMeta(bytes);
  },
};

const snapshotPiece = kind(3, {
  term,
  index: logIndex,
  position: whole,
  /** Of the whole. */
  size: whole,
  /** With the first piece, `null` on the others. */
  meta,
  bytes: longBytes,
});

function readPiece(from: Reader, start: { kind: string }) {
  const piece = snapshotPiece.read(from, start);
  if (piece.bytes.length > limits.snapshotPieceBytesMax) from.fail('a piece is too large');
  if (piece.position + piece.bytes.length > piece.size) {
    from.fail('a piece goes beyond its snapshot');
  }
  return piece;
}

/** What nodes say to each other beside the core's messages. */
const nodeMessages = {
  /**
   * Proposals for the leader of `term` and for no other; each is an encoded `CommandEnvelope`.
   * `batch` is the sender's own count of forwards, never the same in two of its boots, so that one
   * that arrives twice is appended once.
   */
  forward: kind(1, { term, batch: whole, commands: list(longBytes) }),
  /** None of this batch was or will be appended. What was appended is seen when it is applied. */
  forwardRefused: kind(2, { term, batch: whole, reason }),
  /** A piece of the snapshot whose `snapshot` message (same index and term) follows the last one. */
  snapshotPiece: { ...snapshotPiece, read: readPiece },
  /** The receiver has everything before `position`; the sender may go on. */
  snapshotAck: kind(4, { term, index: logIndex, position: whole }),
  /** The sender's own claim first; from a leader also those of the voters it heard. */
  digest: kind(5, { term, claims: list(digestClaim, limits.membersMax) }),
  /** The sender's state is condemned: it asks for one of `index` or later, without the core. */
  snapshotWanted: kind(6, { term, index: logIndex }),
  /** A sign of life for leases, or with `renew` false a question. `n`: never the same in two boots. */
  keepAlive: kind(7, {
    term,
    n: whole,
    renew: flag,
    leases: list(leaseId, limits.keepAliveLeasesMax),
  }),
  /** How long each lease lasts from when the leader was asked, in ms; 0: it is not there, or ends. */
  keptAlive: kind(8, { term, n: whole, leftMs: list(whole, limits.keepAliveLeasesMax) }),
  /** The sender's present start still runs. Only for who speaks version 3 or later. */
  beat: kind(9, { term, start }),
  /** A report of the sender's copier, or with `isUrgent` a request to upload now. Since version 5. */
  backup: kind(10, { term, hasCopier: flag, isUrgent: flag, progress: orNull(backupProgress) }),
};

export type NodeMessage = OneOf<typeof nodeMessages>;
export const nodeMessage: Part<NodeMessage> = oneOf(nodeMessages);
