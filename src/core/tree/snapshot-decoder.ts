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
  revision,
  sameBytes,
  term,
  wordAt,
} from '../../base/index.ts';
import { parsePath, pathAt } from '../paths/index.ts';
import { AuthorReader } from './authors.ts';
import { ByteReader } from './bytes.ts';
import { DigestSum, mixInPlace, noDigest } from './digest.ts';
import { readFile } from './file-record.ts';
import { LeasesReader } from './leases-reader.ts';
import { PlacesBuilder } from './places-builder.ts';
import {
  bytesOfDigest,
  eventKinds,
  hasBefore,
  newestSnapshotFormat,
  snapshotDigest,
  snapshotFormatFor,
} from './snapshot.ts';
import { type TreeState, usualLimits } from './state.ts';
import {
  type Authorship,
  authorsVersion,
  type Event,
  laterLimits,
  sessionsVersion,
  type TreeLimits,
} from './types.ts';
import { overheadBytes } from './usage.ts';

/** A longer record is treated as corruption. */
const recordBytesMax = 64 * 1024 * 1024;
const digestBytes = 16;

/** The decoded header, including the number of records of each kind that follow. */
type Header = {
  readonly state: Omit<
    TreeState,
    'files' | 'directories' | 'filesDigest' | 'leases' | 'leasesDigest' | 'fileBytes' | 'leaseBytes'
  >;
  readonly lastEvent: (Authorship & Pick<Event, 'kind' | 'path'>) | null;
  readonly leases: number;
  readonly files: number;
};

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
  /** Estimated memory of the files and leases decoded so far. */
  readonly usage: () => number;
  /** The cluster's name; `null` until the header has been pushed. */
  readonly clusterName: () => string | null;
};

export const snapshotDecoder = (): SnapshotDecoder => {
  const decoder = new Decoder();
  return {
    push: (bytes) => decoder.push(bytes),
    finish: () => decoder.finish(),
    usage: () => decoder.usage(),
    clusterName: () => decoder.clusterName(),
  };
};

class Decoder {
  readonly #window = new Window();
  /**
   * Reused for all records, because allocating a reader would cost as much as decoding the record.
   */
  readonly #reader = new ByteReader((what, at) => this.#fail(what, at - this.#window.at));
  #version: number | null = null;
  /** The length of the next record, or `null` until its prefix has been read. */
  #length: number | null = null;
  /** The offset of the current record in the snapshot, for error messages. */
  #offset = 0;
  #header: Header | null = null;
  /** The previous value of the last event's file, or `undefined` until that record is read. */
  #previous: Uint8Array | null | undefined;
  readonly #authors = new AuthorReader();
  readonly #leases = new LeasesReader();
  readonly #places = new PlacesBuilder();
  readonly #sum = new DigestSum(noDigest);
  #digest: Uint8Array | null = null;
  #fileBytes = 0;

  clusterName(): string | null {
    return this.#header?.state.name ?? null;
  }

  usage(): number {
    return this.#fileBytes + this.#leases.bytes;
  }

  push(bytes: Uint8Array): void {
    const window = this.#window;
    window.add(bytes);
    for (;;) {
      const wanted = this.#version === null ? 1 : (this.#length ?? 4);
      if (!window.holds(wanted)) return;
      this.#read(wanted);
      window.pass(wanted);
      this.#offset += wanted;
    }
  }

  finish(): TreeState {
    if (this.#digest === null || this.#window.length > 0) this.#fail('unexpected end of data');
    const state = this.#state();
    if (!sameBytes(bytesOfDigest(snapshotDigest(state)), this.#digest)) {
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
      this.#length = wordAt(bytes, at);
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
    } else if (this.#places.size < header.files) this.#file(reader, header);
    else {
      this.#digest = reader.rest();
      if (this.#digest.length !== digestBytes) reader.fail('the digest is not 16 bytes long');
    }
    reader.end();
  }

  #begin(header: Header): Header {
    const { behaviourVersion } = header.state;
    if (this.#version !== snapshotFormatFor(behaviourVersion)) {
      this.#fail(`format ${this.#version} cannot hold behaviour version ${behaviourVersion}`);
    }
    if (!hasBefore({ behaviourVersion, lastEvent: header.lastEvent })) this.#previous = null;
    return header;
  }

  #file(reader: ByteReader, header: Header): void {
    const length = reader.number();
    const path = { bytes: this.#window.bytes, at: reader.skip(length), length };
    const fault = this.#places.next(path);
    if (fault !== null) reader.fail(fault);
    const authors = hasAuthors(header) ? this.#authors : null;
    const record = readFile(reader, authors);
    const { created, changed, lease } = record;
    if (created < 1 || created > changed || changed > header.state.revision) {
      reader.fail('file revisions out of order');
    }
    if (lease !== noLease && !this.#leases.tie(pathAt(path), lease)) {
      reader.fail('file refers to a missing lease');
    }
    const { left } = reader;
    const bodyAt = reader.skip(left);
    this.#places.add(path, record, bodyAt, bodyAt + left);
    this.#fileBytes += overheadBytes.file + length + left;
    this.#sum.addDigest(mixInPlace(path, bodyAt, bodyAt + left, record));
  }

  #state(): TreeState {
    const header = this.#header ?? this.#fail('unexpected end of data');
    const { files, directories } = this.#places.finish(hasAuthors(header));
    return {
      ...header.state,
      ...this.#leases.finish(),
      files,
      directories,
      filesDigest: this.#sum.sum,
      fileBytes: this.#fileBytes,
      lastEvent: this.#lastEvent(header, files),
    };
  }

  /**
   * Rebuilds the last event. The body of a `set` is still in the file, and other kinds have no
   * body.
   */
  #lastEvent({ lastEvent, state }: Header, files: TreeState['files']): Event | null {
    if (lastEvent === null) return null;
    const { kind, path } = lastEvent;
    const common = { ...lastEvent, revision: state.revision, previous: this.#previous ?? null };
    if (kind !== 'set') return { ...common, body: noBytes, lease: noLease };
    const file = files.get(path);
    if (file?.changed !== state.revision)
      return this.#fail('the last event does not match the files');
    return { ...common, body: file.body, lease: file.lease };
  }

  #fail(what: string, at = 0): never {
    throw new ClusterError(
      'ERR_DISK_CORRUPT',
      `Cannot read the snapshot: ${what} at byte ${this.#offset + at}`,
    );
  }
}

function readHeader(reader: ByteReader): Header {
  const behaviourVersion = reader.number();
  const appliedIndex = logIndex(reader.number());
  const appliedTerm = term(reader.number());
  const time = clusterTime(reader.number());
  const newest = revision(reader.number());
  const lineage = readFlag(reader) ? readLineage(reader) : null;
  const name = reader.text();
  const limits = readLimits(reader, behaviourVersion);
  const membership = readMembership(reader);
  const membershipInForce = readMembership(reader);
  const kind = eventKinds[reader.byte()];
  if (kind === undefined) return reader.fail('unknown event kind');
  if ((kind === null) !== (newest === 0)) reader.fail('the last event does not match the revision');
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
      revision: newest,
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
  };
}

const hasAuthors = ({ state }: Header): boolean => state.behaviourVersion >= authorsVersion;

function readLimits(reader: ByteReader, behaviourVersion: number): TreeLimits {
  const valueBytesMax = reader.number();
  const pathBytesMax = reader.number();
  const later: { -readonly [Name in keyof TreeLimits]?: number } = {};
  if (behaviourVersion >= sessionsVersion) {
    for (const name of laterLimits) later[name] = reader.number();
  }
  return { ...usualLimits, ...later, valueBytesMax, pathBytesMax };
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
class Window {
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
  holds(length: number): boolean {
    if (this.bytes.length - this.at >= length) return true;
    if (this.length < length) return false;
    this.#join(length);
    return true;
  }

  pass(length: number): void {
    this.at += length;
    this.length -= length;
  }

  /**
   * Makes `bytes` start with the next `length` bytes. Called when they have arrived but are not all
   * in the current chunk.
   */
  #join(length: number): void {
    const pieces = [this.bytes.subarray(this.at), ...this.#next];
    this.at = 0;
    const first = pieces.findIndex((piece) => piece.length > 0);
    const whole = pieces[first] ?? noBytes;
    if (whole.length >= length) {
      this.bytes = whole;
      this.#next = pieces.slice(first + 1);
      return;
    }
    const joined = new Uint8Array(length);
    let have = 0;
    let used = 0;
    for (const piece of pieces) {
      const part = piece.subarray(0, length - have);
      joined.set(part, have);
      have += part.length;
      if (part.length < piece.length) {
        pieces[used] = piece.subarray(part.length);
        break;
      }
      used++;
    }
    this.bytes = joined;
    this.#next = pieces.slice(used);
  }
}
