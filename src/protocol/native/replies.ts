import { type ErrorCode, isErrorCode, keyForms, limits } from '../../base/index.ts';
import type { OneOf } from '../table.ts';
import {
  bytes,
  enumOf,
  flag,
  kind,
  leaseId,
  list,
  nodeId,
  oneOf,
  optional,
  orNull,
  record,
  revision,
  signed,
  since,
  skippable,
  text,
  unpack,
  whole,
} from './codecs.ts';
import { configFiles, configPrograms, uncheckedNodes } from './config.ts';
import { fileList } from './file-list.ts';
import {
  by,
  clockPair,
  connection,
  digest,
  entries,
  event,
  health,
  leaseEntry,
  level,
  lineage,
  lostValue,
  membership,
  pastChange,
  position,
  quotaEntry,
  report,
  result,
  usageEntry,
  writtenBy,
} from './values.ts';

/**
 * Common fields of read replies. `at` is the revision that was read. `ageMs` is set only if the
 * request had `least`: it is the time since the node's state was last known to be current. It is
 * `null` if the node cannot tell, as on a member without a leader.
 */
const read = { tag: whole, at: revision };
const ageMs = orNull(whole);
const isGone = optional(flag);
/** The node's estimate of the cluster time, if a file in the reply has an expiry. */
const clusterMs = optional(whole);

const tag = whole;

const error = kind(0, {
  tag,
  code: text,
  /** A human-readable description. */
  detail: text,
  /** Whether the request may have taken effect. This overrides the code's default. */
  effect: enumOf(['none', 'unknown']),
  /** The leader's address, if that is useful to the client. */
  leaderAddress: orNull(text),
  /** With ERR_COMPACTED, the oldest revision that can still be read. */
  oldest: orNull(revision),
  /** The revision that a rejected write consumed, or the revision at which the error applies. */
  revision: orNull(revision),
});

/** Reply to `get`. A missing file has revisions of 0, no lease and an empty body. */
const value = kind(
  1,
  { ...read, revision, body: bytes, created: revision, lease: leaseId, ageMs, by, clusterMs },
  (from) => ({
    kind: 'value',
    tag: from.unsignedInteger(),
    at: revision.read(from),
    revision: revision.read(from),
    body: from.binary(),
    created: revision.read(from),
    lease: leaseId.read(from),
    ageMs: ageMs.read(from),
    by: by.read(from),
    clusterMs: clusterMs.read(from),
  }),
);

/** Hand-written, because the table-driven encoder takes 5 % of the time of a `get`. */
const writeValue: typeof value.write = (to, reply) => {
  if (reply.clusterMs !== undefined) return value.write(to, reply, value.number);
  const author = by.isOmitted(reply.by, to) ? null : reply.by;
  to.beginList(author === null ? 8 : 9);
  to.number(value.number);
  to.number(reply.tag);
  to.number(reply.at);
  to.number(reply.revision);
  to.binary(reply.body);
  to.number(reply.created);
  to.number(reply.lease);
  ageMs.write(to, reply.ageMs);
  if (author !== null) by.write(to, author);
};

/** Each reply is encoded as [kind, tag, ...]. */
const kinds = {
  /** An error also ends a watch. */
  error: {
    ...error,
    read: (...from: Parameters<typeof error.read>) => normaliseErrorCode(error.read(...from)),
  },
  value: { ...value, write: writeValue },
  /**
   * Reply to `set`, `delete`, `nop` and `revoke` (the revision afterwards), and to `rev` (the
   * current revision). `isGone` is true if the node has verified that no file remains at the `path`
   * of a `revoke`.
   */
  revision: kind(2, { tag, revision, isGone }, (from) => ({
    kind: 'revision',
    tag: from.unsignedInteger(),
    revision: revision.read(from),
    isGone: isGone.read(from),
  })),
  self: kind(3, { tag, nodeId }),
  /**
   * Reply to `stat`. `count` is a file's size, a directory's number of children, or 0 for a missing
   * path. `revision` and `created` are 0 except for files.
   */
  stat: kind(4, {
    ...read,
    what: enumOf(['missing', 'file', 'directory']),
    revision,
    count: whole,
    created: revision,
    lease: leaseId,
    ageMs,
    by,
    clusterMs,
  }),
  /** Reply to `list`. `more` is true if further names may follow. */
  names: kind(5, { ...read, names: list(text), more: flag, ageMs }),
  /** Reply to `walk`. */
  files: kind(6, {
    ...read,
    files: fileList,
    more: flag,
    ageMs,
    /** Identifies the read permissions that filtered this page. Absent means 0, which is unrestricted. */
    scopeId: optional(whole),
    /** Requires `scopeId`. */
    clusterMs,
  }),
  /** Reply to `wait`. */
  event: kind(7, { tag, event }),
  /**
   * Sent repeatedly for a `watch`. All matching events up to `progress` have been sent, in this or
   * an earlier reply. A reply without events is a progress notification, sent periodically while
   * other paths change, from which the client can resume.
   */
  events: kind(8, {
    tag,
    progress: revision,
    events: list(event),
    /** The last revision of each event's log entry. Absent unless requested, or if each event ends its entry. */
    entryEnds: optional(list(revision)),
  }),
  status: kind(9, { tag, report }),
  /**
   * Reply to `members`, `join`, `change`, `transfer` and `finishUpgrade`: the resulting membership
   * and the cluster's identity.
   */
  members: kind(10, {
    tag,
    clusterName: text,
    lineage: orNull(lineage),
    membership,
    membershipAt: position,
  }),
  pong: kind(11, { tag }),
  /** Reply to `create`: the new file. */
  created: kind(12, { tag, path: text, revision }),
  /** Reply to `count`: the counter's new value and, after a count with a `ttlMs`, its remaining time if it expires. */
  counted: kind(13, { tag, value: signed, revision, leftMs: optional(whole) }),
  /**
   * Reply to `transact`. `succeeded` is true if all comparisons matched. There is one result per
   * operation of the branch, in order.
   */
  decided: kind(14, { tag, succeeded: flag, revision, results: list(result) }),
  /**
   * Reply to `grant`. `leftMs` is the guaranteed lifetime, measured from when the client first sent
   * the request.
   */
  lease: kind(15, { tag, lease: leaseId, lengthMs: whole, leftMs: whole }),
  /**
   * Reply to `keepAlive`: each lease's lifetime from when the request was sent, in request order,
   * or 0 if the lease does not exist.
   */
  leases: kind(16, { tag, leftMs: list(whole) }),
  /** Reply to `lease`. `more` is true if further paths follow. */
  leaseFiles: kind(17, { ...read, lengthMs: whole, paths: list(text), more: flag }),
  health: kind(18, { tag, report, health }),
  /** Reply to `logLevel`: the current level. */
  logLevel: kind(19, { tag, level }),
  /** Reply to `home`. See `NodeHome`. */
  home: kind(20, {
    tag,
    nodeId,
    belongs: flag,
    seeds: list(text, limits.votersMax),
    etcdSnapshot: orNull(text),
    seedVote: orNull(text),
    etcdDigest: orNull(text),
    seedReport: optional(
      record({
        address: text,
        count: whole,
        nodes: list(text, limits.seedAddressesMax),
        isSettled: flag,
        vote: orNull(nodeId),
      }),
    ),
  }),
  /** Reply to `entries`. See `LogEntries` in the client library. */
  entries: kind(21, {
    tag,
    outcome: enumOf(['entries', 'compacted', 'diverged']),
    entries,
    committed: position,
    digests: list(digest),
    clock: orNull(clockPair),
    ageMs,
    clusterName: text,
    lineage: orNull(lineage),
    leads: flag,
    /** The leader, if known. */
    leader: orNull(nodeId),
    /** The replicas that relayed the log, starting with this node. */
    via: orNull(list(nodeId)),
  }),
  /**
   * Sent repeatedly for `state`, until all `size` bytes are transferred. The first chunk carries
   * the snapshot metadata in `meta`.
   */
  piece: kind(22, { tag, position: whole, size: whole, meta: orNull(bytes), bytes }),
  /** Reply to `keys`. See `KeySet` in the client library. */
  keys: kind(23, {
    tag,
    revision,
    form: enumOf(keyForms),
    first: whole,
    random: whole,
    count: whole,
  }),
  /** Reply to `relay`: the tree's reply, in snapshot encoding. */
  relayed: kind(24, { tag, reply: bytes }),
  /** Reply to `connections` (all connections) and both `disconnect` requests (the closed ones). */
  connections: kind(25, { tag, connections: list(connection) }),
  /** Reply to `barrier`: the log index that the node has applied. */
  index: kind(26, { tag, index: whole }),
  /**
   * Reply to `deleteTree`: the step deleted `count` files and passed `kept` newer ones. The next
   * step starts at `next`, which is `null` at the end of the subtree.
   */
  deleted: kind(27, {
    tag,
    revision,
    count: whole,
    kept: whole,
    firstKept: orNull(text),
    next: orNull(text),
  }),
  /**
   * Reply to `enqueue`. `revision` names the new file. `previous` names the one before it, and is 0
   * if there is none and `null` if it is unknown.
   */
  enqueued: kind(28, { tag, revision, lease: leaseId, previous: orNull(whole) }),
  /** Reply to `leaseList`. `next` is `null` on the last page. */
  leaseList: kind(29, { tag, leases: list(leaseEntry), next: orNull(leaseId) }),
  /**
   * Reply to `usage`. The usage of a path is the sum of the entries at and below it, on all pages.
   * `next` is `null` on the last page.
   */
  usage: kind(30, { tag, entries: list(usageEntry), next: orNull(text) }),
  /** Reply to `history`. See `HistoryPage`. */
  history: kind(31, {
    tag,
    after: whole,
    through: whole,
    changes: list(pastChange),
    completeAfter: whole,
    reader: record({ name: text, address: text }),
    busy: skippable(
      record({
        gaps: list(record({ path: text, first: whole, last: whole })),
        writes: list(
          record({ path: text, revision: whole, changeId: text, by: orNull(writtenBy) }),
        ),
      }),
    ),
    passedExpiry: since(19, whole),
  }),
  /** Reply to `lostValues`. See `LostValuesPage`. */
  lostValues: kind(32, {
    tag,
    isBusy: flag,
    isRepairing: flag,
    blocksLog: flag,
    pending: list(text),
    total: whole,
    values: list(lostValue),
  }),
  /** Sent for `followConfig` at once, and whenever the node loses or regains contact with a leader. */
  configNotice: kind(33, { tag, isStale: flag }),
  /** Sent for `followConfig` in each survey, with the offered files that the program may read. */
  configProbe: kind(34, {
    tag,
    probeId: whole,
    files: configFiles,
    isOffer: flag,
    revision: whole,
    waitMs: whole,
  }),
  /** Reply to `surveyConfig`. */
  configSurvey: kind(35, {
    tag,
    programs: configPrograms,
    unchecked: uncheckedNodes,
    replicas: list(text),
  }),
  /** Reply to `quotas`. */
  quotas: kind(36, { tag, quotas: list(quotaEntry) }),
};

export type NativeReply = OneOf<typeof kinds>;

/**
 * Maps an unknown error code from a newer release to a known code with the same effect. The caller
 * still learns whether the request may have been applied, and the original code is kept in the
 * detail.
 */
function normaliseErrorCode({ code, detail, ...reply }: ReturnType<typeof error.read>) {
  if (isErrorCode(code)) return { ...reply, code, detail };
  const fallback: ErrorCode =
    reply.effect === 'unknown' ? 'ERR_OUTCOME_UNKNOWN' : 'ERR_BAD_ARGUMENT';
  return { ...reply, code: fallback, detail: `${code}: ${detail}` };
}

export const replyList = list(oneOf(kinds), limits.batchRepliesMax);
export const eventsKindNumber = kinds.events.number;

/**
 * Decodes the replies of one message. Bodies are views of `bytes`, so the caller must not reuse its
 * buffer.
 *
 * @throws ERR_BAD_FRAME if the message is malformed. The caller must then close the connection.
 */
export const decodeReplies = (bytes: Uint8Array): readonly NativeReply[] =>
  unpack(bytes, 'a reply', replyList.read);
