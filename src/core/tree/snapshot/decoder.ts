import {
  ClusterError,
  clusterTime,
  type Lineage,
  logIndex,
  type Membership,
  type NodeId,
  noBytes,
  noLease,
  parseClusterId,
  parseNodeId,
  readUint32LE,
  revision,
  sameBytes,
  term,
} from '../../../base/index.ts';
import { decodePathBytes, isInEtcd, parsePath } from '../../paths/index.ts';
import { AuthorReader } from '../authors.ts';
import { type EtcdHeader, EtcdReader, readEtcdHeader } from '../etcd/snapshot.ts';
import { defaultTreeLimits, type TreeState } from '../state.ts';
import { readFileRecord } from '../storage/file-record.ts';
import type { Namespace } from '../storage/namespace.ts';
import { NamespaceBuilder } from '../storage/namespace.ts';
import {
  type Authorship,
  authorsVersion,
  type Event,
  etcdVersion,
  laterLimits,
  sessionsVersion,
  type TreeLimits,
} from '../types.ts';
import { etcdIndexUsage, overheadBytes } from '../usage.ts';
import { ByteReader } from './bytes.ts';
import { DigestSum, mixInPlace, zeroDigest } from './digest.ts';
import {
  encodeDigest,
  eventKinds,
  hasPreviousValue,
  newestSnapshotFormat,
  snapshotDigest,
  snapshotFormatFor,
} from './encoder.ts';
import { LeasesReader } from './leases-reader.ts';

/** A longer record is treated as corruption. */
const recordBytesMax = 64 * 1024 * 1024;
const digestBytes = 16;

/** The decoded header, including the number of records of each kind that follow. */
type SnapshotHeader = {
  readonly state: Omit<
    TreeState,
    | 'files'
    | 'directories'
    | 'filesDigest'
    | 'leases'
    | 'leasesDigest'
    | 'fileBytes'
    | 'leaseBytes'
    | 'leaseCounts'
    | 'etcd'
  >;
  readonly lastEvent: (Authorship & Pick<Event, 'kind' | 'path'>) | null;
  readonly leases: number;
  readonly files: number;
  readonly etcd: EtcdHeader | null;
};

/** The files and leases of a snapshot. */
type DecodedTree = Namespace & ReturnType<LeasesReader['finish']>;

/** Decodes a snapshot incrementally, from chunks that may be split at any byte. */
export type SnapshotDecoder = {
  /**
   * Decodes the next chunk, in time proportional to its size. The caller must not modify the chunk
   * before `finish`.
   *
   * @throws ERR_DISK_CORRUPT with the reason and byte offset if the data is not a valid snapshot.
   */
  readonly push: (bytes: Uint8Array) => void;
  /**
   * Returns the state after the last chunk has been pushed.
   *
   * @throws ERR_DISK_CORRUPT if the snapshot is incomplete or its digest does not match.
   */
  readonly finish: () => TreeState;
  /** Estimated memory of the files, leases and etcd history decoded so far. */
  readonly usage: () => number;
  /** The cluster's name; `null` until the header has been pushed. */
  readonly clusterName: () => string | null;
};

export const createSnapshotDecoder = (): SnapshotDecoder => {
  const decoder = new Decoder();
  return {
    push: (bytes) => decoder.push(bytes),
    finish: () => decoder.finish(),
    usage: () => decoder.usage(),
    clusterName: () => decoder.clusterName(),
  };
};

class Decoder {
  readonly #window = new ChunkWindow();
  /**
   * Reused for all records, because allocating a reader would cost as much as decoding the record.
   */
  readonly #reader = new ByteReader((reason, at) => this.#fail(reason, at - this.#window.at));
  #version: number | null = null;
  /** The length of the next record, or `null` until its prefix has been read. */
  #length: number | null = null;
  /** The offset of the current record in the snapshot, for error messages. */
  #offset = 0;
  #header: SnapshotHeader | null = null;
  /** The previous value of the last event's file, or `undefined` until that record is read. */
  #previous: Uint8Array | null | undefined;
  readonly #authors = new AuthorReader();
  readonly #leases = new LeasesReader();
  readonly #namespace = new NamespaceBuilder();
  readonly #sum = new DigestSum(zeroDigest);
  #digest: Uint8Array | null = null;
  #fileBytes = 0;
  #tree: DecodedTree | null = null;
  /** `null` until the first record of the etcd index. */
  #etcd: EtcdReader | null = null;
  #etcdFileCount = 0;

  clusterName(): string | null {
    return this.#header?.state.name ?? null;
  }

  usage(): number {
    const etcd = this.#etcd?.partial;
    const etcdBytes = etcd === undefined ? 0 : etcdIndexUsage(etcd) + etcd.history.bytes;
    return this.#fileBytes + this.#leases.bytes + etcdBytes;
  }

  push(bytes: Uint8Array): void {
    const window = this.#window;
    window.add(bytes);
    for (;;) {
      const needed = this.#version === null ? 1 : (this.#length ?? 4);
      if (!window.ensure(needed)) return;
      this.#read(needed);
      window.advance(needed);
      this.#offset += needed;
    }
  }

  finish(): TreeState {
    if (this.#digest === null || this.#window.length > 0) this.#fail('unexpected end of data');
    const state = this.#state();
    const digest = snapshotDigest(state, this.#etcd?.checksum ?? zeroDigest);
    if (!sameBytes(encodeDigest(digest), this.#digest)) {
      this.#fail('digest mismatch');
    }
    return state;
  }

  #read(length: number): void {
    const { bytes, at } = this.#window;
    if (this.#digest !== null) this.#fail('unexpected data after the digest');
    if (this.#version === null) {
      this.#version = bytes[at] ?? 0;
      if (this.#version < 1 || this.#version > newestSnapshotFormat) {
        this.#fail(`unknown format ${this.#version}`);
      }
    } else if (this.#length === null) {
      this.#length = readUint32LE(bytes, at);
      if (this.#length > recordBytesMax) this.#fail('record too long');
    } else {
      this.#length = null;
      this.#reader.begin(bytes, at, at + length);
      this.#record(this.#reader);
    }
  }

  #record(reader: ByteReader): void {
    const header = this.#header;
    if (header === null) this.#header = this.#begin(readHeader(reader));
    else if (this.#previous === undefined) {
      this.#previous = readFlag(reader) ? reader.rest() : null;
    } else if (this.#leases.size < header.leases) {
      this.#leases.read(reader, header.state.behaviourVersion);
    } else if (this.#namespace.size < header.files) this.#file(reader, header);
    else if (header.etcd !== null && this.#etcd?.isComplete !== true) {
      this.#etcd ??= new EtcdReader(header.etcd, this.#finishTree(header));
      this.#etcd.read(reader, this.#window.bytes);
    } else {
      this.#digest = reader.rest();
      if (this.#digest.length !== digestBytes) reader.fail('the digest is not 16 bytes long');
    }
    reader.end();
  }

  #begin(header: SnapshotHeader): SnapshotHeader {
    const { behaviourVersion } = header.state;
    if (this.#version !== snapshotFormatFor(behaviourVersion)) {
      this.#fail(`format ${this.#version} cannot hold behaviour version ${behaviourVersion}`);
    }
    if (!hasPreviousValue({ behaviourVersion, lastEvent: header.lastEvent })) this.#previous = null;
    return header;
  }

  #file(reader: ByteReader, header: SnapshotHeader): void {
    const length = reader.number();
    const path = { bytes: this.#window.bytes, at: reader.skip(length), length };
    const fault = this.#namespace.next(path);
    if (fault !== null) reader.fail(fault);
    const authors = hasAuthors(header) ? this.#authors : null;
    const record = readFileRecord(reader, authors);
    const { created, changed, lease } = record;
    if (created < 1 || created > changed || changed > header.state.revision) {
      reader.fail('file revisions out of order');
    }
    if (lease !== noLease && !this.#leases.attach(decodePathBytes(path), lease)) {
      reader.fail('file refers to a missing lease');
    }
    const { left } = reader;
    const bodyAt = reader.skip(left);
    const isEtcdFile = header.etcd !== null && isInEtcd(decodePathBytes(path));
    if (isEtcdFile) this.#etcdFileCount++;
    this.#namespace.add(path, record, bodyAt, bodyAt + left, isEtcdFile);
    this.#fileBytes += overheadBytes.file + length + left;
    this.#sum.addDigest(mixInPlace(path, bodyAt, bodyAt + left, record));
  }

  #finishTree(header: SnapshotHeader): DecodedTree {
    this.#tree ??= { ...this.#namespace.finish(hasAuthors(header)), ...this.#leases.finish() };
    return this.#tree;
  }

  #state(): TreeState {
    const header = this.#header ?? this.#fail('unexpected end of data');
    const tree = this.#finishTree(header);
    const etcd = this.#etcd?.finish(this.#etcdFileCount) ?? null;
    if (typeof etcd === 'string') return this.#fail(etcd);
    return {
      ...header.state,
      ...tree,
      etcd,
      filesDigest: this.#sum.sum,
      fileBytes: this.#fileBytes,
      lastEvent: this.#lastEvent(header, tree.files),
    };
  }

  /**
   * Rebuilds the last event. The body of a `set` is still in the file, and other kinds have no
   * body.
   */
  #lastEvent({ lastEvent, state }: SnapshotHeader, files: TreeState['files']): Event | null {
    if (lastEvent === null) return null;
    const { kind, path } = lastEvent;
    const common = { ...lastEvent, revision: state.revision, previous: this.#previous ?? null };
    if (kind !== 'set') return { ...common, body: noBytes, lease: noLease };
    const file = files.get(path);
    if (file?.changed !== state.revision)
      return this.#fail('the last event does not match the files');
    return { ...common, body: file.body, lease: file.lease };
  }

  #fail(reason: string, at = 0): never {
    throw new ClusterError(
      'ERR_DISK_CORRUPT',
      `Cannot read the snapshot: ${reason} at byte ${this.#offset + at}`,
    );
  }
}

function readHeader(reader: ByteReader): SnapshotHeader {
  const behaviourVersion = reader.number();
  const appliedIndex = logIndex(reader.number());
  const appliedTerm = term(reader.number());
  const time = clusterTime(reader.number());
  const currentRevision = revision(reader.number());
  const lineage = readFlag(reader) ? readLineage(reader) : null;
  const name = reader.text();
  const limits = readLimits(reader, behaviourVersion);
  const membership = readMembership(reader);
  const membershipInForce = readMembership(reader);
  const kind = eventKinds[reader.byte()];
  if (kind === undefined) return reader.fail('unknown event kind');
  if ((kind === null) !== (currentRevision === 0))
    reader.fail('the last event does not match the revision');
  const path = kind === null ? null : (parsePath(reader.text()) ?? reader.fail('malformed path'));
  const by = behaviourVersion >= authorsVersion ? new AuthorReader().read(reader) : null;
  const wallSeconds = by === null ? 0 : reader.number();
  const lastEvent = kind === null || path === null ? null : { kind, path, by, wallSeconds };
  return {
    state: {
      behaviourVersion,
      appliedIndex,
      appliedTerm,
      clusterTime: time,
      revision: currentRevision,
      lineage,
      name,
      limits,
      membership,
      membershipInForce,
      lastEvent: null,
    },
    lastEvent,
    leases: readLeasesCount(reader),
    files: reader.number(),
    etcd: behaviourVersion >= etcdVersion && reader.left > 0 ? readEtcdHeader(reader) : null,
  };
}

const hasAuthors = ({ state }: SnapshotHeader): boolean => state.behaviourVersion >= authorsVersion;

function readLimits(reader: ByteReader, behaviourVersion: number): TreeLimits {
  const valueBytesMax = reader.number();
  const pathBytesMax = reader.number();
  const later: { -readonly [Name in keyof TreeLimits]?: number } = {};
  if (behaviourVersion >= sessionsVersion) {
    for (const name of laterLimits) later[name] = reader.number();
  }
  return { ...defaultTreeLimits, ...later, valueBytesMax, pathBytesMax };
}

function readLeasesCount(reader: ByteReader): number {
  if (reader.number() !== 0) return reader.fail('nonzero count in the unused sessions field');
  return reader.number();
}

function readFlag(reader: ByteReader): boolean {
  const byte = reader.byte();
  return byte > 1 ? reader.fail('a flag is neither 0 nor 1') : byte === 1;
}

function readLineage(reader: ByteReader): Lineage {
  const clusterId = parseClusterId(reader.text()) ?? reader.fail('malformed cluster id');
  return { clusterId, epoch: reader.number(), epochId: reader.text() };
}

const readId = (reader: ByteReader): NodeId =>
  parseNodeId(reader.text()) ?? reader.fail('malformed node id');

function readIds(reader: ByteReader): NodeId[] {
  const ids: NodeId[] = [];
  for (let left = reader.number(); left > 0; left--) ids.push(readId(reader));
  return ids;
}

function readMembership(reader: ByteReader): Membership {
  const voters = readIds(reader);
  const outgoing = readFlag(reader) ? readIds(reader) : null;
  const learners = readIds(reader);
  const learnersNext = readIds(reader);
  const parked = readIds(reader);
  const addresses = new Map<NodeId, string>();
  for (let left = reader.number(); left > 0; left--) addresses.set(readId(reader), reader.text());
  return { voters, outgoing, learners, learnersNext, parked, addresses };
}

/** Provides contiguous ranges of chunked input. A range that spans chunks is copied once. */
class ChunkWindow {
  /** The current chunk, and the read offset in it. */
  bytes: Uint8Array = noBytes;
  at = 0;
  /** Unread bytes in this chunk and all later ones. */
  length = 0;
  #next: Uint8Array[] = [];

  add(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#next.push(bytes);
    this.length += bytes.length;
  }

  /**
   * Returns true if the next `length` bytes have arrived. They are then contiguous in `bytes`,
   * starting at `at`.
   */
  ensure(length: number): boolean {
    if (this.bytes.length - this.at >= length) return true;
    if (this.length < length) return false;
    this.#join(length);
    return true;
  }

  advance(length: number): void {
    this.at += length;
    this.length -= length;
  }

  /**
   * Makes `bytes` start with the next `length` bytes. Called when they have arrived but are not all
   * in the current chunk.
   */
  #join(length: number): void {
    const chunks = [this.bytes.subarray(this.at), ...this.#next];
    this.at = 0;
    const first = chunks.findIndex((chunk) => chunk.length > 0);
    const whole = chunks[first] ?? noBytes;
    if (whole.length >= length) {
      this.bytes = whole;
      this.#next = chunks.slice(first + 1);
      return;
    }
    const joined = new Uint8Array(length);
    let have = 0;
    let used = 0;
    for (const chunk of chunks) {
      const part = chunk.subarray(0, length - have);
      joined.set(part, have);
      have += part.length;
      if (part.length < chunk.length) {
        chunks[used] = chunk.subarray(part.length);
        break;
      }
      used++;
    }
    this.bytes = joined;
    this.#next = chunks.slice(used);
  }
}
