import { keyForms, limits, noLease } from '../../base/index.ts';
import type { Of, OneOf } from '../table.ts';
import { nativeProtocol, resumablePagesVersion } from './hello.ts';
import {
  bytes,
  countedList,
  flag,
  kind,
  type LastPart,
  leaseId,
  list,
  logIndex,
  nodeId,
  oneOf,
  orNull,
  pack,
  sessionId,
  signed,
  text,
  unless,
  unpack,
  unpackLazily,
  whole,
  word,
} from './parts.ts';
import { change, compare, level, lineage, operation, position } from './values.ts';

/**
 * How fresh a read has to be.
 *
 * `rev: null`, `least: null`: the newest state, behind a read barrier (linearizable). A `rev`: that
 * state, waited for when it is still to come. A `least` (then `rev` is `null`): the node alone answers
 * from its newest state, as soon as that holds revision `least`; 0 takes whatever is there.
 */
const freshness = { rev: orNull(signed), least: unless(null, orNull(whole)) };

/** What makes a repeated write harmless. All 0: no session. */
const inSession = { session: sessionId, seq: whole, ackedBelow: whole };
export type InSession = Of<typeof inSession>;

const tag = whole;

/** The last item that the client has. It takes the place of `offset`, which only older nodes use. */
const after: LastPart<string | null> = {
  ...unless(null, orNull(text)),
  isLeftOut: (value, { version }) => (value ?? null) === null || version < resumablePagesVersion,
};

/**
 * The requests: [verb, tag, ...]. Paths and globs are as the client sent them, unchecked: a bad one is
 * answered, not a reason to close. So are sizes within a frame.
 */
const requests = {
  get: kind(1, { tag, path: text, ...freshness }, (from) => ({
    kind: 'get',
    tag: from.whole(),
    path: from.text(),
    rev: freshness.rev.read(from),
    least: freshness.least.read(from),
  })),
  /** `lease`: the one that the file goes with from now on; 0: none. */
  set: kind(
    2,
    { tag, path: text, body: bytes, rev: signed, ...inSession, lease: unless(noLease, leaseId) },
    (from) => ({
      kind: 'set',
      tag: from.whole(),
      path: from.text(),
      body: from.binary(),
      rev: from.signed(),
      session: sessionId.read(from),
      seq: from.whole(),
      ackedBelow: from.whole(),
      lease: from.left === 0 ? noLease : leaseId.read(from),
    }),
  ),
  delete: kind(3, { tag, path: text, rev: signed, ...inSession }),
  nop: kind(4, { tag, ...inSession }),
  rev: kind(5, { tag }),
  self: kind(6, { tag }),
  stat: kind(7, { tag, path: text, ...freshness }),
  /** Names in a directory, from the `offset`-th on, at most `limit`. */
  list: kind(8, { tag, path: text, offset: signed, limit: whole, ...freshness, after }),
  /** Files a glob matches, in walk order, from the `offset`-th on, at most `limit`. */
  walk: kind(9, { tag, glob: text, offset: signed, limit: whole, ...freshness, after }),
  /** The first matching event at or after `rev`. */
  wait: kind(10, { tag, glob: text, rev: signed }),
  /**
   * Every matching event from `from` on. The node sends at most `credits` events until given more.
   * `previous`: each with the body that the file had before it.
   */
  watch: kind(11, {
    tag,
    glob: text,
    from: signed,
    credits: whole,
    previous: unless(false, flag),
  }),
  /** `more` credits for the watch or state `tag`. Has no reply; nothing happens when that has ended. */
  credit: kind(12, { tag, more: whole }),
  /** Ends the wait or watch `tag`, which is answered ERR_CANCELLED. No reply of its own, nor for one that has ended. */
  cancel: kind(13, { tag }),
  status: kind(14, { tag }),
  members: kind(15, { tag }),
  /** Take this node in as a learner. `membershipIndexSeen`: refused as stale unless the membership stands there. */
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
  /** A new file whose name is `prefix` and the revision it takes, in 16 digits. */
  create: kind(19, { tag, prefix: text, body: bytes, lease: leaseId, ...inSession }),
  /** Adds `delta` to a file that holds a whole number; a missing one counts as 0. */
  count: kind(20, { tag, path: text, delta: signed, rev: signed, ...inSession }),
  /** One of two branches, whole or not at all. */
  transact: kind(21, {
    tag,
    compares: countedList(compare, limits.requestItemsMax),
    ifTrue: countedList(operation, limits.requestItemsMax),
    ifFalse: countedList(operation, limits.requestItemsMax),
    ...inSession,
  }),
  /** A lease; with a `window` of requests whose answers are kept it is a session, 0: it is none. */
  grant: kind(22, { tag, lengthMs: whole, window: whole, ...inSession }),
  /** Ends a lease, and with it its files. */
  revoke: kind(23, { tag, lease: leaseId, ...inSession }),
  /** A sign of life for leases, at most `limits.keepAliveLeasesMax`; without `renew` only the question. */
  keepAlive: kind(24, { tag, leases: countedList(leaseId, limits.requestItemsMax), renew: flag }),
  /** A lease's length and its files, from the `offset`-th on, at most `limit`. Linearizable. */
  lease: kind(25, { tag, lease: leaseId, offset: signed, limit: whole }),
  health: kind(26, { tag }),
  /** Leadership goes to `to`, or to the best voter. Only the leader does it. */
  transfer: kind(27, { tag, to: orNull(nodeId) }),
  /** How much this process logs from now on; `null`: only the question. */
  logLevel: kind(28, { tag, level: orNull(level) }),
  /** Which cluster this very node belongs to, if any yet. Answered at once. */
  home: kind(29, { tag }),
  /**
   * Committed entries after a position in the log of epoch `epochId`, `bytesMax` of them or a single larger one, as
   * soon as there are any; none after `waitMs`. `replica`: where others reach the replica that asks.
   */
  entries: kind(30, {
    tag,
    epochId: text,
    after: position,
    waitMs: whole,
    bytesMax: whole,
    replica: unless(null, orNull(text)),
  }),
  /** The newest snapshot, of which at most `credits` pieces are sent until given more. */
  state: kind(31, { tag, credits: whole }),
  /** The cluster follows the newest rules from now on, if all members know them. */
  finishUpgrade: kind(32, { tag }),
  /**
   * The next `count` keys of a space. `form`, `start`, `skip`: of a new one. `begin`: where it goes on, whatever was given;
   * for operators.
   */
  keys: kind(33, {
    tag,
    space: text,
    count: whole,
    form: orNull(word(keyForms)),
    start: orNull(whole),
    skip: orNull(whole),
    begin: orNull(whole),
    ...inSession,
  }),
  /** What a client asked of the replica that asks here: an encoded `CommandEnvelope`, of which the origin counts for nothing. */
  relay: kind(34, { tag, command: bytes }),
  /** The connections of clients to this very node, but for the one that asks. */
  connections: kind(35, { tag }),
  /** Closes those from an address, or the one from its `port`, but never the one that asks. */
  disconnect: kind(36, { tag, address: text, port: orNull(whole) }),
};

/** A request this version does not know: answered ERR_UNKNOWN_VERB. Never encoded. */
type UnknownRequest = { readonly kind: 'unknown'; readonly tag: number; readonly verb: number };
export type NativeRequest = OneOf<typeof requests> | UnknownRequest;

const request = oneOf(requests, (verb, from): UnknownRequest => {
  const tag = from.whole();
  from.skipRest();
  return { kind: 'unknown', tag, verb };
});

const message = list(request, limits.requestsPerConnectionMax);

/** One message of these requests, in this order. */
export const encodeRequests = (
  requests: readonly NativeRequest[],
  version: number = nativeProtocol.newest,
): Uint8Array => pack(version, (to) => message.write(to, requests));

/**
 * The requests of one message, in order. Bodies are views of `bytes`, whose buffer belongs to the
 * receiver from here on.
 *
 * @throws ERR_BAD_FRAME when they are not a list of requests: the connection is to be closed.
 */
export const decodeRequests = (bytes: Uint8Array): readonly NativeRequest[] =>
  unpack(bytes, 'a request', message.read);

/** Like `decodeRequests`, but each request is decoded by calling its function, in order, which may throw the same. */
export const decodeRequestsLazily = (bytes: Uint8Array): readonly (() => NativeRequest)[] =>
  unpackLazily(bytes, 'a request', request, limits.requestsPerConnectionMax);
