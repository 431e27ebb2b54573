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
import { type EtcdHeader, EtcdIndexReader, readEtcdHeader } from '../etcd/snapshot.ts';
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
import { DigestSum, mixEncodedFile, zeroDigest } from './digest.ts';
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
  readonly leaseCount: number;
  readonly fileCount: number;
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
  readonly usageBytes: () => number;
  /** The cluster's name; `null` until the header has been pushed. */
  readonly clusterName: () => string | null;
};

export const createSnapshotDecoder = (): SnapshotDecoder => {
  const decoder = new TreeSnapshotDecoder();
  return {
    push: (bytes) => decoder.push(bytes),
    finish: () => decoder.finish(),
    usageBytes: () => decoder.usage(),
    clusterName: () => decoder.clusterName(),
  };
};

class TreeSnapshotDecoder {
  readonly #window = new ChunkWindow();
  /**
   * Reused for all records, because allocating a reader would cost as much as decoding the record.
   */
  readonly #reader = new ByteReader((reason, at) =>
    this.#fail(reason, at - this.#window.readOffset),
  );
  #formatVersion: number | null = null;
  /** The length of the next record, or `null` until its prefix has been read. */
  #nextRecordLength: number | null = null;
  /** The offset of the current record in the snapshot, for error messages. */
  #recordOffset = 0;
  #header: SnapshotHeader | null = null;
  /** The previous value of the last event's file, or `undefined` until that record is read. */
  #lastEventPreviousValue: Uint8Array | null | undefined;
  readonly #authors = new AuthorReader();
  readonly #leases = new LeasesReader();
  readonly #namespace = new NamespaceBuilder();
  readonly #filesDigestSum = new DigestSum(zeroDigest);
  #digest: Uint8Array | null = null;
  #fileBytes = 0;
  #tree: DecodedTree | null = null;
  /** `null` until the first record of the etcd index. */
  #etcdReader: EtcdIndexReader | null = null;
  #etcdFileCount = 0;

  clusterName(): string | null {
    return this.#header?.state.name ?? null;
  }

  usage(): number {
    const etcd = this.#etcdReader?.partialState;
    const etcdBytes = etcd === undefined ? 0 : etcdIndexUsage(etcd) + etcd.history.bytes;
    return this.#fileBytes + this.#leases.bytes + etcdBytes;
  }

  push(bytes: Uint8Array): void {
    const window = this.#window;
    window.add(bytes);
    for (;;) {
      const needed = this.#formatVersion === null ? 1 : (this.#nextRecordLength ?? 4);
      if (!window.ensureContiguous(needed)) return;
      this.#readNextPart(needed);
      window.advance(needed);
      this.#recordOffset += needed;
    }
  }

  finish(): TreeState {
    if (this.#digest === null || this.#window.unreadBytes > 0) this.#fail('unexpected end of data');
    const state = this.#buildState();
    const digest = snapshotDigest(state, this.#etcdReader?.checksum ?? zeroDigest);
    if (!sameBytes(encodeDigest(digest), this.#digest)) {
      this.#fail('digest mismatch');
    }
    return state;
  }

  #readNextPart(length: number): void {
    const { bytes, readOffset } = this.#window;
    if (this.#digest !== null) this.#fail('unexpected data after the digest');
    if (this.#formatVersion === null) {
      this.#formatVersion = bytes[readOffset] ?? 0;
      if (this.#formatVersion < 1 || this.#formatVersion > newestSnapshotFormat) {
        this.#fail(`unknown format ${this.#formatVersion}`);
      }
    } else if (this.#nextRecordLength === null) {
      this.#nextRecordLength = readUint32LE(bytes, readOffset);
      if (this.#nextRecordLength > recordBytesMax) this.#fail('record too long');
    } else {
      this.#nextRecordLength = null;
      this.#reader.beginRecord(bytes, readOffset, readOffset + length);
      this.#readRecord(this.#reader);
    }
  }

  #readRecord(reader: ByteReader): void {
    const header = this.#header;
    if (header === null) this.#header = this.#acceptHeader(readHeader(reader));
    else if (this.#lastEventPreviousValue === undefined) {
      this.#lastEventPreviousValue = readFlag(reader) ? reader.rest() : null;
    } else if (this.#leases.size < header.leaseCount) {
      this.#leases.read(reader, header.state.behaviourVersion);
    } else if (this.#namespace.size < header.fileCount) this.#readFile(reader, header);
    else if (header.etcd !== null && this.#etcdReader?.isComplete !== true) {
      this.#etcdReader ??= new EtcdIndexReader(header.etcd, this.#finishTree(header));
      this.#etcdReader.read(reader, this.#window.bytes);
    } else {
      this.#digest = reader.rest();
      if (this.#digest.length !== digestBytes) reader.fail('the digest is not 16 bytes long');
    }
    reader.expectRecordEnd();
  }

  #acceptHeader(header: SnapshotHeader): SnapshotHeader {
    const { behaviourVersion } = header.state;
    if (this.#formatVersion !== snapshotFormatFor(behaviourVersion)) {
      this.#fail(`format ${this.#formatVersion} cannot hold behaviour version ${behaviourVersion}`);
    }
    if (!hasPreviousValue({ behaviourVersion, lastEvent: header.lastEvent }))
      this.#lastEventPreviousValue = null;
    return header;
  }

  #readFile(reader: ByteReader, header: SnapshotHeader): void {
    const length = reader.varint();
    const path = { bytes: this.#window.bytes, offset: reader.skip(length), length };
    const fault = this.#namespace.acceptNextPath(path);
    if (fault !== null) reader.fail(fault);
    const authors = hasAuthors(header) ? this.#authors : null;
    const record = readFileRecord(reader, authors);
    const { created, changed, lease } = record;
    if (created < 1 || created > changed || changed > header.state.revision) {
      reader.fail('file revisions out of order');
    }
    if (lease !== noLease && !this.#leases.attachFile(decodePathBytes(path), lease)) {
      reader.fail('file refers to a missing lease');
    }
    const { remainingBytes } = reader;
    const bodyAt = reader.skip(remainingBytes);
    const isEtcdFile = header.etcd !== null && isInEtcd(decodePathBytes(path));
    if (isEtcdFile) this.#etcdFileCount++;
    this.#namespace.add(path, record, bodyAt, bodyAt + remainingBytes, isEtcdFile);
    this.#fileBytes += overheadBytes.file + length + remainingBytes;
    this.#filesDigestSum.addDigest(mixEncodedFile(path, bodyAt, bodyAt + remainingBytes, record));
  }

  #finishTree(header: SnapshotHeader): DecodedTree {
    this.#tree ??= { ...this.#namespace.finish(hasAuthors(header)), ...this.#leases.finish() };
    return this.#tree;
  }

  #buildState(): TreeState {
    const header = this.#header ?? this.#fail('unexpected end of data');
    const tree = this.#finishTree(header);
    const etcd = this.#etcdReader?.finish(this.#etcdFileCount) ?? null;
    if (typeof etcd === 'string') return this.#fail(etcd);
    return {
      ...header.state,
      ...tree,
      etcd,
      filesDigest: this.#filesDigestSum.sum,
      fileBytes: this.#fileBytes,
      lastEvent: this.#rebuildLastEvent(header, tree.files),
    };
  }

  /**
   * Rebuilds the last event. The body of a `set` is still in the file, and other kinds have no
   * body.
   */
  #rebuildLastEvent({ lastEvent, state }: SnapshotHeader, files: TreeState['files']): Event | null {
    if (lastEvent === null) return null;
    const { kind, path } = lastEvent;
    const common = {
      ...lastEvent,
      revision: state.revision,
      previous: this.#lastEventPreviousValue ?? null,
    };
    if (kind !== 'set') return { ...common, body: noBytes, lease: noLease };
    const file = files.get(path);
    if (file?.changed !== state.revision)
      return this.#fail('the last event does not match the files');
    return { ...common, body: file.body, lease: file.lease };
  }

  #fail(reason: string, at = 0): never {
    throw new ClusterError(
      'ERR_DISK_CORRUPT',
      `Cannot read the snapshot: ${reason} at byte ${this.#recordOffset + at}`,
    );
  }
}

function readHeader(reader: ByteReader): SnapshotHeader {
  const behaviourVersion = reader.varint();
  const appliedIndex = logIndex(reader.varint());
  const appliedTerm = term(reader.varint());
  const time = clusterTime(reader.varint());
  const currentRevision = revision(reader.varint());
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
  const wallSeconds = by === null ? 0 : reader.varint();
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
    leaseCount: readLeasesCount(reader),
    fileCount: reader.varint(),
    etcd:
      behaviourVersion >= etcdVersion && reader.remainingBytes > 0 ? readEtcdHeader(reader) : null,
  };
}

const hasAuthors = ({ state }: SnapshotHeader): boolean => state.behaviourVersion >= authorsVersion;

function readLimits(reader: ByteReader, behaviourVersion: number): TreeLimits {
  const valueBytesMax = reader.varint();
  const pathBytesMax = reader.varint();
  const later: { -readonly [Name in keyof TreeLimits]?: number } = {};
  if (behaviourVersion >= sessionsVersion) {
    for (const name of laterLimits) later[name] = reader.varint();
  }
  return { ...defaultTreeLimits, ...later, valueBytesMax, pathBytesMax };
}

function readLeasesCount(reader: ByteReader): number {
  if (reader.varint() !== 0) return reader.fail('nonzero count in the unused sessions field');
  return reader.varint();
}

function readFlag(reader: ByteReader): boolean {
  const byte = reader.byte();
  return byte > 1 ? reader.fail('a flag is neither 0 nor 1') : byte === 1;
}

function readLineage(reader: ByteReader): Lineage {
  const clusterId = parseClusterId(reader.text()) ?? reader.fail('malformed cluster id');
  return { clusterId, epoch: reader.varint(), epochId: reader.text() };
}

const readId = (reader: ByteReader): NodeId =>
  parseNodeId(reader.text()) ?? reader.fail('malformed node id');

function readIds(reader: ByteReader): NodeId[] {
  const ids: NodeId[] = [];
  for (let left = reader.varint(); left > 0; left--) ids.push(readId(reader));
  return ids;
}

function readMembership(reader: ByteReader): Membership {
  const voters = readIds(reader);
  const outgoing = readFlag(reader) ? readIds(reader) : null;
  const learners = readIds(reader);
  const learnersNext = readIds(reader);
  const parked = readIds(reader);
  const addresses = new Map<NodeId, string>();
  for (let left = reader.varint(); left > 0; left--) addresses.set(readId(reader), reader.text());
  return { voters, outgoing, learners, learnersNext, parked, addresses };
}

/** Provides contiguous ranges of chunked input. A range that spans chunks is copied once. */
class ChunkWindow {
  /** The current chunk, and the read offset in it. */
  bytes: Uint8Array = noBytes;
  readOffset = 0;
  /** Unread bytes in this chunk and all later ones. */
  unreadBytes = 0;
  #queuedChunks: Uint8Array[] = [];

  add(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#queuedChunks.push(bytes);
    this.unreadBytes += bytes.length;
  }

  /**
   * Returns true if the next `length` bytes have arrived. They are then contiguous in `bytes`,
   * starting at `at`.
   */
  ensureContiguous(length: number): boolean {
    if (this.bytes.length - this.readOffset >= length) return true;
    if (this.unreadBytes < length) return false;
    this.#joinChunks(length);
    return true;
  }

  advance(length: number): void {
    this.readOffset += length;
    this.unreadBytes -= length;
  }

  /**
   * Makes `bytes` start with the next `length` bytes. Called when they have arrived but are not all
   * in the current chunk.
   */
  #joinChunks(length: number): void {
    const chunks = [this.bytes.subarray(this.readOffset), ...this.#queuedChunks];
    this.readOffset = 0;
    const first = chunks.findIndex((chunk) => chunk.length > 0);
    const whole = chunks[first] ?? noBytes;
    if (whole.length >= length) {
      this.bytes = whole;
      this.#queuedChunks = chunks.slice(first + 1);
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
    this.#queuedChunks = chunks.slice(used);
  }
}
