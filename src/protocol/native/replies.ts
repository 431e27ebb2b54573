import { type ErrorCode, isErrorCode, keyForms, limits } from '../../base/index.ts';
import type { OneOf } from '../table.ts';
import { fanOut } from './fan-out.ts';
import { nativeProtocol } from './hello.ts';
import {
  bytes,
  flag,
  kind,
  later,
  leaseId,
  list,
  nodeId,
  oneOf,
  orNull,
  pack,
  revision,
  signed,
  text,
  unpack,
  whole,
  word,
} from './parts.ts';
import {
  by,
  clockPair,
  connection,
  digest,
  entries,
  event,
  file,
  health,
  level,
  lineage,
  membership,
  position,
  report,
  result,
} from './values.ts';

/**
 * `at`: the revision of the state that was read. `ageMs`, only when the request had a `least`: for how
 * long the node has not heard of a leader in office or, as the leader, of a majority; `null`: it knows of none,
 * or has not caught up with it.
 */
const read = { tag: whole, at: revision };
const ageMs = orNull(whole);

const tag = whole;

const error = kind(0, {
  tag,
  code: text,
  /** For people. */
  detail: text,
  /** May differ from the code's usual one: what is certain is said here. */
  effect: word(['none', 'unknown']),
  /** Where a leader is, if that helps. */
  leaderAddress: orNull(text),
  /** The oldest revision that can still be read, with ERR_COMPACTED. */
  oldest: orNull(revision),
  /** The revision a refused write took, or the one the answer is true at. */
  revision: orNull(revision),
});

/** To get. A missing file: revisions 0, no lease and no bytes. */
const value = kind(
  1,
  { ...read, revision, body: bytes, created: revision, lease: leaseId, ageMs, by },
  (from) => ({
    kind: 'value',
    tag: from.whole(),
    at: revision.read(from),
    revision: revision.read(from),
    body: from.binary(),
    created: revision.read(from),
    lease: leaseId.read(from),
    ageMs: ageMs.read(from),
    by: by.read(from),
  }),
);

/** By hand, since by the table it takes a node a twentieth of a get. */
const writeValue: typeof value.write = (to, it) => {
  const author = by.isLeftOut(it.by, to) ? null : it.by;
  to.list(author === null ? 8 : 9);
  to.number(value.number);
  to.number(it.tag);
  to.number(it.at);
  to.number(it.revision);
  to.binary(it.body);
  to.number(it.created);
  to.number(it.lease);
  ageMs.write(to, it.ageMs);
  if (author !== null) by.write(to, author);
};

/** The replies: [kind, tag, ...]. */
const kinds = {
  /** Also the end of a watch. */
  error: { ...error, read: (...from: Parameters<typeof error.read>) => known(error.read(...from)) },
  value: { ...value, write: writeValue },
  /** To set, delete, nop, revoke: the tree's after it. To rev: the present one. */
  revision: kind(2, { tag, revision }, (from) => ({
    kind: 'revision',
    tag: from.whole(),
    revision: revision.read(from),
  })),
  self: kind(3, { tag, nodeId }),
  /** To stat. `count`: a file's bytes, a directory's names, 0 for nothing. `revision`, `created`: of a file, else 0. */
  stat: kind(4, {
    ...read,
    what: word(['missing', 'file', 'directory']),
    revision,
    count: whole,
    created: revision,
    lease: leaseId,
    ageMs,
    by,
  }),
  /** To list. `more`: names may follow these. */
  names: kind(5, { ...read, names: list(text), more: flag, ageMs }),
  /** To walk. */
  files: kind(6, { ...read, files: list(file), more: flag, ageMs }),
  /** To wait. */
  event: kind(7, { tag, event }),
  /**
   * To watch, many times. All matching events up to `progress` have been sent with or before this. No
   * events: a mark, sent now and then while others change, so that the client may go on from there.
   */
  events: kind(8, { tag, progress: revision, events: list(event) }),
  status: kind(9, { tag, report }),
  /** To members, join, change, transfer and finishUpgrade: the membership in force afterwards, and whose it is. */
  members: kind(10, {
    tag,
    clusterName: text,
    lineage: orNull(lineage),
    membership,
    membershipAt: position,
  }),
  /** To ping. */
  pong: kind(11, { tag }),
  /** To create: the file it made. */
  created: kind(12, { tag, path: text, revision }),
  /** To count: what the file holds now. */
  counted: kind(13, { tag, value: signed, revision }),
  /** To transact. `succeeded`: all compares held. One result an operation of the branch, in order. */
  decided: kind(14, { tag, succeeded: flag, revision, results: list(result) }),
  /** To grant. `leftMs`: what the client may rely on from the moment it first sent the request. */
  lease: kind(15, { tag, lease: leaseId, lengthMs: whole, leftMs: whole }),
  /** To keepAlive: for each lease, in order, how long it lasts from the sending on; 0: it is not there. */
  leases: kind(16, { tag, leftMs: list(whole) }),
  /** To lease. `more`: paths follow these. */
  leaseFiles: kind(17, { ...read, lengthMs: whole, paths: list(text), more: flag }),
  health: kind(18, { tag, report, health }),
  /** To logLevel: the one in force. */
  logLevel: kind(19, { tag, level }),
  /** To home: `NodeHome`. */
  home: kind(20, { tag, nodeId, belongs: flag, seeds: list(text, limits.votersMax) }),
  /** To entries: `LogEntries` of the client library. */
  entries: kind(21, {
    tag,
    outcome: word(['entries', 'compacted', 'diverged']),
    entries,
    committed: position,
    digests: list(digest),
    clock: orNull(clockPair),
    ageMs,
    clusterName: text,
    lineage: orNull(lineage),
    leads: flag,
    /** Who leads, as far as it is known. */
    leader: later(9, nodeId),
    /** The replicas through which the log came here, this node first. */
    via: later(9, list(nodeId)),
  }),
  /** To state, until all `size` bytes were sent. `meta`: what the snapshot stands for, with the first piece. */
  piece: kind(22, { tag, position: whole, size: whole, meta: orNull(bytes), bytes }),
  /** To keys: `KeySet` of the client library. */
  keys: kind(23, {
    tag,
    revision,
    form: word(keyForms),
    first: whole,
    random: whole,
    count: whole,
  }),
  /** To relay: the tree's own answer, as a snapshot has it. */
  relayed: kind(24, { tag, reply: bytes }),
  /** To connections: all there are. To disconnect: those that it closed. */
  connections: kind(25, { tag, connections: list(connection) }),
};

export type NativeReply = OneOf<typeof kinds>;

/**
 * A code of a newer release is taken for what its effect says: the caller learns whether the request
 * may have been applied, and reads the rest in the detail.
 */
function known({ code, detail, ...reply }: ReturnType<typeof error.read>) {
  if (isErrorCode(code)) return { ...reply, code, detail };
  const instead: ErrorCode =
    reply.effect === 'unknown' ? 'ERR_OUTCOME_UNKNOWN' : 'ERR_BAD_ARGUMENT';
  return { ...reply, code: instead, detail: `${code}: ${detail}` };
}

const message = list(oneOf(kinds), limits.batchRepliesMax);

/**
 * One message of these replies, in this order, for a client that speaks `version`: the one of its
 * welcome. Whoever batches keeps a message within `limits.batchBytesMax`; a single reply is always
 * within a frame.
 */
export const encodeReplies = (
  replies: readonly NativeReply[],
  version: number = nativeProtocol.newest,
): Uint8Array =>
  replies.length > 0 && replies.every(tellsOneEvent)
    ? fanOut(kinds.events.number, replies, version)
    : pack(version, (to) => message.write(to, replies));

const tellsOneEvent = (reply: NativeReply): reply is Extract<NativeReply, { kind: 'events' }> =>
  reply.kind === 'events' && reply.events.length === 1;

/**
 * The replies of one message, in order. Bodies are views of `bytes`, whose buffer belongs to the
 * receiver from here on.
 *
 * @throws ERR_BAD_FRAME when they are not a list of replies: the connection is to be closed.
 */
export const decodeReplies = (bytes: Uint8Array): readonly NativeReply[] =>
  unpack(bytes, 'a reply', message.read);
