import {
  ClusterError,
  clusterTime,
  isExpiry,
  type Lineage,
  logIndex,
  type Membership,
  must,
  type NodeId,
  noBytes,
  noLease,
  noRevision,
  parseClusterId,
  parseNodeId,
  readUint32LE,
  revision,
  sameBytes,
  term,
} from '../../../base/index.ts';
import {
  accessDirectory,
  comparePathBytes,
  decodePathBytes,
  etcdPathBytesToKey,
  isIndexed,
  isInEtcd,
  type Path,
  type PathBytes,
  parsePath,
} from '../../paths/index.ts';
import { AuthorReader } from '../authors.ts';
import { KeySorter } from '../etcd/key-tree.ts';
import { RecentFiles } from '../etcd/recent-files.ts';
import { type EtcdHeader, EtcdIndexReader, readEtcdHeader } from '../etcd/snapshot.ts';
import { createShortEtcdFile, type EtcdFile, isShortValue, LongEtcdFile } from '../etcd/version.ts';
import { describeLaterVersion, LaterReleaseError } from '../later-release.ts';
import { QueueTotals } from '../quotas/queues.ts';
import { countReserved, noReservedTotals } from '../quotas/reserve.ts';
import { readQuotas } from '../quotas/snapshot.ts';
import { defaultTreeLimits, type TreeState } from '../state.ts';
import { createEtcdFiles, FileMap } from '../storage/file-map.ts';
import { readFileRecord } from '../storage/file-record.ts';
import { fileLargePartBytes } from '../storage/large-values.ts';
import { NamespaceBuilder } from '../storage/namespace.ts';
import { packedBytesMax, packedPathBytesMax } from '../storage/packed-files.ts';
import {
  copyStoredBody,
  isLoaded,
  NativeFile,
  StoredEvent,
  StoredFile,
} from '../storage/stored.ts';
import {
  type Authorship,
  authorsVersion,
  type Digest,
  type Event,
  etcdVersion,
  expiringFilesVersion,
  type File,
  laterLimits,
  newestVersion,
  realTtlVersion,
  sessionsVersion,
  type TreeLimits,
} from '../types.ts';
import { etcdKeyUsage, overheadBytes } from '../usage.ts';
import { ByteReader, ByteWriter } from './bytes.ts';
import { ChunkWindow } from './chunk-window.ts';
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
import {
  type DecoderValues,
  localSnapshotFormat,
  readReference,
  readReferenceDigest,
  recordLength,
  referenceBytes,
  referenceLength,
  type ValueReference,
  writeReference,
} from './references.ts';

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
    | 'expiringFileCount'
    | 'queues'
    | 'reserved'
    | 'fileBytes'
    | 'largeValueBytes'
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
type DecodedTree = ReturnType<NamespaceBuilder['finish']> & ReturnType<LeasesReader['finish']>;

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
  /** Estimated memory of the files, directories, leases and etcd history decoded so far. */
  readonly usageBytes: () => number;
  /** The fields of the state that precede its files; `null` until they have been pushed. */
  readonly header: () => SnapshotHeader['state'] | null;
  /**
   * Returns the next part of the snapshot as this node should store it, with references to the values
   * that were adopted. Needs the option `copies`.
   */
  readonly takeCopy: () => Uint8Array;
};

export type DecoderOptions = {
  /** Needed for the local form. With it, large values move to the disk, from format 3 on. */
  readonly values?: DecoderValues | null;
  readonly copies?: boolean;
};

export const createSnapshotDecoder = (options: DecoderOptions = {}): SnapshotDecoder => {
  const decoder = new TreeSnapshotDecoder(options);
  return {
    push: (bytes) => decoder.push(bytes),
    finish: () => decoder.finish(),
    usageBytes: () => decoder.usageBytes(),
    header: () => decoder.header(),
    takeCopy: () => decoder.takeCopy(),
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
  #isLocalFormat = false;
  #diskValues: DecoderValues | null;
  readonly #localCopyWriter: ByteWriter | null;
  /** The length prefix of the next record, or `null` until it has been read. */
  #nextLengthPrefix: number | null = null;
  /** The offset of the current record in the snapshot, for error messages. */
  #recordOffset = 0;
  #header: SnapshotHeader | null = null;
  /** The previous value of the last event's file, or `undefined` until that record is read. */
  #lastEventPreviousValue: Uint8Array | null | undefined;
  readonly #authors = new AuthorReader();
  readonly #leases = new LeasesReader();
  /** Replaced once the header is known. */
  #namespace = new NamespaceBuilder(false);
  readonly #filesDigestSum = new DigestSum(zeroDigest);
  #expectedDigest: Uint8Array | null = null;
  #fileBytes = 0;
  #largeValueBytes = 0;
  #tree: DecodedTree | null = null;
  /** `null` until the first record of the etcd index. */
  #etcdReader: EtcdIndexReader | null = null;
  readonly #etcdFiles: EtcdFile[] = [];
  readonly #keySorter = new KeySorter<EtcdFile>();
  /** Replaced once the header is known. */
  #recentFiles = new RecentFiles([], noRevision, 0);
  #etcdKeyUsage = 0;
  #fileCount = 0;
  #expiringFileCount = 0;
  #reserved = noReservedTotals;
  #queues = new QueueTotals();
  readonly #indexedPaths: Path[] = [];

  constructor({ values = null, copies = false }: DecoderOptions) {
    this.#diskValues = values;
    this.#localCopyWriter = copies ? new ByteWriter() : null;
  }

  takeCopy(): Uint8Array {
    const copy = must(this.#localCopyWriter, 'the decoder must have been asked to copy');
    return copy.takeFirstBytes(copy.length);
  }

  header(): SnapshotHeader['state'] | null {
    return this.#header?.state ?? null;
  }

  usageBytes(): number {
    const etcd = this.#etcdReader?.partialState;
    const etcdBytes =
      this.#etcdKeyUsage +
      (etcd === undefined ? 0 : etcd.leases.size * overheadBytes.etcdLease + etcd.history.bytes);
    const diskBytes =
      this.#diskValues === null ? 0 : this.#largeValueBytes + (etcd?.history.largeValueBytes ?? 0);
    const treeBytes = this.#fileBytes + this.#namespace.directoryBytes + this.#leases.usageBytes;
    return treeBytes + etcdBytes - diskBytes;
  }

  push(bytes: Uint8Array): void {
    const window = this.#window;
    window.add(bytes);
    for (;;) {
      const recordPart = this.#nextLengthPrefix === null ? 4 : recordLength(this.#nextLengthPrefix);
      const needed = this.#formatVersion === null ? 1 : recordPart;
      if (!window.ensureContiguous(needed)) return;
      this.#readNextPart(needed);
      window.advance(needed);
      this.#recordOffset += needed;
    }
  }

  finish(): TreeState {
    if (this.#expectedDigest === null || this.#window.unreadBytes > 0)
      this.#fail('unexpected end of data');
    const state = this.#buildState();
    const digest = snapshotDigest(state, this.#etcdReader?.checksum ?? zeroDigest);
    if (!sameBytes(encodeDigest(digest), this.#expectedDigest)) {
      this.#fail('digest mismatch');
    }
    return state;
  }

  #readNextPart(length: number): void {
    const { bytes, readOffset } = this.#window;
    if (this.#expectedDigest !== null) this.#fail('unexpected data after the digest');
    if (this.#formatVersion === null) this.#acceptFormat(bytes[readOffset] ?? 0);
    else if (this.#nextLengthPrefix === null) {
      const prefix = readUint32LE(bytes, readOffset);
      const hasReference = this.#isLocalFormat && referenceLength(prefix) > 0;
      if ((hasReference ? recordLength(prefix) : prefix) > recordBytesMax)
        this.#fail('record too long');
      this.#nextLengthPrefix = prefix;
    } else {
      const skippedBytes = referenceLength(this.#nextLengthPrefix);
      const end = readOffset + length;
      this.#nextLengthPrefix = null;
      this.#reader.beginRecord(bytes, readOffset, end);
      this.#reader.skip(skippedBytes);
      const reference = skippedBytes === 0 ? null : readReference(bytes, readOffset);
      const digest = skippedBytes > referenceBytes ? readReferenceDigest(bytes, readOffset) : null;
      const file = this.#readRecord(this.#reader, reference, digest);
      if (reference !== null && file === null) this.#fail('a record without a value refers to one');
      if (this.#localCopyWriter !== null)
        copyRecord(this.#localCopyWriter, bytes, readOffset, end, file);
    }
  }

  #acceptFormat(format: number): void {
    if (format > newestSnapshotFormat) throw laterReleaseError(`the unknown format ${format}`);
    // A copy is made of what another node sent, which must not refer to this node's values.
    this.#isLocalFormat =
      format === localSnapshotFormat && this.#diskValues !== null && this.#localCopyWriter === null;
    if (!this.#isLocalFormat && (format < 1 || format === localSnapshotFormat))
      this.#fail(`unknown format ${format}`);
    this.#formatVersion = format;
    if (format < 3) this.#diskValues = null;
    this.#localCopyWriter?.byte(this.#diskValues === null ? format : localSnapshotFormat);
  }

  /** Returns the file that holds the record's value, if it has one and that file is an object. */
  #readRecord(
    reader: ByteReader,
    reference: ValueReference | null,
    digest: Digest | null,
  ): StoredFile | null {
    let file: StoredFile | null = null;
    const header = this.#header;
    if (header === null) this.#header = this.#acceptHeader(readHeader(reader));
    else if (this.#lastEventPreviousValue === undefined) {
      this.#lastEventPreviousValue = readFlag(reader) ? reader.rest() : null;
    } else if (this.#leases.size < header.leaseCount) {
      this.#leases.readLease(reader, header.state.behaviourVersion);
    } else if (this.#fileCount < header.fileCount) {
      file = this.#readFile(reader, header, reference, digest);
    } else if (header.etcd !== null && this.#etcdReader?.isComplete !== true) {
      this.#etcdReader ??= new EtcdIndexReader(
        header.etcd,
        {
          ...this.#finishTree(),
          etcdFiles: this.#keySorter.takeSorted(),
          recentFiles: this.#recentFiles,
        },
        snapshotFormatFor(header.state.behaviourVersion),
        this.#diskValues,
      );
      file = this.#etcdReader.readRecord(reader, this.#window.bytes, reference);
    } else {
      this.#expectedDigest = reader.rest();
      if (this.#expectedDigest.length !== digestBytes)
        reader.fail('the digest is not 16 bytes long');
    }
    reader.expectRecordEnd();
    return file;
  }

  #acceptHeader(header: SnapshotHeader): SnapshotHeader {
    const { behaviourVersion } = header.state;
    const format = snapshotFormatFor(behaviourVersion);
    if (this.#isLocalFormat ? format < 3 : this.#formatVersion !== format) {
      this.#fail(`format ${this.#formatVersion} cannot hold behaviour version ${behaviourVersion}`);
    }
    if (!hasPreviousValue({ behaviourVersion, lastEvent: header.lastEvent }))
      this.#lastEventPreviousValue = null;
    this.#namespace = new NamespaceBuilder(hasAuthors(header));
    const changeCount = header.etcd?.changeCount ?? 0;
    this.#recentFiles = new RecentFiles(this.#etcdFiles, header.state.revision, changeCount);
    return header;
  }

  #readFile(
    reader: ByteReader,
    header: SnapshotHeader,
    reference: ValueReference | null,
    storedDigest: Digest | null,
  ): StoredFile | null {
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
    if (reference !== null && storedDigest === null) reader.fail('a file reference has no digest');
    const bodyBytes = reference?.length ?? reader.remainingBytes;
    const bodyAt = reader.skip(reference === null ? bodyBytes : 0);
    const end = reader.offset;
    const digest = storedDigest ?? mixEncodedFile(path, bodyAt, end, record);
    this.#filesDigestSum.addDigest(digest);
    this.#fileBytes += overheadBytes.file + length + bodyBytes;
    // A packed file is a new object at each read, which would look like a change of the permissions.
    const isAccount = startsWithPath(path, accessDirectory);
    const mayBePacked = !isAccount && length <= packedPathBytesMax && bodyBytes <= packedBytesMax;
    const name = decodePathBytes(path);
    this.#reserved = countReserved(this.#reserved, { path: name, valueBytes: bodyBytes, lease }, 1);
    this.#queues = this.#queues.withFile(name, bodyBytes, 1);
    this.#largeValueBytes += fileLargePartBytes(name, bodyBytes);
    this.#fileCount++;
    if (isIndexed(name)) this.#indexedPaths.push(name);
    const key =
      header.etcd !== null && isInEtcd(name)
        ? (etcdPathBytesToKey(path) ?? reader.fail('a file under /etcd has no key'))
        : null;
    if (isExpiry(lease) && key === null && header.state.behaviourVersion >= expiringFilesVersion)
      this.#expiringFileCount++;
    else if (lease !== noLease && !this.#leases.attachFile(name, key, lease))
      reader.fail('file refers to a missing lease');
    if (key !== null) this.#etcdKeyUsage += etcdKeyUsage(header.state.behaviourVersion, key);
    const isAdopted = reference === null && this.#diskValues?.shouldAdopt(name, bodyBytes) === true;
    const isSmall = key === null ? mayBePacked : isShortValue(bodyBytes);
    if (isSmall && reference === null && !isAdopted) {
      if (key === null) this.#namespace.add(path, record, end, null);
      else this.#addEtcdFile(createShortEtcdFile(key, path.bytes, bodyAt, end, record));
      return null;
    }
    // An adopted value leaves memory soon, so it needs no copy.
    const body =
      reference?.length ??
      (isAdopted ? path.bytes.subarray(bodyAt, end) : copyStoredBody(path.bytes, bodyAt, end));
    const file =
      key === null
        ? new NativeFile(name, body, record, digest)
        : new LongEtcdFile(key, body, record, digest);
    if (reference !== null) this.#diskValues?.attach(file, reference);
    else if (isAdopted) this.#diskValues?.adopt(file);
    if (file instanceof LongEtcdFile) this.#addEtcdFile(file);
    else this.#namespace.add(path, record, end, { path: name, file });
    return file;
  }

  #addEtcdFile(file: EtcdFile): void {
    this.#etcdFiles.push(file);
    this.#recentFiles.onAppended(file);
    this.#keySorter.add(file);
  }

  #finishTree(): DecodedTree {
    this.#tree ??= { ...this.#namespace.finish(), ...this.#leases.finish() };
    return this.#tree;
  }

  #buildState(): TreeState {
    const header = this.#header ?? this.#fail('unexpected end of data');
    const tree = this.#finishTree();
    const etcd = this.#etcdReader?.finish() ?? null;
    if (typeof etcd === 'string') return this.#fail(etcd);
    for (const path of this.#indexedPaths) tree.files.indexInitialPath(path);
    const files = new FileMap(tree.files, createEtcdFiles<File>(this.#etcdFiles));
    return {
      ...header.state,
      ...tree,
      files,
      etcd,
      filesDigest: this.#filesDigestSum.sum,
      expiringFileCount: this.#expiringFileCount,
      reserved: this.#reserved,
      queues: this.#queues,
      fileBytes: this.#fileBytes,
      largeValueBytes: this.#largeValueBytes,
      lastEvent: this.#rebuildLastEvent(header, files),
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
    if (isLoaded(file)) return { ...common, body: file.body, lease: file.lease };
    const previous =
      common.previous && new StoredFile(common.previous, noRevision, noRevision, noLease, null, 0);
    return new StoredEvent(kind, path, state.revision, file, previous, lastEvent);
  }

  #fail(reason: string, at = 0): never {
    throw new ClusterError(
      'ERR_DISK_CORRUPT',
      `Cannot read the snapshot: ${reason} at byte ${this.#recordOffset + at}`,
    );
  }
}

/** Copies a record of the portable format, and replaces its value with a reference if it has one. */
function copyRecord(
  writer: ByteWriter,
  bytes: Uint8Array,
  from: number,
  end: number,
  file: StoredFile | null,
): void {
  const start = writer.beginRecord();
  const isReferenced = file !== null && file.source !== null;
  const flags = isReferenced ? writeReference(writer, file, (file as File).digest ?? null) : 0;
  writer.raw(bytes, from, isReferenced ? end - file.length : end);
  writer.endRecord(start, flags);
}

const laterReleaseError = (what: string): LaterReleaseError =>
  new LaterReleaseError(
    'ERR_DISK_CORRUPT',
    `Cannot read the snapshot: it has ${what}; run the release that wrote it, or a later one`,
  );

export function readHeader(reader: ByteReader): SnapshotHeader {
  const behaviourVersion = reader.varint();
  if (behaviourVersion > newestVersion)
    throw laterReleaseError(describeLaterVersion(behaviourVersion));
  const appliedIndex = logIndex(reader.varint());
  const appliedTerm = term(reader.varint());
  const time = clusterTime(reader.varint());
  const uncountedMs = behaviourVersion >= realTtlVersion ? reader.varint() : 0;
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
      uncountedMs,
      revision: currentRevision,
      lineage,
      name,
      limits,
      membership,
      membershipInForce,
      quotas: readQuotas(reader, behaviourVersion),
      lastEvent: null,
    },
    lastEvent,
    leaseCount: reader.varint(),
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

const startsWithPath = ({ bytes, length, offset }: PathBytes, prefix: Path): boolean =>
  comparePathBytes(bytes, offset, Math.min(length, prefix.length), prefix) === 0;
