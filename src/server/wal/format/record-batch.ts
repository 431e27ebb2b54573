import { crc32 } from 'node:zlib';
import { assert } from '../../../base/index.ts';
import type { Entry, Position } from '../../../core/raft/index.ts';
import { encodePayload, entryHeaderBytes, putEntryHeader } from '../../../protocol/index.ts';
import { toDataView } from './fields.ts';
import {
  alignedLength,
  commitKind,
  entryKind,
  type RecordHeader,
  recordBytes,
  recordHeaderBytes,
  writeRecordHeader,
} from './record.ts';

/**
 * Bodies of at least this size are written without copying. Smaller ones are cheaper to copy into
 * the staging buffer.
 */
const gatherBytesMax = 32 * 1024;
const stageBytes = 256 * 1024;
const emptyBody = new Uint8Array(0);
/** The bytes that precede an entry's payload: the record header and the entry header. */
const headsBytes = recordHeaderBytes + entryHeaderBytes;

type EncodedBatch = {
  readonly parts: readonly Uint8Array[];
  readonly bytes: number;
  /** Checksum of the last record. */
  readonly chain: number;
};

/**
 * Collects the records of one sync into a few buffers for a single write. The instance is reused
 * for each sync.
 */
export class RecordBatch {
  readonly #first = new Uint8Array(stageBytes);
  #buffers: Uint8Array[] = [];
  #stage = this.#first;
  #view = toDataView(this.#first);
  /** The range of the staging buffer that has not yet been added to the output buffers. */
  #from = 0;
  #at = 0;
  #seed = 0;
  #sync = 0;
  #chain = 0;
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  get isEmpty(): boolean {
    return this.#bytes === 0;
  }

  /** Returns the size of the batch with one more body of this length and the commit record. */
  bytesWith(bodyLength: number): number {
    return this.#bytes + recordBytes(bodyLength) + recordHeaderBytes;
  }

  begin(seed: number, sync: number, chain: number): void {
    this.#buffers = [];
    this.#stage = this.#first;
    this.#view = toDataView(this.#first);
    this.#from = 0;
    this.#at = 0;
    this.#seed = seed;
    this.#sync = sync;
    this.#chain = chain;
    this.#bytes = 0;
  }

  /** Adds a record without a body. */
  add(head: RecordHeader): void {
    this.#ensureCapacity(recordHeaderBytes);
    const at = this.#at;
    writeRecordHeader(this.#view, at, head, 0, this.#sync, this.#chain);
    this.#finishRecord(at, at + recordHeaderBytes, emptyBody);
  }

  addEntry(entry: Entry): void {
    const payload = encodePayload(entry);
    const { index, term } = entry;
    const length = entryHeaderBytes + payload.length;
    this.#ensureCapacity(payload.length < gatherBytesMax ? recordBytes(length) : headsBytes);
    const at = this.#at;
    writeRecordHeader(
      this.#view,
      at,
      { kind: entryKind, index, term },
      length,
      this.#sync,
      this.#chain,
    );
    putEntryHeader(this.#stage, at + recordHeaderBytes, entry, payload.length);
    this.#finishRecord(at, at + headsBytes, payload);
  }

  /**
   * Completes the record at offset `at` of the staging buffer with `rest`, which belongs at
   * `restAt`.
   */
  #finishRecord(at: number, restAt: number, rest: Uint8Array): void {
    const end = restAt + rest.length;
    const total = alignedLength(end - at);
    if (rest.length < gatherBytesMax) {
      this.#stage.set(rest, restAt);
      for (let i = end; i < at + total; i++) this.#stage[i] = 0;
      this.#chain = crc32(this.#stage.subarray(at + 4, end), this.#seed);
      this.#at = at + total;
    } else {
      const headSum = crc32(this.#stage.subarray(at + 4, restAt), this.#seed);
      this.#chain = crc32(rest, headSum);
      this.#at = restAt;
      this.#flush();
      this.#buffers.push(rest);
      const padding = at + total - end;
      if (padding > 0) this.#buffers.push(new Uint8Array(padding));
    }
    this.#view.setUint32(at, this.#chain, true);
    this.#bytes += total;
  }

  /** Adds the commit record and returns the buffers, which stay valid until the next `begin`. */
  finish(last: Position): EncodedBatch {
    assert(!this.isEmpty, 'a sync must contain at least one record');
    this.add({ kind: commitKind, index: last.index, term: last.term });
    this.#flush();
    return { parts: this.#buffers, bytes: this.#bytes, chain: this.#chain };
  }

  #ensureCapacity(bytes: number): void {
    if (this.#at + bytes <= this.#stage.length) return;
    this.#flush();
    this.#stage = new Uint8Array(stageBytes);
    this.#view = toDataView(this.#stage);
    this.#from = 0;
    this.#at = 0;
  }

  #flush(): void {
    if (this.#at > this.#from) this.#buffers.push(this.#stage.subarray(this.#from, this.#at));
    this.#from = this.#at;
  }
}
