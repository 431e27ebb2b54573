import { limits, type NodeId, noIndex, noTerm } from '../../base/index.ts';
import {
  type BinaryCodec,
  bootNumber,
  decode,
  fields,
  flag,
  list,
  nested,
  nodeId,
  position,
  record,
  term,
  whole,
} from '../binary.ts';
import { decodeMembership, encodeMembership } from '../membership.ts';
import { encode } from '../writer.ts';

const nonceLength = 16;

/** Identifies one start of a node on its data directory. */
export const start = record({
  boot: bootNumber,
  /**
   * Sixteen random characters, because two copies of a data directory can start with the same boot
   * number.
   */
  nonce: {
    write: (to, value: string) => to.ascii(value),
    read: (from) => from.ascii(nonceLength),
  } satisfies BinaryCodec<string>,
  /**
   * A counter that the running node periodically increments on disk. A copy of the data directory
   * that was taken while the node ran can be detected by its lower value.
   */
  beats: whole,
});
export type NodeStart = ReturnType<typeof start.read>;

const starts = list(start, limits.startsKept, 'u16');

/** Encoded as a list of zero or one items. */
const startOrNull: BinaryCodec<NodeStart | null> = {
  write: (to, value) => starts.write(to, value === null ? [] : [value]),
  read: (from) => starts.read(from)[0] ?? null,
};

/** What a node knows of the reverts that may have made its cluster lose acknowledged entries. */
const reverts = record({
  /** Rises whenever a node detects one. It is 0 if there has been none. */
  count: whole,
  /** The entries up to this position were not affected by the latest ones. */
  after: position,
});
export type Reverts = ReturnType<typeof reverts.read>;

const revertReport = record({
  reverts,
  lastPosition: position,
  /** The sender has participated without the confirmation of a member, which it still lacks. */
  hasRunUnconfirmed: flag,
});
export type RevertReport = ReturnType<typeof revertReport.read>;

/** Sent by each end of a link before any frame. */
const report = fields({
  /** The sender's recent starts, oldest first. */
  own: list(start, limits.startsKept, 'u16'),
  /** The receiver's latest start, as known to the sender. */
  yours: startOrNull,
  /**
   * Set if another process with the receiver's id is connected to the sender from another address,
   * and is also waiting for peers to confirm its start.
   */
  waitingElsewhere: startOrNull,
  /** The sender currently has a link to the receiver's id at another address. */
  isElsewhere: flag,
  /**
   * The sender runs on a reverted data directory, so it may be unaware of the
   * receiver's recent starts.
   */
  isReverted: flag,
  /** The sender may have acknowledged entries that it has since lost. */
  isInDoubt: flag,
  /**
   * The sender is waiting for peers to confirm its start, and has not voted or acknowledged entries
   * since it started.
   */
  isWaiting: flag,
  term,
  /** The log position of the sender's current membership. */
  membershipAt: position,
  membership: nested(encodeMembership, decodeMembership),
  revertReport,
});
export type StartsReport = ReturnType<typeof report.read>;
const magic = 'dzs2';

export const encodeStartsReport = (it: StartsReport): Uint8Array =>
  encode((to) => report.write(to, it, magic));

/** @throws ERR_BAD_FRAME if `bytes` is not a report. */
export const decodeStartsReport = (bytes: Uint8Array): StartsReport =>
  decode(bytes, 'a start report', (from) => {
    from.expectMagic(magic);
    return report.read(from);
  });

/** The start history stored in a data directory. */
export type KnownStarts = {
  /** This node's starts, oldest first, at most `limits.startsKept`. The last is the current one. */
  readonly ownStarts: readonly NodeStart[];
  /** The latest start that each peer has reported for itself. */
  readonly latestStartByPeer: ReadonlyMap<NodeId, NodeStart>;
};

const peers = list(record({ id: nodeId, start }), undefined, 'u16');

export const encodeKnownStarts = (known: KnownStarts): Uint8Array =>
  encode((to) => {
    starts.write(to, known.ownStarts);
    peers.write(
      to,
      [...known.latestStartByPeer].map(([id, start]) => ({ id, start })),
    );
  });

/** @throws ERR_BAD_FRAME if `bytes` is malformed. */
export const decodeKnownStarts = (bytes: Uint8Array): KnownStarts =>
  decode(bytes, 'the start history', (from) => {
    const ownStarts = starts.read(from);
    return {
      ownStarts,
      latestStartByPeer: new Map(peers.read(from).map(({ id, start }) => [id, start])),
    };
  });

const revertRecord = record({
  reverts,
  /** True until this node's log is known to have survived the latest revert. */
  isContested: flag,
  /** True if a member has contradicted this directory, and the node has not participated since. */
  isReverted: flag,
  /** The members that have not confirmed the latest start in which this node participated. */
  unconfirmedBy: list(nodeId, undefined, 'u16'),
});
/** The record of reverts that is stored in a data directory. */
export type RevertRecord = ReturnType<typeof revertRecord.read>;

export const emptyRevertRecord: RevertRecord = {
  reverts: { count: 0, after: { index: noIndex, term: noTerm } },
  isContested: false,
  isReverted: false,
  unconfirmedBy: [],
};

export const encodeRevertRecord = (it: RevertRecord): Uint8Array =>
  encode((to) => revertRecord.write(to, it));

/** @throws ERR_BAD_FRAME if `bytes` is malformed. */
export const decodeRevertRecord = (bytes: Uint8Array): RevertRecord =>
  decode(bytes, 'the record of reverts', revertRecord.read);
