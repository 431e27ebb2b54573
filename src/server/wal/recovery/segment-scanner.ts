// Reads a segment in large chunks, either along the checksum chain or by searching for intact
// records.
import { crc32 } from 'node:zlib';
import { assert } from '../../../base/index.ts';
import type { ReadableFile } from '../../../io/interfaces/index.ts';
import { readU64, toDataView } from '../format/fields.ts';
import {
  commitKind,
  isBlank,
  isPlausibleHeader,
  recordBytes,
  recordHeaderBytes,
} from '../format/record.ts';

const windowBytesDefault = 1024 * 1024;

/**
 * The point in a segment at which a sync's records end: the byte offset, the sync's number and the
 * last record's checksum.
 */
export type SyncMark = { readonly offset: number; readonly sync: number; readonly chain: number };

export type ReadRecord = {
  /** The offset in the segment. */
  readonly at: number;
  readonly kind: number;
  readonly term: number;
  readonly index: number;
  /** A view into the read buffer. */
  readonly body: Uint8Array;
};

export type ChainEnd = {
  /** The end of the last complete sync. */
  readonly mark: SyncMark;
  /** The offset at which that sync starts, or the starting offset if no sync was read. */
  readonly lastFrom: number;
  /** Where and why the checksum chain broke, or `null` if it ended at unwritten space. */
  readonly broken: { readonly offset: number; readonly reason: string } | null;
};

export class SegmentScanner {
  readonly #file: ReadableFile;
  readonly #seed: number;
  readonly size: number;
  /** The number of bytes that are read and parsed without yielding to the event loop. */
  readonly #windowBytes: number;
  #from = 0;
  #bytes: Uint8Array = new Uint8Array(0);
  #view = toDataView(this.#bytes);

  constructor(file: ReadableFile, size: number, seed: number, windowBytes = windowBytesDefault) {
    this.#file = file;
    this.#seed = seed;
    this.size = size;
    this.#windowBytes = windowBytes;
  }

  /**
   * Follows the checksum chain and returns where it ends. Calls `take` with the records and the end
   * of each complete sync, in order. If `start` lies among the records of a sync, it has the
   * previous sync's number and the checksum so far.
   */
  async followChain(
    start: SyncMark,
    take: (records: readonly ReadRecord[], mark: SyncMark) => void,
  ): Promise<ChainEnd> {
    let mark = start;
    let at = start.offset;
    let chain = start.chain;
    let records: ReadRecord[] = [];
    let lastFrom = start.offset;
    const end = (reason: string | null): ChainEnd => ({
      mark,
      lastFrom,
      broken: reason === null ? null : { offset: at, reason },
    });
    for (;;) {
      if (!this.#isBuffered(at, recordHeaderBytes) && !(await this.#read(at, recordHeaderBytes))) {
        return end(records.length === 0 ? null : 'the end of the file inside a sync');
      }
      const i = at - this.#from;
      if (isBlank(this.#view, i)) {
        return end(records.length === 0 ? null : 'zeros inside a sync');
      }
      if (!isPlausibleHeader(this.#view, i, this.size - at)) return end('an invalid record header');
      const total = recordBytes(this.#view.getUint32(i + 8, true));
      if (!this.#isBuffered(at, total) && !(await this.#read(at, total))) {
        return end('a record beyond the end of the file');
      }
      const record = this.#parseRecord(at);
      if (record === null) return end('a record with a wrong checksum');
      if (record.sync !== mark.sync + 1) {
        return end(`a record of sync ${record.sync}, not ${mark.sync + 1}`);
      }
      if (record.previous !== chain) return end('a record that does not chain to the previous one');
      at += total;
      chain = record.checksum;
      if (record.kind === commitKind) {
        lastFrom = mark.offset;
        mark = { offset: at, sync: record.sync, chain };
        take(records, mark);
        records = [];
      } else {
        records.push(record);
      }
    }
  }

  /**
   * Yields every intact record written by sync number `minSync` or later, whether or not the
   * checksum chain reaches it.
   */
  async *findStrayRecords(from: number, minSync: number): AsyncGenerator<StrayRecord> {
    for (let at = from; at + recordHeaderBytes <= this.size; ) {
      if (!this.#isBuffered(at, recordHeaderBytes)) await this.#read(at, recordHeaderBytes);
      const i = at - this.#from;
      const isHead =
        isPlausibleHeader(this.#view, i, this.size - at) && readU64(this.#view, i + 32) >= minSync;
      const length = isHead ? recordBytes(this.#view.getUint32(i + 8, true)) : 0;
      if (!this.#isBuffered(at, length)) await this.#read(at, length);
      const record = isHead ? this.#parseRecord(at) : null;
      at += record === null ? 8 : length;
      if (record !== null) yield { ...record, end: at };
    }
  }

  /**
   * Parses the record at `at`, which must be entirely in the window. Returns `null` if its checksum
   * is wrong.
   */
  #parseRecord(at: number): ParsedRecord | null {
    const i = at - this.#from;
    const view = this.#view;
    const bodyAt = i + recordHeaderBytes;
    const bodyEnd = bodyAt + view.getUint32(i + 8, true);
    const checksum = view.getUint32(i, true);
    if (crc32(this.#bytes.subarray(i + 4, bodyEnd), this.#seed) !== checksum) return null;
    return {
      at,
      kind: view.getUint32(i + 12, true),
      term: readU64(view, i + 16),
      index: readU64(view, i + 24),
      sync: readU64(view, i + 32),
      previous: view.getUint32(i + 4, true),
      checksum,
      body: this.#bytes.subarray(bodyAt, bodyEnd),
    };
  }

  #isBuffered(at: number, length: number): boolean {
    return at >= this.#from && at + length <= this.#from + this.#bytes.length;
  }

  /** Loads [at, at + length) into the window. Returns false if the file is too short. */
  async #read(at: number, length: number): Promise<boolean> {
    if (at + length > this.size) return false;
    const bytes = await this.#file.read(
      at,
      Math.min(Math.max(length, this.#windowBytes), this.size - at),
    );
    assert(bytes.length >= length, 'a file must not shrink while it is read');
    this.#from = at;
    this.#bytes = bytes;
    this.#view = toDataView(bytes);
    return true;
  }
}

/** An intact record that was found by searching instead of by following the checksum chain. */
export type StrayRecord = ParsedRecord & { readonly end: number };

type ParsedRecord = ReadRecord & {
  readonly sync: number;
  readonly previous: number;
  readonly checksum: number;
};
