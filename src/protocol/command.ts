import {
  AssertionError,
  bootNumber,
  type ChangeLabel,
  decodeAsciiRange,
  isChangeId,
  isSamePurpose,
  keyForms,
  type NodeId,
  noLease,
  noSession,
  readStoredPurpose,
  toPurposeCode,
  unstatedPurpose,
} from '../base/index.ts';
import type { Path } from '../core/paths/index.ts';
import {
  type Author,
  type Command,
  type CommandEnvelope,
  type Compare,
  defaultTreeLimits,
  internAuthor,
  isExpiringCount,
  laterLimits,
  type Operation,
  type Origin,
  sessionsVersion,
  type TreeLimits,
  type Write,
} from '../core/tree/index.ts';
import {
  type BinaryCodec,
  byKind,
  enumOf,
  fields,
  flag,
  kind,
  leaseId,
  lineage,
  list,
  nodeId,
  oneOf,
  orNull,
  record,
  sessionId,
  signed,
  term,
  text,
  u32,
  whole,
} from './binary.ts';
import { etcdAction } from './etcd-action.ts';
import { isAsciiAt, Reader, readNodeIdAt, readU64At } from './reader.ts';
import type { OneOf } from './table.ts';
import { encode, type Writer } from './writer.ts';

/*
 * The encoding of a command in a log entry, little-endian:
 *
 *    0  u8    format version, 1
 *    1  u8    kind, with flags 0x80 (has session fields), 0x40 (has an author) and 0x20 (has a change tag)
 *    2  16    origin: node id
 *   18  u64   origin: boot
 *   26  u64   origin: n
 *   34        with 0x80: u64 session, u64 seq, u64 ackedBelow; with 0x40: u32 seconds since 1970, the author;
 *             with 0x20: the tag; then the kind's own fields
 *
 * The origin has the same offset in every version, so a node can identify the proposer of a newer
 * command that it cannot decode.
 */
const formatVersion = 1;
const originAt = 2;
const commandAt = 34;
const sessionFlag = 0x80;
const authorFlag = 0x40;
const changeTagFlag = 0x20;
const kindMask = 0x1f;

const path: BinaryCodec<Path> = { write: putAscii, read: (from) => from.path(false) as Path };
/** Like `path`, but may end with a slash, because `create` completes the last name. */
const prefix: BinaryCodec<string> = { write: putAscii, read: (from) => from.path(true) };

function putAscii(to: Writer, value: string): void {
  to.u16(value.length);
  to.ascii(value);
}

/*
 * Large bodies are copied, because they stay in the tree long after the entry and must not keep a large
 * frame alive. The exception is a body that nearly fills its buffer (`retainValue`).
 */

/** Extends to the end of the command. */
const body: BinaryCodec<Uint8Array> = {
  write: (to, value) => to.writeBytes(value),
  read: (from) => from.restForRetention(),
};
const longBody: BinaryCodec<Uint8Array> = {
  write: (to, value) => to.bytesWithU32Length(value),
  read: (from) => from.bytesWithU32Length().slice(),
};

type ReadableCommand = Exclude<Command, { kind: 'unreadable' }>;
type PlainSet = Omit<Extract<Write, { kind: 'set' }>, 'lease' | 'ttlMs'>;

const writes = {
  /** Hand-written for speed, because most commands are sets. */
  set: {
    number: 1,
    write(to: Writer, command: PlainSet): void {
      to.i64(command.guard);
      putAscii(to, command.path);
      to.writeBytes(command.body);
    },
    read(from: Reader): PlainSet {
      return {
        kind: 'set',
        guard: from.i64(),
        path: path.read(from),
        body: from.restForRetention(),
      };
    },
  },
  delete: kind(2, { guard: signed, path }),
  leasedSet: kind(6, { lease: leaseId, guard: signed, path, body }),
  create: kind(7, { lease: leaseId, prefix, body }),
  count: kind(8, { guard: signed, delta: signed, path }),
  setWithTtl: kind(20, { ttlMs: whole, guard: signed, path, body }, (from) => ({
    kind: 'set',
    ttlMs: from.u64(),
    guard: from.i64(),
    path: path.read(from),
    body: from.restForRetention(),
  })),
  createWithTtl: kind(21, { ttlMs: whole, prefix, body }, (from) => ({
    kind: 'create',
    ttlMs: from.u64(),
    prefix: prefix.read(from),
    body: from.restForRetention(),
  })),
  countWithTtl: kind(
    22,
    { ttlMs: whole, isWindow: flag, guard: signed, delta: signed, path },
    (from) => ({
      kind: 'count',
      ttlMs: from.u64(),
      isWindow: from.flag(),
      guard: from.i64(),
      delta: from.i64(),
      path: path.read(from),
    }),
  ),
};

/** A write with a time to live decodes to its plain kind. */
type Decoded<Wire> = Exclude<Wire, { kind: `${string}WithTtl` }>;

/**
 * On the wire, a `set` with a lease and a write with a time to live are separate kinds, and `create`
 * always has a lease field.
 */
function withLease(it: Write): OneOf<typeof writes>;
function withLease(it: ReadableCommand): OneOf<typeof writes> | Exclude<ReadableCommand, Write>;
function withLease(it: ReadableCommand): object {
  if ('ttlMs' in it) return { isWindow: false, ...it, kind: `${it.kind}WithTtl` };
  if (it.kind === 'create') return { ...it, lease: it.lease ?? noLease };
  if (it.kind !== 'set') return it;
  const { lease = noLease } = it;
  return lease === noLease ? it : { ...it, kind: 'leasedSet', lease };
}

const operations = byKind({ ...writes, get: kind(9, { path }) });

/** Encoded as a u8 kind, a u32 length and the operation's fields. */
const operation: BinaryCodec<Operation> = {
  write(to, value) {
    const it = value.kind === 'get' ? value : withLease(value);
    const { number, write } = operations.kindOf(it);
    to.u8(number);
    to.bytesWithU32Length(encode((inner) => write(inner, it)));
  },
  read(from) {
    const number = from.u8();
    const inner = from.subReader(from.u32());
    const it = operations.read(number, inner);
    inner.expectEnd();
    return it.kind === 'leasedSet' ? { ...it, kind: 'set' } : (it as Decoded<typeof it>);
  },
};

const relation = enumOf(['equal', 'unequal', 'less', 'greater']);
/** An inverted flag: 0 means true and 1 means false. */
const invertedFlag: BinaryCodec<boolean> = {
  write: (to, value) => flag.write(to, !value),
  read: (from) => !flag.read(from),
};
const compare: BinaryCodec<Compare> = oneOf({
  changed: kind(1, { relation, path, revision: signed }),
  created: kind(2, { relation, path, revision: signed }),
  value: kind(3, { relation, path, body: longBody }),
  lease: kind(4, { equal: invertedFlag, path, lease: leaseId }),
  exists: kind(5, { exists: invertedFlag, path }),
});

type BootstrapCommand = Extract<Command, { kind: 'found' }>;
const bootstrapFields = fields({
  lineage,
  name: text,
  behaviourVersion: u32,
  valueBytesMax: whole,
  pathBytesMax: whole,
  files: list(record({ path, body: longBody }), undefined, 'u16'),
});

const [bootstrapKind, transactionKind, raiseVersionKind] = [4, 9, 13];

const commands = byKind({
  ...writes,
  nop: kind(3, {}),
  /** Includes only the limits that exist in its behaviour version. */
  found: {
    number: bootstrapKind,
    write(to: Writer, command: BootstrapCommand): void {
      bootstrapFields.write(to, { ...command, ...command.limits });
      if (command.behaviourVersion < sessionsVersion) return;
      for (const name of laterLimits) to.u64(command.limits[name]);
    },
    read(from: Reader, start: object): Omit<BootstrapCommand, 'kind'> {
      const { valueBytesMax, pathBytesMax, ...found } = bootstrapFields.read(from);
      const limits: { -readonly [Name in keyof TreeLimits]: number } = {
        ...defaultTreeLimits,
        valueBytesMax,
        pathBytesMax,
      };
      if (found.behaviourVersion >= sessionsVersion) {
        for (const name of laterLimits) limits[name] = from.u64();
      }
      return { ...start, ...found, limits };
    },
  },
  publish: kind(5, {
    node: nodeId,
    files: list(record({ name: text, body: longBody }), undefined, 'u16'),
  }),
  transaction: kind(transactionKind, {
    compares: list(compare, undefined, 'u16'),
    ifTrue: list(operation, undefined, 'u16'),
    ifFalse: list(operation, undefined, 'u16'),
  }),
  grant: kind(10, { lengthMs: whole, window: u32 }),
  revoke: kind(11, { lease: leaseId }),
  expire: kind(12, { term, leases: list(leaseId) }),
  raiseVersion: kind(raiseVersionKind, { behaviourVersion: u32 }),
  takeKeys: kind(14, {
    space: text,
    form: orNull(enumOf(keyForms)),
    count: u32,
    random: whole,
    start: orNull(whole),
    skip: orNull(whole),
    begin: orNull(whole),
  }),
  deleteTree: kind(17, {
    path,
    from: orNull(path),
    upTo: orNull(whole),
    limit: u32,
    isCheck: flag,
  }),
  enqueue: kind(18, { lengthMs: whole, prefix, body }),
  expiringCount: kind(19, { lengthMs: whole, guard: signed, delta: signed, path }),
  expireFiles: kind(23, { wallSeconds: u32, paths: list(path) }),
  advanceTime: kind(24, { timeMs: whole }),
  checkpoint: kind(15, { term, leases: list(record({ lease: leaseId, leftMs: whole })) }),
  etcd: kind(16, { action: etcdAction }, (from) => ({
    kind: 'etcd',
    action: etcdAction.read(from),
  })),
});

/** The placeholder for an origin that cannot be decoded. No node has this id with boot 0. */
export const nilOrigin: Origin = {
  node: 'AAAAAAAAAAAAAAAA' as NodeId,
  boot: bootNumber(0),
  n: 0,
};

/** Encodes a command and its metadata. An `unreadable` command cannot be encoded. */
export function encodeEnvelope(envelope: CommandEnvelope): Uint8Array {
  const { command, origin, session, by, changeTag } = envelope;
  if (command.kind === 'unreadable') {
    throw new AssertionError('cannot encode an unreadable command');
  }
  const it = isExpiringCount(command)
    ? { ...command, kind: 'expiringCount' as const }
    : withLease(command);
  const { number, write } = commands.kindOf(it);
  return encode((to) => {
    to.u8(formatVersion);
    to.u8(
      number |
        (session === noSession ? 0 : sessionFlag) |
        (by === null ? 0 : authorFlag) |
        (changeTag === undefined ? 0 : changeTagFlag),
    );
    to.ascii(origin.node);
    to.u64(origin.boot);
    to.u64(origin.n);
    if (session !== noSession) {
      to.u64(session);
      to.u64(envelope.seq);
      to.u64(envelope.ackedBelow);
    }
    if (by !== null) {
      to.u32(envelope.wallSeconds);
      putAuthor(to, by);
    }
    if (changeTag !== undefined) putChangeTag(to, changeTag);
    write(to, it);
  });
}

/**
 * Decodes a command. It never throws, because all nodes must reach the same result: malformed input
 * becomes the `unreadable` command, with its origin if that could be decoded.
 */
export function decodeEnvelope(bytes: Uint8Array): CommandEnvelope {
  const origin = decodeOrigin(bytes);
  if (origin !== nilOrigin) {
    try {
      return readEnvelope(bytes, origin);
    } catch {
      // The details of the ERR_BAD_FRAME are irrelevant to applying the entry.
    }
  }
  const command = { kind: 'unreadable' } as const;
  return { origin, session: noSession, seq: 0, ackedBelow: 0, by: null, wallSeconds: 0, command };
}

/** Decodes a command only if it sets the behaviour version. For any other, it reads a single byte. */
export function decodeVersionCommand(
  bytes: Uint8Array,
): Extract<Command, { kind: 'found' | 'raiseVersion' }> | null {
  const number = (bytes[1] ?? 0) & kindMask;
  if (number !== bootstrapKind && number !== raiseVersionKind) return null;
  const { command } = decodeEnvelope(bytes);
  return command.kind === 'found' || command.kind === 'raiseVersion' ? command : null;
}

const kindsWithExpiry = new Set(
  (['leasedSet', 'create', 'setWithTtl', 'createWithTtl', 'countWithTtl'] as const)
    .map((name) => writes[name].number)
    .concat(transactionKind),
);

/** Returns false if a command certainly gives no file an expiry. It reads a single byte. */
export const mayGiveExpiry = (bytes: Uint8Array): boolean =>
  kindsWithExpiry.has((bytes[1] ?? 0) & kindMask);

/** Decodes only the origin of a command. Returns `nilOrigin` if it is malformed. */
export function decodeOrigin(bytes: Uint8Array): Origin {
  if (bytes.length < commandAt) return nilOrigin;
  const node = readNodeIdAt(bytes, originAt);
  if (node === null) return nilOrigin;
  const boot = readU64At(bytes, originAt + 16);
  const n = readU64At(bytes, originAt + 24);
  if (boot === null || n === null) return nilOrigin;
  return { node, boot: bootNumber(boot), n };
}

function readEnvelope(bytes: Uint8Array, origin: Origin): CommandEnvelope {
  const from = new Reader(bytes, 'a command');
  from.expectFormat(formatVersion);
  const number = from.u8();
  from.skip(commandAt - originAt);
  const inSession = (number & sessionFlag) !== 0;
  const session = inSession ? sessionId.read(from) : noSession;
  const seq = inSession ? from.u64() : 0;
  const ackedBelow = inSession ? from.u64() : 0;
  const hasAuthor = (number & authorFlag) !== 0;
  const wallSeconds = hasAuthor ? from.u32() : 0;
  const by = hasAuthor ? readAuthor(from) : null;
  const changeTag = (number & changeTagFlag) === 0 ? undefined : readChangeTag(from);
  const it = commands.read(number & kindMask, from);
  from.expectEnd();
  let command: Command;
  if (it.kind === 'leasedSet') command = { ...it, kind: 'set' };
  else if (it.kind === 'expiringCount') command = { ...it, kind: 'count' };
  else command = it as Decoded<typeof it>;
  return { origin, session, seq, ackedBelow, by, wallSeconds, changeTag, command };
}

/*
 * A change's id is ASCII with a u8 length prefix. A connection is a length of 0 followed by a u32. The
 * length has a flag if the change has a purpose, and another if that is stated and so follows the id.
 */
const purposeFlag = 0x80;
const statedPurposeFlag = 0x40;

function putChangeTag(to: Writer, label: ChangeLabel): void {
  if (typeof label === 'string') return putShort(to, label);
  if (typeof label === 'number') {
    to.u8(0);
    return to.u32(label);
  }
  const { purpose, tag } = label;
  const isStated = !isSamePurpose(purpose, unstatedPurpose);
  to.u8(tag.length | purposeFlag | (isStated ? statedPurposeFlag : 0));
  to.ascii(tag);
  if (!isStated) return;
  to.u8(toPurposeCode(purpose));
  for (const part of [purpose.action, purpose.undoes, purpose.message]) text.write(to, part);
}

function readChangeTag(from: Reader): ChangeLabel {
  const flagged = from.u8();
  if (flagged === 0) return from.u32();
  const hasPurpose = (flagged & purposeFlag) !== 0;
  const length = hasPurpose ? flagged & ~(purposeFlag | statedPurposeFlag) : flagged;
  const tag = decodeAsciiRange(from.bytes, from.skip(length), length);
  if (!isChangeId(tag)) return from.fail('invalid change id');
  if (!hasPurpose) return tag;
  if ((flagged & statedPurposeFlag) === 0) return { tag, purpose: unstatedPurpose };
  const purpose = readStoredPurpose(from.u8(), () => from.text());
  return purpose === null ? from.fail('invalid purpose') : { tag, purpose };
}

/* An author is encoded as its name and address, each as ASCII with a u8 length prefix. */

/** Longer than any client name or host address. */
const lengthMax = 255;

function putAuthor(to: Writer, { name, address }: Author): void {
  putShort(to, name);
  putShort(to, address);
}

function putShort(to: Writer, text: string): void {
  const short = text.length > lengthMax ? text.slice(0, lengthMax) : text;
  to.u8(short.length);
  to.ascii(short);
}

/**
 * Caches decoded authors by a hash of their last bytes, so that repeated writes by one client
 * allocate no strings.
 */
const authorCache: Author[] = new Array(256).fill({ name: '', address: '' });

function readAuthor(from: Reader): Author {
  const { bytes } = from;
  const nameLength = from.u8();
  const nameAt = from.skip(nameLength);
  const addressLength = from.u8();
  const addressAt = from.skip(addressLength);
  const end = addressAt + addressLength;
  const slot = ((bytes[end - 1] ?? 0) * 31 + (bytes[end - 2] ?? 0) * 7 + nameLength) & 255;
  const last = authorCache[slot] as Author;
  const isLast =
    isAsciiAt(bytes, addressAt, addressLength, last.address) &&
    isAsciiAt(bytes, nameAt, nameLength, last.name);
  if (isLast) return last;
  const author = internAuthor(
    decodeAsciiRange(bytes, nameAt, nameLength),
    decodeAsciiRange(bytes, addressAt, addressLength),
  );
  authorCache[slot] = author;
  return author;
}
