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
  readonly buffers: readonly Uint8Array[];
  readonly bytes: number;
  /** Checksum of the last record. */
  readonly chainChecksum: number;
};

/**
 * Collects the records of one sync into a few buffers for a single write. The instance is reused
 * for each sync.
 */
export class RecordBatch {
  readonly #firstStagingBuffer = new Uint8Array(stageBytes);
  #buffers: Uint8Array[] = [];
  #stagingBuffer = this.#firstStagingBuffer;
  #view = toDataView(this.#firstStagingBuffer);
  /** The range of the staging buffer that has not yet been added to the output buffers. */
  #unemittedStagingOffset = 0;
  #writeOffset = 0;
  #checksumSeed = 0;
  #syncNumber = 0;
  #chainChecksum = 0;
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  get isEmpty(): boolean {
    return this.#bytes === 0;
  }

  /** Returns the size of the batch with one more body of this length and the commit record. */
  sizeWithRecord(bodyLength: number): number {
    return this.#bytes + recordBytes(bodyLength) + recordHeaderBytes;
  }

  begin(seed: number, sync: number, chain: number): void {
    this.#buffers = [];
    if (this.#stagingBuffer !== this.#firstStagingBuffer)
      this.#view = toDataView(this.#firstStagingBuffer);
    this.#stagingBuffer = this.#firstStagingBuffer;
    this.#unemittedStagingOffset = 0;
    this.#writeOffset = 0;
    this.#checksumSeed = seed;
    this.#syncNumber = sync;
    this.#chainChecksum = chain;
    this.#bytes = 0;
  }

  /** Adds a record without a body. */
  addBodilessRecord(head: RecordHeader): void {
    this.#ensureCapacity(recordHeaderBytes);
    const at = this.#writeOffset;
    writeRecordHeader(this.#view, at, head, 0, this.#syncNumber, this.#chainChecksum);
    this.#finishRecord(at, at + recordHeaderBytes, emptyBody);
  }

  addEntry(entry: Entry): void {
    const payload = encodePayload(entry);
    const { index, term } = entry;
    const length = entryHeaderBytes + payload.length;
    this.#ensureCapacity(payload.length < gatherBytesMax ? recordBytes(length) : headsBytes);
    const at = this.#writeOffset;
    writeRecordHeader(
      this.#view,
      at,
      { kind: entryKind, index, term },
      length,
      this.#syncNumber,
      this.#chainChecksum,
    );
    putEntryHeader(this.#stagingBuffer, at + recordHeaderBytes, entry, payload.length);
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
      this.#stagingBuffer.set(rest, restAt);
      for (let i = end; i < at + total; i++) this.#stagingBuffer[i] = 0;
      this.#chainChecksum = crc32(this.#stagingBuffer.subarray(at + 4, end), this.#checksumSeed);
      this.#writeOffset = at + total;
    } else {
      const headSum = crc32(this.#stagingBuffer.subarray(at + 4, restAt), this.#checksumSeed);
      this.#chainChecksum = crc32(rest, headSum);
      this.#writeOffset = restAt;
      this.#emitStagedBytes();
      this.#buffers.push(rest);
      const padding = at + total - end;
      if (padding > 0) this.#buffers.push(new Uint8Array(padding));
    }
    this.#view.setUint32(at, this.#chainChecksum, true);
    this.#bytes += total;
  }

  /** Adds the commit record and returns the buffers, which stay valid until the next `begin`. */
  finish(last: Position): EncodedBatch {
    assert(!this.isEmpty, 'a sync must contain at least one record');
    this.addBodilessRecord({ kind: commitKind, index: last.index, term: last.term });
    this.#emitStagedBytes();
    return { buffers: this.#buffers, bytes: this.#bytes, chainChecksum: this.#chainChecksum };
  }

  #ensureCapacity(bytes: number): void {
    if (this.#writeOffset + bytes <= this.#stagingBuffer.length) return;
    this.#emitStagedBytes();
    this.#stagingBuffer = new Uint8Array(stageBytes);
    this.#view = toDataView(this.#stagingBuffer);
    this.#unemittedStagingOffset = 0;
    this.#writeOffset = 0;
  }

  #emitStagedBytes(): void {
    if (this.#writeOffset > this.#unemittedStagingOffset)
      this.#buffers.push(
        this.#stagingBuffer.subarray(this.#unemittedStagingOffset, this.#writeOffset),
      );
    this.#unemittedStagingOffset = this.#writeOffset;
  }
}
