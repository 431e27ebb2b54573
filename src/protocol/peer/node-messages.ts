import { limits, noBytes } from '../../base/index.ts';
import type { RefusalReason, SnapshotMeta } from '../../core/raft/index.ts';
import {
  type BinaryCodec,
  bootNumber,
  enumOf,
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
  record,
  term,
  text,
  u32,
  whole,
} from '../binary.ts';
import { decodeSnapshotMeta, encodeSnapshotMeta } from '../entry.ts';
import type { Reader } from '../reader.ts';
import type { OneOf } from '../table.ts';
import { start } from './starts.ts';

const reason: BinaryCodec<RefusalReason> = enumOf(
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

/** 32 hexadecimal digits, encoded in 16 bytes. */
const digest: BinaryCodec<string> = {
  write(to, value) {
    for (let at = 0; at < 32; at += 8) to.u32(Number.parseInt(value.slice(at, at + 8), 16));
  },
  read(from) {
    let digits = '';
    for (let lane = 0; lane < 4; lane++) digits += from.u32().toString(16).padStart(8, '0');
    return digits;
  },
};

/** A tree's digest at an index, and the behaviour version under which it was computed. */
export const digestPoint = record({ index: logIndex, version: u32, digest });
export type DigestPoint = ReturnType<typeof digestPoint.read>;

/** The digests that a node reports for its tree. Other nodes may forward the report unchanged. */
const digestReport = record({
  node: nodeId,
  /** `boot` and the counter `n` order a node's reports. The later report wins. */
  boot: bootNumber,
  n: whole,
  points: list(digestPoint, limits.digestPointsMax),
});
export type DigestReport = ReturnType<typeof digestReport.read>;

/** The progress of the backup, as seen by one node's copier (the process that uploads it). */
const backupProgress = record({
  lineage,
  /** The address of the copier's node. */
  address: text,
  /** The store contains all entries up to this index that a restore needs. */
  storedIndex: whole,
  /** `null` unless the copier is active and can reach the store. */
  active: orNull(
    record({
      leads: flag,
      /**
       * The time since the copier started its last successful check that no other cluster has taken
       * over the backup.
       */
      checkedAgoMs: whole,
      /** The name of the object with the last stored entry. */
      lastObject: text,
    }),
  ),
});
export type BackupProgress = ReturnType<typeof backupProgress.read>;

/** An entry of this epoch that the backup store has had, and the sender's log lacks. */
const peerFork = record({ lineage, index: logIndex, term, hash: text });
export type PeerFork = ReturnType<typeof peerFork.read>;

const meta: BinaryCodec<SnapshotMeta | null> = {
  write: (to, value) => to.bytesWithU32Length(value === null ? noBytes : encodeSnapshotMeta(value)),
  read(from) {
    const bytes = from.bytesWithU32Length();
    return bytes.length === 0 ? null : decodeSnapshotMeta(bytes);
  },
};

const snapshotPiece = kind(3, {
  term,
  index: logIndex,
  position: whole,
  /** The total size of the snapshot. */
  size: whole,
  /** Set on the first chunk, and `null` on the others. */
  meta,
  bytes: longBytes,
});

function readSnapshotChunk(from: Reader, start: { kind: string }) {
  const chunk = snapshotPiece.read(from, start);
  if (chunk.bytes.length > limits.snapshotChunkBytesMax) from.fail('snapshot chunk too large');
  if (chunk.position + chunk.bytes.length > chunk.size) {
    from.fail('chunk extends past the end of the snapshot');
  }
  return chunk;
}

/** Names a value that the sender cannot read from its disk. */
const valueIdentity = record({
  isEtcd: flag,
  /** A path, or an etcd key with one character per byte. */
  name: text,
  /** The revision that wrote the value: the tree's, or etcd's for a key. */
  changed: whole,
  /** A revision of the tree at which a path had this value. */
  currentAt: whole,
  length: whole,
});
export type ValueIdentity = ReturnType<typeof valueIdentity.read>;

/** Messages between nodes that are not part of Raft. */
const nodeMessages = {
  /**
   * Forwards proposals, each an encoded `CommandEnvelope`, to the leader of `term` only. `batch` is
   * a counter that is unique across the sender's boots, so a duplicate batch is appended only once.
   */
  forward: kind(1, { term, batch: whole, commands: list(longBytes) }),
  /**
   * No command of this batch was or will be appended. Success has no reply: the sender sees its
   * commands when they are applied.
   */
  forwardRefused: kind(2, { term, batch: whole, reason }),
  /**
   * A chunk of a snapshot. The `snapshot` message with the same index and term follows the last
   * chunk.
   */
  snapshotPiece: { ...snapshotPiece, read: readSnapshotChunk },
  /** Acknowledges all bytes before `position`, so that the sender can continue. */
  snapshotAck: kind(4, { term, index: logIndex, position: whole }),
  /** Sent at most once a second. The sender's report comes first, and a leader adds those of the voters. */
  digest: kind(5, { term, reports: list(digestReport, limits.membersMax) }),
  /**
   * The sender's state has diverged, so it requests a snapshot at `index` or later, bypassing Raft.
   * Any node may respond with `snapshotPiece`, and no `snapshot` message follows the last chunk.
   */
  snapshotWanted: kind(6, { term, index: logIndex }),
  /**
   * Renews leases, or only queries them if `renew` is false. `n` is unique across the sender's
   * boots. The sender repeats it until it times out, and only the current leader responds.
   */
  keepAlive: kind(7, {
    term,
    n: whole,
    renew: flag,
    leases: list(leaseId, limits.keepAliveLeasesMax),
  }),
  /**
   * Each lease's lifetime from when the leader received the request, or 0 if it does not exist or
   * is ending.
   */
  keptAlive: kind(8, { term, n: whole, leftMs: list(whole, limits.keepAliveLeasesMax) }),
  /** A heartbeat that identifies the sender's current run (see `NodeStart`). Sent every ten seconds. */
  beat: kind(9, { term, start }),
  /**
   * A progress report from the sender's backup copier or, with `isUrgent`, a request to upload now.
   */
  backup: kind(10, { term, hasCopier: flag, isUrgent: flag, progress: orNull(backupProgress) }),
  /** Requests copies of damaged values. */
  valuesWanted: kind(11, { term, n: whole, identities: list(valueIdentity) }),
  /** The values of request `n`, in order. One that the sender lacks is empty. */
  valuesFound: kind(12, { term, n: whole, bodies: list(longBytes) }),
  /** Declines a snapshot in the block form, and requests the portable one. */
  portableWanted: kind(13, { term }),
  /** Reports to the leader the voters to which the sender has no link: on a change, and twice a second while there are any. */
  unlinked: kind(14, { term, voters: list(nodeId, limits.membersMax) }),
  /**
   * The sender's copier has found that the store lacks this cluster's history. Repeated every second.
   * A leader that knows of it also sends it on each new link.
   */
  backupConflict: kind(15, { term }),
  /**
   * The sender has recorded a fork, which is a conflict too. The receiver also records it, unless its
   * log continues the stored one, which has or has pruned that entry.
   */
  backupFork: kind(16, { term, fork: peerFork }),
  /** The leader's expiry time, to which the receiver sets its own clock. Sent once a second, from behaviour version 10. */
  time: kind(17, { term, timeMs: whole }),
  /** Asks a voter for the expiry time by its own clock, after an election or a long stall. */
  timeWanted: kind(18, { term }),
  /** The response to the leader of `term`. `timeMs` is `null` if the sender's clock has never been set. */
  timeMeasured: kind(19, { term, timeMs: orNull(whole) }),
};

export type NodeMessage = OneOf<typeof nodeMessages>;
export const nodeMessage: BinaryCodec<NodeMessage> = oneOf(nodeMessages);
