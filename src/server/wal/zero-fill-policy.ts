// Decides which parts of the log are written with zeros before their records. The first sync of a
// block also writes the file system's metadata. Writing zeros in advance therefore makes small
// syncs faster. For large syncs, it only doubles the bytes that the disk writes.

/** The weight of the latest sync in the mean size. */
const latestWeight = 1 / 16;
/** A segment below this multiple of `largeSyncBytes` is always filled, because that is cheap. */
const largeSyncsPerSegmentMin = 128;
/** The zeros that a small sync writes ahead, as a multiple of `largeSyncBytes`. */
const zerosAheadFactor = 4;

export class ZeroFillPolicy {
  readonly #largeSyncBytes: number;
  #meanSyncBytes = 0;
  #segmentBytes = 0;
  /** The active segment may have unwritten blocks from this offset on. */
  #unwrittenOffset = 0;

  constructor(largeSyncBytes: number) {
    this.#largeSyncBytes = largeSyncBytes;
  }

  /** Returns true if a new segment of this size should only be allocated. */
  shouldSkipZeros(segmentBytes: number): boolean {
    return this.#areSyncsLarge && this.#mayLackZeros(segmentBytes);
  }

  /** @param isZeroFilled  false if that is unknown, as for a file of an earlier process. */
  beginSegment(segmentBytes: number, isZeroFilled: boolean): void {
    this.#segmentBytes = segmentBytes;
    this.#unwrittenOffset = isZeroFilled || !this.#mayLackZeros(segmentBytes) ? segmentBytes : 0;
  }

  /** Records a sync whose records end at `endOffset`, and returns how many zeros to write there. */
  planSync(recordBytes: number, endOffset: number): number {
    this.#meanSyncBytes += latestWeight * (recordBytes - this.#meanSyncBytes);
    if (endOffset <= this.#unwrittenOffset || this.#areSyncsLarge) return 0;
    const zerosEndOffset = endOffset + zerosAheadFactor * this.#largeSyncBytes;
    this.#unwrittenOffset = Math.min(zerosEndOffset, this.#segmentBytes);
    return Math.max(0, this.#unwrittenOffset - endOffset);
  }

  get #areSyncsLarge(): boolean {
    return this.#meanSyncBytes >= this.#largeSyncBytes;
  }

  #mayLackZeros(segmentBytes: number): boolean {
    return segmentBytes >= largeSyncsPerSegmentMin * this.#largeSyncBytes;
  }
}
