import {
  joined,
  type LeaseId,
  type Lineage,
  limits,
  logLevels,
  type Membership,
  membersOf,
  noLease,
} from '../../base/index.ts';
import type { Alarm } from '../../core/health/index.ts';
import { entryLengthAt } from '../entry.ts';
import {
  bootNumber,
  bytes,
  clusterId,
  flag,
  kind,
  type LastPart,
  later,
  leaseId,
  list,
  logIndex,
  nodeId,
  oneOf,
  orNull,
  type Part,
  record,
  revision,
  signed,
  term,
  text,
  unless,
  whole,
  word,
} from './parts.ts';
import type {
  BackupHealth,
  ClockPair,
  ConnectionReport,
  LogDigest,
  LogPosition,
  MemberChange,
  MemberHealth,
  NativeCompare,
  NativeEvent,
  NativeFile,
  NativeOperation,
  NativeRelation,
  NativeResult,
  NodeHealth,
  NodeReport,
  OldSecret,
  WrittenBy,
} from './types.ts';

export const lineage: Part<Lineage> = record({ clusterId, epoch: whole, epochId: text });

export const position: Part<LogPosition> = record({ index: logIndex, term });

/**
 * Concatenated entries, each of which contains its length. Encoding them as separate msgpack values
 * took ten times as long.
 */
export const entries: Part<readonly Uint8Array[]> = {
  write(to, values) {
    to.binary(joined(values));
  },
  read(from) {
    const all = from.binary();
    const values: Uint8Array[] = [];
    for (let at = 0; at < all.length; ) {
      const length = entryLengthAt(all, at);
      if (at + length > all.length) from.fail('truncated entry');
      values.push(all.subarray(at, at + length));
      at += length;
    }
    return values;
  },
};

/** The state digest that a majority of voters agreed on at an index, under a behaviour version. */
export const digest: Part<LogDigest> = record({ index: logIndex, version: whole, digest: text });

export const clockPair: Part<ClockPair> = record({ clusterMs: whole, wallMs: whole });

export const level = word(logLevels);

export const memberAddress = record({ id: nodeId, address: text });

const memberships = record({
  voters: list(nodeId),
  outgoing: orNull(list(nodeId)),
  learners: list(nodeId),
  learnersNext: list(nodeId),
  parked: list(nodeId),
  addresses: list(memberAddress, limits.membersMax),
});

/** Addresses are written in member order, so that equal memberships have identical encodings. */
export const membership: Part<Membership> = {
  write(to, m) {
    const addresses = membersOf(m).map((id) => ({ id, address: m.addresses.get(id) ?? '' }));
    memberships.write(to, { ...m, addresses });
  },
  read(from) {
    const { addresses, ...lists } = memberships.read(from);
    const read = { ...lists, addresses: new Map(addresses.map((it) => [it.id, it.address])) };
    const named = membersOf(read);
    if (named.length !== read.addresses.size || !named.every((id) => read.addresses.has(id))) {
      from.fail('a membership must have one address per member');
    }
    return read;
  },
};

export const change: Part<MemberChange> = oneOf({
  add: kind(1, { id: nodeId, address: text }),
  promote: kind(2, { id: nodeId }),
  demote: kind(3, { id: nodeId, park: flag }),
  remove: kind(4, { id: nodeId }),
  replace: kind(5, { out: nodeId, in: nodeId, keep: flag }),
  setAddress: kind(6, { id: nodeId, address: text }),
});

const relation = word<NativeRelation>(['equal', 'unequal', 'less', 'greater']);

export const compare: Part<NativeCompare> = oneOf({
  changed: kind(1, { path: text, relation, revision: signed }),
  created: kind(2, { path: text, relation, revision: signed }),
  value: kind(3, { path: text, relation, body: bytes }),
  lease: kind(4, { path: text, lease: leaseId, equal: flag }),
  exists: kind(5, { path: text, exists: flag }),
});

export const operation: Part<NativeOperation> = oneOf({
  set: kind(1, { path: text, body: bytes, rev: signed, lease: leaseId }),
  delete: kind(2, { path: text, rev: signed }),
  create: kind(3, { prefix: text, body: bytes, lease: leaseId }),
  count: kind(4, { path: text, delta: signed, rev: signed }),
  get: kind(5, { path: text }),
});

export const result: Part<NativeResult> = oneOf({
  written: kind(1, { revision }),
  counted: kind(2, { revision, value: signed }),
  read: kind(3, {
    file: orNull(record({ body: bytes, created: revision, revision, lease: leaseId })),
  }),
});

/** Encoded in whole seconds, which takes half the space. */
const time: Part<number> = {
  write: (to, value) => to.number(value / 1000),
  read: (from) => from.whole() * 1000,
};
/** Hand-written for speed, because it accompanies every file that is read. */
const writtenBy: Part<WrittenBy> = {
  write(to, value) {
    to.list(3);
    to.text(value.name);
    to.text(value.address);
    time.write(to, value.time);
  },
  read: (from) =>
    from.list(() => ({ name: from.text(), address: from.text(), time: time.read(from) })),
};
/** Omitted before version 7, and if the author is unknown. */
export const by: LastPart<WrittenBy | null> = {
  ...later(7, writtenBy),
  isLeftOut: (value, { version }) => version < 7 || !value,
};

/** Omitted before version 8, and if the file has no lease. */
const leaseOfEvent: LastPart<LeaseId> = {
  ...unless(noLease, leaseId),
  isLeftOut: (value, { version }) => version < 8 || !value,
};

/*
 * The decoder always sets `by`. It is optional in the type only so that older programs that
 * construct such values still compile.
 */

export const file = record({
  path: text,
  body: bytes,
  revision,
  created: revision,
  lease: leaseId,
  by,
}) as Part<NativeFile>;

const eventKind = word(['nop', 'set', 'delete']);
const previous = unless(null, orNull(bytes));

export const event = record(
  { kind: eventKind, path: text, body: bytes, revision, previous, by, lease: leaseOfEvent },
  (from) => ({
    kind: eventKind.read(from),
    path: from.text(),
    body: from.binary(),
    revision: revision.read(from),
    previous: previous.read(from),
    by: by.read(from),
    lease: leaseOfEvent.read(from),
  }),
) as Part<NativeEvent>;

export const report: Part<NodeReport> = record({
  nodeId,
  boot: bootNumber,
  address: text,
  version: text,
  life: text,
  role: text,
  leader: orNull(nodeId),
  term,
  commitIndex: logIndex,
  appliedIndex: logIndex,
  revision,
});

export const connection: Part<ConnectionReport> = record({
  address: text,
  port: whole,
  protocol: text,
  program: text,
  name: text,
  openMs: whole,
  requests: whole,
  waits: whole,
  unsentBytes: whole,
});

const memberHealth: Part<MemberHealth> = record({
  id: nodeId,
  address: text,
  part: word(['voter', 'spare', 'parked']),
  slot: orNull(text),
  silentMs: orNull(whole),
  matchedIndex: orNull(logIndex),
  behindMs: later(5, whole),
  flow: later(5, word(['probe', 'replicate', 'snapshot'])),
});

const alarm: Part<Alarm> = record({ name: text, cause: text, next: text });

const backup: Part<BackupHealth> = record({
  store: text,
  keyFingerprint: orNull(text),
  state: word(['starting', 'standby', 'copying', 'failing', 'stopped']),
  newestMs: orNull(whole),
  behindMs: whole,
  trouble: orNull(text),
  provedMs: orNull(whole),
  restoreMs: orNull(whole),
  proofTrouble: orNull(text),
});

const replica = record({ source: orNull(text), ageMs: orNull(whole) });

const oldSecret: Part<OldSecret> = record({
  secret: word(['rw', 'ro']),
  users: list(record({ program: text, address: text, connections: whole, agoMs: whole })),
});

const fullHealth: Part<Required<NodeHealth>> = record({
  clusterName: text,
  uptimeMs: whole,
  logLevel: level,
  protocol: whole,
  changePending: flag,
  serves: flag,
  members: list(memberHealth, 2 * limits.membersMax),
  emptySlots: list(text),
  alarms: list(alarm),
  diskFreeBytes: orNull(whole),
  dataBytes: orNull(whole),
  uncommittedMs: later(5, whole),
  sinceCommitMs: later(5, whole),
  syncMs: later(5, whole),
  clockMs: later(5, whole),
  backup: later(6, backup),
  upgradeWaits: later(7, flag),
  replica: later(9, replica),
  replicas: later(9, list(record({ address: text, index: logIndex }))),
  oldSecrets: later(10, list(oldSecret)),
  memory: later(11, record({ usedBytes: whole, quotaBytes: whole, limitedBy: nodeId })),
});

/** `memory` is optional in the public type, so that programs that build a `NodeHealth` still compile. */
export const health: Part<NodeHealth> = {
  read: fullHealth.read,
  write: (to, value) => fullHealth.write(to, { memory: null, ...value }),
};
