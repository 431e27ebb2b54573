import {
  type ChangePurpose,
  changeClients,
  concatBytes,
  isChangeId,
  type LeaseId,
  type Lineage,
  limits,
  listMembers,
  logLevels,
  type Membership,
  noLease,
  type WriteSource,
} from '../../base/index.ts';
import type { Alarm } from '../../core/health/index.ts';
import { entryLengthAt } from '../entry.ts';
import {
  bootNumber,
  bytes,
  clusterId,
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
  record,
  revision,
  signed,
  since,
  skippable,
  type TrailingMsgpackCodec,
  term,
  text,
  whole,
  withDefault,
} from './codecs.ts';
import type {
  BackupHealth,
  ClockPair,
  ConnectionReport,
  LeaseEntry,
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
  PastChange,
  QuotaEntry,
  UsageEntry,
  WrittenBy,
} from './types.ts';

export const lineage: MsgpackCodec<Lineage> = record({ clusterId, epoch: whole, epochId: text });

export const position: MsgpackCodec<LogPosition> = record({ index: logIndex, term });

/**
 * Concatenated entries, each of which contains its length. Encoding them as separate msgpack values
 * took ten times as long.
 */
export const entries: MsgpackCodec<readonly Uint8Array[]> = {
  write(to, values) {
    to.binary(concatBytes(values));
  },
  read(from) {
    const all = from.binary();
    const values: Uint8Array[] = [];
    for (let at = 0; at < all.length;) {
      const length = entryLengthAt(all, at);
      if (at + length > all.length) from.fail('truncated entry');
      values.push(all.subarray(at, at + length));
      at += length;
    }
    return values;
  },
};

/** The state digest that a majority of voters agreed on at an index, under a behaviour version. */
export const digest: MsgpackCodec<LogDigest> = record({
  index: logIndex,
  version: whole,
  digest: text,
});

export const clockPair: MsgpackCodec<ClockPair> = record({ clusterMs: whole, wallMs: whole });

export const level = enumOf(logLevels);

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
export const membership: MsgpackCodec<Membership> = {
  write(to, m) {
    const addresses = listMembers(m).map((id) => ({ id, address: m.addresses.get(id) ?? '' }));
    memberships.write(to, { ...m, addresses });
  },
  read(from) {
    const { addresses, ...lists } = memberships.read(from);
    const read = {
      ...lists,
      addresses: new Map(addresses.map((member) => [member.id, member.address])),
    };
    const named = listMembers(read);
    if (named.length !== read.addresses.size || !named.every((id) => read.addresses.has(id))) {
      from.fail('a membership must have one address per member');
    }
    return read;
  },
};

export const change: MsgpackCodec<MemberChange> = oneOf({
  add: kind(1, { id: nodeId, address: text }),
  promote: kind(2, { id: nodeId }),
  demote: kind(3, { id: nodeId, park: flag }),
  remove: kind(4, { id: nodeId }),
  replace: kind(5, { out: nodeId, in: nodeId, keep: flag, park: optional(flag) }),
  setAddress: kind(6, { id: nodeId, address: text }),
});

const relation = enumOf<NativeRelation>(['equal', 'unequal', 'less', 'greater']);

export const compare: MsgpackCodec<NativeCompare> = oneOf({
  changed: kind(1, { path: text, relation, revision: signed }),
  created: kind(2, { path: text, relation, revision: signed }),
  value: kind(3, { path: text, relation, body: bytes }),
  lease: kind(4, { path: text, lease: leaseId, equal: flag }),
  exists: kind(5, { path: text, exists: flag }),
});

export const operation: MsgpackCodec<NativeOperation> = oneOf({
  set: kind(1, { path: text, body: bytes, rev: signed, lease: leaseId, ttlMs: optional(whole) }),
  delete: kind(2, { path: text, rev: signed }),
  create: kind(3, { prefix: text, body: bytes, lease: leaseId, ttlMs: optional(whole) }),
  count: kind(4, {
    path: text,
    delta: signed,
    rev: signed,
    ttlMs: optional(whole),
    isWindow: optional(flag),
  }),
  get: kind(5, { path: text }),
});

export const result: MsgpackCodec<NativeResult> = oneOf({
  written: kind(1, { revision }),
  counted: kind(2, { revision, value: signed, leftMs: optional(whole) }),
  read: kind(3, {
    file: orNull(record({ body: bytes, created: revision, revision, lease: leaseId })),
  }),
});

/** Encoded in whole seconds, which takes half the space. */
const time: MsgpackCodec<number> = {
  write: (to, value) => to.number(value / 1000),
  read: (from) => from.unsignedInteger() * 1000,
};
/** Consecutive files usually have the same author. */
const lastAuthor = { name: '', address: '' };
/** Hand-written for speed, because it accompanies every file that is read. */
export const writtenBy: MsgpackCodec<WrittenBy> = {
  write(to, value) {
    to.beginList(3);
    to.text(value.name);
    to.text(value.address);
    time.write(to, value.time);
  },
  read: (from) =>
    from.decodeInList(() => {
      lastAuthor.name = from.readTextReusingIfEqual(lastAuthor.name);
      lastAuthor.address = from.readTextReusingIfEqual(lastAuthor.address);
      return { name: lastAuthor.name, address: lastAuthor.address, time: time.read(from) };
    }),
};
/** Omitted if the author is unknown. */
export const by: TrailingMsgpackCodec<WrittenBy | null> = {
  ...withDefault(null, orNull(writtenBy)),
  isOmitted: (value) => !value,
};

const leaseOfEvent: TrailingMsgpackCodec<LeaseId> = {
  ...withDefault(noLease, leaseId),
  isOmitted: (value) => !value,
};

/*
 * The decoder always sets `by`. It is optional in the type only so that older programs that
 * construct such values still compile.
 */

/** Hand-written for speed, because a page of a walk has up to a thousand. */
export const file: MsgpackCodec<NativeFile> = {
  write(to, value) {
    const author = value.by ?? null;
    const etcdCreated = value.etcdCreated;
    to.beginList(etcdCreated !== undefined ? 7 : author === null ? 5 : 6);
    to.text(value.path);
    to.binary(value.body);
    to.number(value.revision);
    to.number(value.created);
    to.number(value.lease);
    if (author !== null || etcdCreated !== undefined) by.write(to, author);
    if (etcdCreated !== undefined) to.number(etcdCreated);
  },
  read: (from) =>
    from.decodeInList(() => {
      const fields = {
        path: from.text(),
        body: from.binary(),
        revision: revision.read(from),
        created: revision.read(from),
        lease: leaseId.read(from),
        by: by.read(from),
      };
      if (from.valuesLeftInList === 0) return fields;
      return { ...fields, etcdCreated: from.unsignedInteger() };
    }),
};

const eventKind = enumOf(['nop', 'set', 'delete']);
const previous = withDefault(null, orNull(bytes));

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
) as MsgpackCodec<NativeEvent>;

export const report: MsgpackCodec<NodeReport> = record({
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

export const connection: MsgpackCodec<ConnectionReport> = record({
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

export const leaseEntry: MsgpackCodec<LeaseEntry> = record({
  id: whole,
  kind: enumOf(['lease', 'session', 'etcd']),
  owner: text,
  address: text,
  lengthMs: whole,
  files: whole,
  firstPath: orNull(text),
  etcdId: orNull(text),
});

export const usageEntry: MsgpackCodec<UsageEntry> = record({
  path: text,
  isDirectory: flag,
  files: whole,
  valueBytes: whole,
  bytes: whole,
  diskOnlyBytes: whole,
});

export const quotaEntry: MsgpackCodec<QuotaEntry> = record({
  path: text,
  filesMax: orNull(whole),
  bytesMax: orNull(whole),
  files: whole,
  bytes: whole,
});

export const changePurpose: MsgpackCodec<ChangePurpose> = record({
  client: enumOf(changeClients),
  action: text,
  undoes: text,
  message: text,
  isListImport: flag,
});

const writeSource: MsgpackCodec<WriteSource> = {
  write(to, { firstRevision, purpose, tag }) {
    const hasPurpose = purpose !== undefined;
    to.beginList(hasPurpose ? 4 : 3);
    to.number(firstRevision);
    orNull(text).write(to, typeof tag === 'string' ? tag : null);
    to.number(typeof tag === 'string' ? 0 : tag);
    if (hasPurpose) changePurpose.write(to, purpose);
  },
  read: (from) =>
    from.decodeInList(() => {
      const firstRevision = from.unsignedInteger();
      const [id, connection] = [orNull(text).read(from), from.unsignedInteger()];
      if (id !== null && !isChangeId(id)) from.fail('invalid change id');
      const source = { firstRevision, tag: id ?? connection };
      return from.valuesLeftInList === 0
        ? source
        : { ...source, purpose: changePurpose.read(from) };
    }),
};

export const pastChange: MsgpackCodec<PastChange> = record({
  kind: enumOf(['set', 'delete']),
  path: text,
  revision: whole,
  isLeased: flag,
  by: orNull(writtenBy),
  previous: orNull(
    record({
      created: whole,
      isLeased: flag,
      body: orNull(bytes),
      revision: optional(whole),
      expiry: since(19, whole),
    }),
  ),
  source: skippable(writeSource),
  expiry: since(19, whole),
});

const memberHealth: MsgpackCodec<MemberHealth> = record({
  id: nodeId,
  address: text,
  part: enumOf(['voter', 'spare', 'parked']),
  slot: orNull(text),
  silentMs: orNull(whole),
  matchedIndex: orNull(logIndex),
  behindMs: orNull(whole),
  flow: orNull(enumOf(['probe', 'replicate', 'snapshot'])),
  unlinked: optional(list(nodeId, limits.membersMax)),
});

const alarm: MsgpackCodec<Alarm> = record({ name: text, cause: text, next: text });

const backup: MsgpackCodec<BackupHealth> = record({
  store: text,
  keyFingerprint: orNull(text),
  state: enumOf(['starting', 'standby', 'copying', 'failing', 'stopped']),
  newestMs: orNull(whole),
  behindMs: whole,
  trouble: orNull(text),
  provedMs: orNull(whole),
  restoreMs: orNull(whole),
  proofTrouble: orNull(text),
  warning: optional(text),
});

const replica = record({ source: orNull(text), ageMs: orNull(whole) });

const oldSecret: MsgpackCodec<OldSecret> = record({
  secret: enumOf(['rw', 'ro']),
  users: list(record({ program: text, address: text, connections: whole, agoMs: whole })),
});

const quota = record({ usedBytes: whole, quotaBytes: whole, limitedBy: nodeId });

export const health: MsgpackCodec<NodeHealth> = record({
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
  uncommittedMs: orNull(whole),
  sinceCommitMs: orNull(whole),
  syncMs: orNull(whole),
  clockMs: orNull(whole),
  backup: orNull(backup),
  upgradeWaits: orNull(flag),
  replica: orNull(replica),
  replicas: orNull(list(record({ address: text, index: logIndex }))),
  oldSecrets: orNull(list(oldSecret)),
  memory: orNull(quota),
  etcd: orNull(
    record({
      revision: whole,
      compactRevision: whole,
      historyBytes: whole,
      historyBytesMax: whole,
    }),
  ),
  disk: orNull(quota),
  etcdHistoryCutoffMs: orNull(whole),
  historyCapacity: orNull(record({ bytes: whole, changes: orNull(whole) })),
  program: orNull(text),
  timeoutScale: orNull(whole),
  directoryUsage: orNull(
    record({
      liveBytes: whole,
      historyBytes: whole,
      logBytes: whole,
      deadBytes: whole,
      heldBytes: whole,
      leftoverBytes: whole,
      otherBytes: whole,
    }),
  ),
  etcdMirror: orNull(
    record({ source: text, lagRevisions: whole, lagMs: whole, problem: orNull(text) }),
  ),
  optionalSecurity: orNull(
    record({ acceptsPlaintext: flag, acceptsAnonymous: flag, peers: list(text) }),
  ),
  configRejections: orNull(whole),
  anonymousAccess: orNull(enumOf(['none', 'read', 'write'])),
  recordedReplicas: orNull(list(record({ id: nodeId, address: text }))),
});

export const lostValue = record({ path: text, changed: whole, replacedAt: orNull(whole) });
