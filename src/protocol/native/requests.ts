import { keyForms, limits, noLease } from '../../base/index.ts';
import type { OneOf, RecordOf } from '../table.ts';
import {
  byKind,
  bytes,
  countedList,
  enumOf,
  flag,
  kind,
  leaseId,
  list,
  logIndex,
  type MsgpackCodec,
  nodeId,
  oneOf,
  optional,
  orNull,
  sessionId,
  signed,
  type TrailingMsgpackCodec,
  text,
  unpack,
  unpackLazily,
  whole,
  withDefault,
} from './codecs.ts';
import { configFiles, configState, documentReports, unreadSettings } from './config.ts';
import { nativeProtocol } from './hello.ts';
import { pack } from './packer.ts';
import type { NativeOperation } from './types.ts';
import { change, changePurpose, compare, level, lineage, operation, position } from './values.ts';

/**
 * The consistency level of a read:
 *
 * - `rev` and `least` both `null`: linearizable, using a read barrier.
 * - `rev` set: the state at that revision, waiting for it if necessary.
 * - `least` set (and `rev` `null`): the node's local state, once it has reached revision `least`. 0
 *   accepts any state.
 */
const freshness = { rev: orNull(signed), least: withDefault(null, orNull(whole)) };

/** The fields that make a retried write idempotent. All are 0 without a session. */
const inSession = { session: sessionId, seq: whole, ackedBelow: whole };
export type InSession = RecordOf<typeof inSession>;

const tag = whole;

/** The last item that the client received. If it is set, the node ignores `offset`. */
const after: TrailingMsgpackCodec<string | null> = {
  ...withDefault(null, orNull(text)),
  isOmitted: (value) => (value ?? null) === null,
};

/** If true, the node sends no ERR_CANCELLED for the cancelled request. */
const isQuiet: TrailingMsgpackCodec<boolean> = {
  ...withDefault(false, flag),
  isOmitted: (value) => !value,
};

/** The id of the change that a write belongs to. */
const changeId = optional(text);
/** Ignored without an id. */
const purpose = optional(changePurpose);
const inChange = { changeId, purpose };

const transaction = {
  tag,
  compares: countedList(compare, limits.requestItemsMax),
  ifTrue: countedList(operation, limits.requestItemsMax),
  ifFalse: countedList(operation, limits.requestItemsMax),
  ...inSession,
  ...inChange,
};

/**
 * Each request is encoded as [verb, tag, ...]. Paths, globs and sizes are not validated here,
 * because an invalid one gets an error reply and must not close the connection.
 */
const requests = {
  get: kind(1, { tag, path: text, ...freshness }, (from) => ({
    kind: 'get',
    tag: from.unsignedInteger(),
    path: from.text(),
    rev: freshness.rev.read(from),
    least: freshness.least.read(from),
  })),
  /** `lease` is the lease to attach the file to, or 0 for none. */
  set: kind(
    2,
    {
      tag,
      path: text,
      body: bytes,
      rev: signed,
      ...inSession,
      lease: withDefault(noLease, leaseId),
      ...inChange,
    },
    (from) => ({
      kind: 'set',
      tag: from.unsignedInteger(),
      path: from.text(),
      body: from.binary(),
      rev: from.signedInteger(),
      session: sessionId.read(from),
      seq: from.unsignedInteger(),
      ackedBelow: from.unsignedInteger(),
      lease: from.valuesLeftInList === 0 ? noLease : leaseId.read(from),
      changeId: from.valuesLeftInList === 0 ? undefined : from.text(),
      purpose: purpose.read(from),
    }),
  ),
  delete: kind(3, { tag, path: text, rev: signed, ...inSession, ...inChange }),
  nop: kind(4, { tag, ...inSession }),
  rev: kind(5, { tag }),
  self: kind(6, { tag }),
  stat: kind(7, { tag, path: text, ...freshness }),
  /** Lists up to `limit` names in a directory, starting at `offset`. */
  list: kind(8, { tag, path: text, offset: signed, limit: whole, ...freshness, after }),
  /** Lists up to `limit` files that match a glob, in walk order, starting at `offset`. */
  walk: kind(9, { tag, glob: text, offset: signed, limit: whole, ...freshness, after }),
  /** Waits for the first matching event at or after `rev`. */
  wait: kind(10, { tag, glob: text, rev: signed }),
  /**
   * Streams every matching event from revision `from`. The node sends at most `credits` events
   * until the client grants more. With `previous`, each event includes the file's previous body.
   */
  watch: kind(11, {
    tag,
    glob: text,
    from: signed,
    credits: whole,
    previous: withDefault(false, flag),
    marksEntries: optional(flag),
    /** Ends the watch with ERR_COMPACTED unless this is the client's scope id. Requires `marksEntries`. */
    scopeId: optional(whole),
  }),
  /**
   * Grants `more` credits to the `watch` or `state` request `tag`. It has no reply, and is ignored
   * if that request has ended.
   */
  credit: kind(12, { tag, more: whole }),
  /**
   * Cancels the wait or watch `tag`, which then fails with ERR_CANCELLED unless `isQuiet` is set.
   * It has no reply, and is ignored if that request has ended.
   */
  cancel: kind(13, { tag, isQuiet }),
  status: kind(14, { tag }),
  members: kind(15, { tag }),
  /**
   * Adds the given node as a learner. The request is rejected as stale unless the membership is at
   * `membershipIndexSeen`.
   */
  join: kind(16, {
    tag,
    nodeId,
    address: text,
    clusterName: text,
    lineage: orNull(lineage),
    membershipIndexSeen: orNull(logIndex),
  }),
  change: kind(17, { tag, change, ifMembershipAt: orNull(position) }),
  ping: kind(18, { tag }),
  /** Creates a file named `prefix` plus its creation revision in 16 digits. */
  create: kind(19, { tag, prefix: text, body: bytes, lease: leaseId, ...inSession, ...inChange }),
  /** Adds `delta` to a file that contains an integer. A missing file counts as 0. */
  count: kind(20, { tag, path: text, delta: signed, rev: signed, ...inSession, ...inChange }),
  /** Applies one of two branches atomically. */
  transact: kind(21, transaction),
  /** Grants a lease. A nonzero `window` makes it a session that caches that many replies. */
  grant: kind(22, { tag, lengthMs: whole, window: whole, ...inSession }),
  /**
   * Ends a lease and deletes its files. `path` does not affect the write: it asks whether that file
   * is gone afterwards.
   */
  revoke: kind(23, { tag, lease: leaseId, ...inSession, path: optional(text) }),
  /**
   * Renews up to `limits.keepAliveLeasesMax` leases. With `renew` false, it only queries their
   * remaining time.
   */
  keepAlive: kind(24, { tag, leases: countedList(leaseId, limits.requestItemsMax), renew: flag }),
  /**
   * Returns a lease's length and up to `limit` of its files, starting at `offset`. Linearizable.
   */
  lease: kind(25, { tag, lease: leaseId, offset: signed, limit: whole }),
  health: kind(26, { tag }),
  /**
   * Transfers leadership to `to`, or to the best voter if it is `null`. Only the leader handles it.
   */
  transfer: kind(27, { tag, to: orNull(nodeId) }),
  /** Sets the node's log level, or only returns it if `level` is `null`. */
  logLevel: kind(28, { tag, level: orNull(level) }),
  /** Returns whether this node belongs to a cluster yet. The node replies immediately. */
  home: kind(29, { tag }),
  /**
   * Returns the committed entries after a position in the log of epoch `epochId`: up to `bytesMax`
   * bytes, or a single larger entry. It waits up to `waitMs` for entries. A replica passes its
   * advertised address in `replica`.
   */
  entries: kind(30, {
    tag,
    epochId: text,
    after: position,
    waitMs: whole,
    bytesMax: whole,
    replica: withDefault(null, orNull(text)),
  }),
  /**
   * Streams the latest snapshot. The node sends at most `credits` chunks until the client grants
   * more.
   */
  state: kind(31, { tag, credits: whole }),
  /** Raises the cluster to the newest behaviour version, if all members support it. */
  finishUpgrade: kind(32, { tag }),
  /**
   * Takes the next `count` keys of a space. `form`, `start` and `skip` configure a new space.
   * Operators use `begin` to set where the space continues.
   */
  keys: kind(33, {
    tag,
    space: text,
    count: whole,
    form: orNull(enumOf(keyForms)),
    start: orNull(whole),
    skip: orNull(whole),
    begin: orNull(whole),
    ...inSession,
  }),
  /** A write forwarded by a replica, as an encoded `CommandEnvelope` whose origin is ignored. */
  relay: kind(34, { tag, command: bytes }),
  /** Lists this node's client connections, except the caller's. */
  connections: kind(35, { tag }),
  /**
   * Closes the connections from an address, or only the one from `port`. It never closes the
   * caller's.
   */
  disconnect: kind(36, { tag, address: text, port: orNull(whole) }),
  /** Passes a read barrier. Unlike `rev`, it also covers entries that take no revision. */
  barrier: kind(37, { tag }),
  /**
   * One step of deleting the files below a directory: up to `limit` files, starting at `from`. Files
   * written after revision `upTo` are kept. With `isCheck`, nothing is deleted.
   */
  deleteTree: kind(38, {
    tag,
    path: text,
    from: orNull(text),
    upTo: orNull(whole),
    limit: whole,
    isCheck: flag,
    ...inSession,
    ...inChange,
  }),
  /** Grants a lease and creates a file on it, like `grant` followed by `create`. */
  enqueue: kind(39, { tag, prefix: text, body: bytes, lengthMs: whole, ...inSession }),
  /** Returns a page of the leases and sessions. `after` is the `next` of the previous page. */
  leaseList: kind(40, { tag, after: orNull(leaseId) }),
  /**
   * Returns a page of the memory usage at and below `path`, down to `depth` levels. `after` is the
   * `next` of the previous page.
   */
  usage: kind(41, { tag, path: text, depth: whole, after: orNull(text) }),
  /** Returns a page of the changes after a point in the past. See `HistoryQuery`. */
  history: kind(42, {
    tag,
    glob: text,
    unit: enumOf(['revision', 'etcdRevision', 'time', 'oldest']),
    after: whole,
    includesBodies: flag,
    allowsGaps: optional(flag),
    allowsBusyGaps: optional(flag),
  }),
  /** Returns a page of this node's lost values. See `LostValuesQuery`. */
  lostValues: kind(43, { tag, recheck: enumOf(['none', 'lost', 'all']), from: whole }),
  /** Like `count`, but creates a missing file on a new lease, which ends with the file. */
  expiringCount: kind(44, {
    tag,
    path: text,
    delta: signed,
    rev: signed,
    lengthMs: whole,
    ...inSession,
    ...inChange,
  }),
  /** Registers a program that follows the configuration at `path`, until it is cancelled. */
  followConfig: kind(45, { tag, id: text, path: text, state: configState }),
  /**
   * Updates the state of the `followConfig` request `tag`. Unless `probeId` is 0, it also responds to that
   * probe, which it rejects if there is a `problem`. It has no reply.
   */
  reportConfig: kind(46, {
    tag,
    state: configState,
    probeId: whole,
    problem: orNull(text),
    unread: unreadSettings,
    documents: documentReports,
  }),
  /** See `ConfigQuery`. With `hopsLeft`, it covers only this node and that many levels of replicas. */
  surveyConfig: kind(47, {
    tag,
    files: configFiles,
    isOffer: flag,
    revision: whole,
    waitMs: whole,
    hopsLeft: orNull(whole),
    isForLeases: optional(flag),
  }),
  /** Returns the quotas of the directories that the client may read in full. */
  quotas: kind(48, { tag }),
  /** Closes the connections of an account to this node. */
  disconnectAccount: kind(49, { tag, name: text }),
};

/**
 * A write with a time to live has a verb of its own, so that a node without them answers ERR_UNKNOWN_VERB
 * instead of closing the connection. It decodes to the plain kind of request.
 */
const requestsWithTtl = {
  set: kind(
    50,
    { tag, path: text, body: bytes, rev: signed, ttlMs: whole, ...inSession, ...inChange },
    (from) => ({
      kind: 'set',
      tag: from.unsignedInteger(),
      path: from.text(),
      body: from.binary(),
      rev: from.signedInteger(),
      ttlMs: from.unsignedInteger(),
      session: sessionId.read(from),
      seq: from.unsignedInteger(),
      ackedBelow: from.unsignedInteger(),
      lease: noLease,
      changeId: changeId.read(from),
      purpose: purpose.read(from),
    }),
  ),
  create: kind(51, {
    tag,
    prefix: text,
    body: bytes,
    lease: leaseId,
    ttlMs: whole,
    ...inSession,
    ...inChange,
  }),
  count: kind(52, {
    tag,
    path: text,
    delta: signed,
    rev: signed,
    ttlMs: whole,
    isWindow: flag,
    ...inSession,
    ...inChange,
  }),
  transact: kind(53, transaction),
};

/**
 * A request that this release does not recognise. It gets ERR_UNKNOWN_VERB and is never encoded.
 */
type UnknownRequest = { readonly kind: 'unknown'; readonly tag: number; readonly verb: number };
type WithTtl<Request> = Request extends { readonly kind: 'set' | 'create' | 'count' }
  ? Request & Pick<Extract<NativeOperation, { kind: 'count' }>, 'ttlMs' | 'isWindow'>
  : Request;
export type NativeRequest = WithTtl<OneOf<typeof requests>> | UnknownRequest;

const verbsWithTtl = byKind(requestsWithTtl, (verb, from): UnknownRequest => {
  const tag = from.unsignedInteger();
  from.skipRestOfList();
  return { kind: 'unknown', tag, verb };
});
const plainRequest = oneOf(requests, verbsWithTtl.read);

const hasTtl = (it: NativeRequest | NativeOperation): boolean =>
  it.kind === 'transact'
    ? it.ifTrue.some(hasTtl) || it.ifFalse.some(hasTtl)
    : (it as { readonly ttlMs?: number }).ttlMs !== undefined;

const request: MsgpackCodec<NativeRequest> = {
  write(to, value) {
    if (!hasTtl(value)) return plainRequest.write(to, value);
    const withTtl = value as OneOf<typeof requestsWithTtl>;
    const { number, write } = verbsWithTtl.kindOf(withTtl);
    write(to, withTtl, number);
  },
  read: plainRequest.read as MsgpackCodec<NativeRequest>['read'],
};

const message = list(request, limits.requestsPerConnectionMax);

/** Encodes requests as one message. */
export const encodeRequests = (
  requests: readonly NativeRequest[],
  version: number = nativeProtocol.newest,
): Uint8Array => pack(version, (to) => message.write(to, requests));

/**
 * Decodes the requests of one message. Bodies are views of `bytes`, so the caller must not reuse
 * its buffer.
 *
 * @throws ERR_BAD_FRAME if the message is malformed. The caller must then close the connection.
 */
export const decodeRequests = (bytes: Uint8Array): readonly NativeRequest[] =>
  unpack(bytes, 'a request', message.read);

/**
 * Like `decodeRequests`, but returns a function that decodes the next request, or returns `null`
 * after the last. It may throw ERR_BAD_FRAME.
 */
export const decodeRequestsLazily = (bytes: Uint8Array): (() => NativeRequest | null) =>
  unpackLazily(bytes, 'a request', request, limits.requestsPerConnectionMax);
