// The etcd index in a snapshot. docs/internals/snapshot-format.md specifies the records.

import { crc32 } from 'node:zlib';
import { decodeAsciiRange, leaseId, limits, noLease, noRevision } from '../../../base/index.ts';
import { loadEtcdAuth } from '../auth/files.ts';
import { leaseKey } from '../lease.ts';
import type { ByteReader, ByteWriter } from '../snapshot/bytes.ts';
import { addDigests, DigestSum, mixBytes, zeroDigest } from '../snapshot/digest.ts';
import {
  type DecoderValues,
  type ValuePlacer,
  type ValueReference,
  writeReference,
} from '../snapshot/references.ts';
import type { TreeState } from '../state.ts';
import { FileMap } from '../storage/file-map.ts';
import type { FileRecord } from '../storage/file-record.ts';
import type { PathMap } from '../storage/path-map.ts';
import { ShardedMap } from '../storage/sharded-map.ts';
import { bodyLength, copyStoredBody, StoredFile } from '../storage/stored.ts';
import type { File } from '../types.ts';
import { EtcdHistory } from './history.ts';
import { findItem, KeySorter, KeyTree } from './key-tree.ts';
import { readEtcdLeaseId, writeEtcdLeaseId } from './outcomes.ts';
import type { RecentFiles } from './recent-files.ts';
import type { EtcdState } from './state.ts';
import { createEtcdState, etcdLeaseId, mixKey, withLease } from './state.ts';
import {
  createShortEtcdFile,
  createTombstone,
  type EtcdFile,
  type EtcdVersion,
  isShortValue,
  LongEtcdFile,
} from './version.ts';

/** The tag after a version's key and `modRevision`. The value of a live version is stored in its file. */
export const versionKinds = { tombstone: 0, live: 1, replaced: 2 } as const;

const changesPerBatch = 256;
/** Stands in for the path of a replaced version, which has none. */
const etcdPrefix = '/etcd/';

/** Appends the etcd fields of the snapshot header, which the state's digest covers. */
export function writeEtcdHeader(writer: ByteWriter, etcd: EtcdState): void {
  const { history } = etcd;
  writer.varint(etcd.revision);
  writer.varint(etcd.compactRevision);
  writer.varint(etcd.historyBytesMax);
  writer.varint(etcd.importId);
  writer.varint(etcd.leases.size);
  writer.varint(history.endPosition - history.startPosition);
}

type EtcdEncoding = {
  readonly format: number;
  readonly place: ValuePlacer | null;
  /** Receives the digest of each version's record, because the state's digest omits the history. */
  readonly checksum: DigestSum;
};

/** Writes the records of the index, and yields after each one. It yields 'pause' after other work. */
export function* writeEtcdRecords(
  writer: ByteWriter,
  etcd: EtcdState,
  { format, place, checksum }: EtcdEncoding,
): Generator<'pause' | undefined, void> {
  const { history, keys } = etcd;
  for (const { id, lease } of etcd.leases) {
    const from = writer.beginRecord();
    writeEtcdLeaseId(writer, id);
    writer.varint(lease);
    writer.endRecord(from);
    yield;
  }
  const write = (kv: EtcdVersion): undefined => {
    const from = writer.beginRecord();
    const isLive = kv.version > 0 && (history.isLatest(kv) ?? keys.get(kv.key) === kv);
    const file = isLive ? null : kv.file;
    const isReferenced = place !== null && file instanceof StoredFile && place(file, etcdPrefix);
    const flags = isReferenced ? writeReference(writer, file, null) : 0;
    const fieldsFrom = writer.length;
    writeVersion(writer, kv, isLive);
    const fieldsTo = writer.length;
    if (file !== null && !isReferenced) writer.raw(file.body);
    writer.endRecord(from, flags);
    const to = format < 3 ? writer.length : fieldsTo;
    checksum.addDigest(writer.withBuffer((bytes) => mixBytes(bytes, to - fieldsFrom, fieldsFrom)));
    if (file !== null && format >= 3) addValueChecksum(checksum, file);
  };
  const firstRevision = history.revisionAt(history.startPosition);
  const { replaced, count } = yield* findKeysBeforeHistory(etcd, firstRevision);
  const from = writer.beginRecord();
  writer.varint(count);
  writer.endRecord(from);
  yield;
  let [next, skipped] = [0, 0];
  for (const kv of keys) {
    for (; next < replaced.length && (replaced[next] as EtcdVersion).key < kv.key; next++)
      yield write(replaced[next] as EtcdVersion);
    if (kv.modRevision < firstRevision) yield write(kv);
    else if (++skipped % changesPerBatch === 0) yield 'pause';
  }
  for (const kv of replaced.slice(next)) yield write(kv);
  for (let at = history.startPosition; at < history.endPosition; at += changesPerBatch) {
    for (const { kv } of history.slice(at, at + changesPerBatch)) yield write(kv);
  }
}

/** Counts the keys that were live before the history, and sorts those that it has replaced. */
function* findKeysBeforeHistory(
  { history, keys }: EtcdState,
  firstRevision: number,
): Generator<'pause', { replaced: EtcdVersion[]; count: number }> {
  const sorter = new KeySorter<EtcdVersion>();
  let count = keys.size;
  for (let at = history.startPosition; at < history.endPosition; at += changesPerBatch) {
    if (at > history.startPosition) yield 'pause';
    for (const { kv, previous } of history.slice(at, at + changesPerBatch)) {
      count += Number(previous !== null) - Number(kv.version > 0);
      if (previous !== null && previous.modRevision < firstRevision) sorter.add(previous);
    }
  }
  return { replaced: sorter.takeSorted(), count };
}

function writeVersion(writer: ByteWriter, kv: EtcdVersion, isLive: boolean): void {
  const { key } = kv;
  writer.varint(key.length);
  writer.latin1(key);
  writer.varint(kv.modRevision);
  if (kv.version === 0) return writer.byte(versionKinds.tombstone);
  writer.byte(isLive ? versionKinds.live : versionKinds.replaced);
  writer.varint(kv.createRevision);
  writer.varint(kv.version);
  if (!isLive) writeEtcdLeaseId(writer, kv.etcdLease);
}

/** A value on disk has this checksum already, so a snapshot does not need to read it. */
function addValueChecksum(sum: DigestSum, file: File): void {
  const isKnown = file instanceof StoredFile && file.source !== null;
  sum.a = (sum.a + (isKnown ? file.checksum : crc32(file.body))) | 0;
  sum.b = (sum.b + bodyLength(file)) | 0;
}

// Rebuilds the etcd index from the records that `writeEtcdRecords` wrote.

export type EtcdHeader = Pick<
  EtcdState,
  'revision' | 'compactRevision' | 'historyBytesMax' | 'importId'
> & { readonly leaseCount: number; readonly changeCount: number };

export function readEtcdHeader(reader: ByteReader): EtcdHeader {
  const [revision, compactRevision] = [reader.varint(), reader.varint()];
  if (revision < 1 || compactRevision > revision) reader.fail('etcd revisions out of order');
  const [historyBytesMax, importId] = [reader.varint(), reader.varint()];
  const [leaseCount, changeCount] = [reader.varint(), reader.varint()];
  return { revision, compactRevision, historyBytesMax, importId, leaseCount, changeCount };
}

type DecodedFiles = Pick<TreeState, 'leases'> & {
  readonly files: PathMap<File>;
  /** The files under /etcd, sorted by key. Their etcd fields are not set yet. */
  readonly etcdFiles: readonly EtcdFile[];
  readonly recentFiles: RecentFiles;
};

/** A snapshot has only the etcd fields of a replaced version. */
const noRecord: FileRecord = {
  created: noRevision,
  changed: noRevision,
  lease: noLease,
  by: null,
  wallSeconds: 0,
};

export class EtcdIndexReader {
  /** The sum of the digests of the versions' records. */
  readonly checksum = new DigestSum(zeroDigest);
  readonly #header: EtcdHeader;
  readonly #tree: DecodedFiles;
  readonly #format: number;
  readonly #values: DecoderValues | null;
  /** Has only the leases. */
  #leaseOnlyState: EtcdState;
  #lastBaseKey = '';
  /** The versions that a later change must replace. */
  readonly #replacedByKey = new ShardedMap<EtcdVersion, string>();
  #history = EtcdHistory.empty();
  #lastChangeRevision = 1;
  readonly #liveKeysDigest = new DigestSum(zeroDigest);
  #liveKeyBytes = 0;
  /** The keys from before the first change that are still to come, or `null` before their count. */
  #keysBeforeHistoryLeft: number | null = null;
  #liveKeyCount = 0;
  #nextFileIndex = 0;

  /** @param tree  the files and leases of the snapshot, which precede the index. */
  constructor(
    header: EtcdHeader,
    tree: DecodedFiles,
    format: number,
    values: DecoderValues | null,
  ) {
    this.#format = format;
    this.#values = values;
    this.#header = header;
    this.#tree = tree;
    this.#leaseOnlyState = createEtcdState(header.historyBytesMax);
  }

  /** The part of the index that has been read, except for its keys. */
  get partialState(): EtcdState {
    return { ...this.#leaseOnlyState, history: this.#history };
  }

  get isComplete(): boolean {
    return (
      this.#keysBeforeHistoryLeft === 0 && this.#history.endPosition === this.#header.changeCount
    );
  }

  /**
   * Reads the next record. `bytes` is the buffer that `reader` reads.
   *
   * @returns the file of the record's value, if it has one that can move to the disk.
   */
  readRecord(
    reader: ByteReader,
    bytes: Uint8Array,
    reference: ValueReference | null,
  ): StoredFile | null {
    if (this.#leaseOnlyState.leases.size < this.#header.leaseCount) {
      this.#readLease(reader);
      return null;
    }
    if (this.#keysBeforeHistoryLeft === null) {
      this.#keysBeforeHistoryLeft = reader.varint();
      return null;
    }
    const { offset, remainingBytes } = reader;
    const key = readKey(reader, bytes);
    const previous =
      this.#keysBeforeHistoryLeft > 0 ? null : (this.#replacedByKey.get(key) ?? null);
    // The replaced versions of a key share one string.
    const kv = this.#readVersion(reader, bytes, previous?.key ?? key, reference);
    const file = kv.file?.created === noRevision ? kv.file : null;
    const hasValueChecksum = file !== null && this.#format >= 3;
    const valueBytes = hasValueChecksum && reference === null ? file.length : 0;
    this.checksum.addDigest(mixBytes(bytes, remainingBytes - valueBytes, offset));
    if (hasValueChecksum) addValueChecksum(this.checksum, file);
    if (this.#keysBeforeHistoryLeft > 0) {
      this.#keysBeforeHistoryLeft--;
      this.#addBaseKey(reader, kv);
    } else this.#addChange(reader, kv, previous);
    if (file !== null) this.#replacedByKey.set(key, kv);
    else if (previous !== null) this.#replacedByKey.delete(key);
    return file instanceof StoredFile ? file : null;
  }

  /** Returns the index, or the reason why it does not match the files. */
  finish(): EtcdState | string {
    const { revision, compactRevision, importId } = this.#header;
    const { etcdFiles } = this.#tree;
    if (this.#replacedByKey.size > 0 || this.#liveKeyCount !== etcdFiles.length)
      return 'the etcd keys do not match the files under /etcd';
    return {
      ...this.partialState,
      keys: KeyTree.fromSorted<EtcdVersion>(etcdFiles),
      digest: addDigests(this.#leaseOnlyState.digest, this.#liveKeysDigest),
      keyBytes: this.#liveKeyBytes,
      revision,
      compactRevision,
      importId,
      auth: loadEtcdAuth(new FileMap(this.#tree.files)),
    };
  }

  #readLease(reader: ByteReader): void {
    const etcd = this.#leaseOnlyState;
    const [id, lease] = [readEtcdLeaseId(reader), leaseId(reader.varint())];
    if (id === 0n || etcd.leases.rank(String(id)) < etcd.leases.size) {
      reader.fail('etcd leases out of order');
    }
    if (!this.#tree.leases.has(leaseKey(lease)) || etcdLeaseId(etcd, lease) !== 0n) {
      reader.fail('an etcd lease refers to a missing or shared lease');
    }
    this.#leaseOnlyState = withLease(etcd, id, lease);
  }

  #readVersion(
    reader: ByteReader,
    bytes: Uint8Array,
    key: string,
    reference: ValueReference | null,
  ): EtcdVersion {
    const modRevision = reader.varint();
    if (modRevision > this.#header.revision) reader.fail('an etcd key has a future revision');
    const kind = reader.byte();
    if (kind === versionKinds.tombstone) return createTombstone(key, modRevision);
    const created = reader.varint();
    const version = reader.varint();
    if (created < 1 || created > modRevision || version < 1) {
      reader.fail('etcd key revisions out of order');
    }
    const isLive = kind === versionKinds.live;
    if (!isLive && kind !== versionKinds.replaced) reader.fail('unknown kind of etcd version');
    const file = isLive
      ? this.#findFile(reader, key)
      : this.#readReplaced(reader, bytes, key, reference);
    file.createRevision = created;
    file.modRevision = modRevision;
    file.version = version;
    if (!isLive) return file;
    this.#liveKeyCount++;
    this.#liveKeyBytes += key.length;
    this.#liveKeysDigest.addDigest(mixKey(file));
    return file;
  }

  /** The keys from before the history are in order, so they need no search. */
  #seekBaseFile(key: string): EtcdFile | undefined {
    const { etcdFiles } = this.#tree;
    let at = this.#nextFileIndex;
    while (at < etcdFiles.length && (etcdFiles[at] as EtcdFile).key < key) at++;
    this.#nextFileIndex = at + 1;
    return etcdFiles[at];
  }

  #seekChangedFile(key: string): EtcdFile | undefined {
    const { etcdFiles, recentFiles } = this.#tree;
    const predicted = recentFiles.peek();
    return predicted?.key === key ? predicted : etcdFiles[findItem(etcdFiles, key)];
  }

  #findFile(reader: ByteReader, key: string): EtcdFile {
    const isChange = this.#keysBeforeHistoryLeft === 0;
    const file = isChange ? this.#seekChangedFile(key) : this.#seekBaseFile(key);
    if (file?.key !== key) return reader.fail('an etcd key has no file');
    if (file.version > 0) reader.fail('an etcd change does not follow its key');
    file.etcdLease = etcdLeaseId(this.#leaseOnlyState, file.lease);
    if (file.etcdLease === 0n && file.lease !== noLease)
      reader.fail('the lease of an etcd key has no id');
    return file;
  }

  #readReplaced(
    reader: ByteReader,
    bytes: Uint8Array,
    key: string,
    reference: ValueReference | null,
  ): EtcdFile {
    const lease = readEtcdLeaseId(reader);
    const length = reader.remainingBytes;
    const isAdopted = reference === null && this.#values?.shouldAdopt(etcdPrefix, length) === true;
    let file: EtcdFile;
    if (reference === null && !isAdopted && isShortValue(length)) {
      file = createShortEtcdFile(key, bytes, reader.skip(length), reader.offset, noRecord);
    } else {
      const body =
        reference?.length ??
        (isAdopted
          ? reader.restAsView()
          : copyStoredBody(bytes, reader.skip(length), reader.offset));
      file = new LongEtcdFile(key, body, noRecord, zeroDigest);
      if (reference !== null) this.#values?.attach(file, reference);
      else if (isAdopted) this.#values?.adopt(file);
    }
    file.etcdLease = lease;
    return file;
  }

  #addBaseKey(reader: ByteReader, kv: EtcdVersion): void {
    if (kv.version === 0 || kv.key <= this.#lastBaseKey) reader.fail('etcd keys out of order');
    this.#lastBaseKey = kv.key;
    this.#lastChangeRevision = Math.max(this.#lastChangeRevision, kv.modRevision + 1);
  }

  #addChange(reader: ByteReader, kv: EtcdVersion, previous: EtcdVersion | null): void {
    const { modRevision, createRevision, version } = kv;
    if (modRevision < Math.max(this.#lastChangeRevision, this.#header.compactRevision)) {
      reader.fail('etcd changes out of order');
    }
    const isSuccessor =
      version === 0
        ? previous !== null
        : version === (previous?.version ?? 0) + 1 &&
          createRevision === (previous?.createRevision ?? modRevision);
    if (!isSuccessor) reader.fail('an etcd change does not follow its key');
    this.#history = this.#history.with(kv, previous);
    this.#lastChangeRevision = modRevision;
  }
}

function readKey(reader: ByteReader, bytes: Uint8Array): string {
  const length = reader.varint();
  if (length === 0 || length > limits.pathBytesMax) reader.fail('malformed etcd key');
  const at = reader.skip(length);
  return decodeAsciiRange(bytes, at, length);
}
