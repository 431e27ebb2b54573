// A sparse index from log indexes to ranges of the segment files, so that readers can start in the
// middle of the log. It accounts for entries that were later truncated.
import { type LogIndex, logIndex } from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';
import { recordsOffset } from './format/layout.ts';
import { restartKind, truncateKind } from './format/record.ts';
import type { ScannedRecord, SyncMark } from './recovery/segment-scanner.ts';
import type { Segment } from './segments.ts';

/**
 * The minimum number of bytes that one index span covers, except for the last span of a segment.
 */
const spanBytesMin = 64 * 1024;
/** Beyond this count, neighbouring spans are merged and the minimum span size doubles. */
const spansMax = 16_384;

/**
 * A range of a segment that contains the records of consecutive syncs. A segment written before the
 * node started is a single span until it is first read.
 */
type IndexSpan = {
  readonly segment: Segment;
  readonly startMark: SyncMark;
  /** The last log position before the span. */
  readonly previousPosition: Position;
  /** The last index reached by the end of this span that no later truncation has discarded. */
  lastIndex: LogIndex;
  readonly isScanned: boolean;
};

/** The range to read for the entries after a given index. */
export type ReadRange = Readonly<IndexSpan> & {
  /** The sync number and checksum at which the range ends. */
  readonly endMark: Pick<SyncMark, 'syncNumber' | 'chainChecksum'>;
  /** An upper bound for the range's byte offsets. */
  readonly endOffset: number;
};

export class SparseIndex {
  /** In write order. `through` never decreases along the list. */
  #spans: IndexSpan[] = [];
  #spanBytesMin: number;
  /** Readers cannot start before this index. */
  #earliestReadableIndex: LogIndex = logIndex(0);
  #activeSegment: Segment | null = null;
  #endMark: SyncMark = { offset: recordsOffset, syncNumber: 0, chainChecksum: 0 };
  #lowestLogEndInActiveSegment: LogIndex | null = null;

  constructor(spanBytes: number = spanBytesMin) {
    this.#spanBytesMin = spanBytes;
  }

  /**
   * The lowest index at which the log has ended in the active segment, or `null` if readers cannot
   * use the whole segment.
   */
  get lowestLogEndInActiveSegment(): LogIndex | null {
    return this.#lowestLogEndInActiveSegment;
  }

  /** Returns true if the index covers this segment or an earlier one. */
  startsAtOrBefore(segment: Segment): boolean {
    const first = this.#spans[0];
    return (
      first !== undefined && first.segment.header.segmentNumber <= segment.header.segmentNumber
    );
  }

  /** Records that the log, which ends at `last`, continues in `segment`. */
  beginSegment(segment: Segment, mark: SyncMark, last: Position): void {
    this.#activeSegment = segment;
    this.#lowestLogEndInActiveSegment = last.index;
    this.#endMark = mark;
    this.#addSpan(mark, last, true);
  }

  /**
   * Adds a closed segment that has not been read yet. `last` is the last log position when it was
   * closed.
   */
  addClosedSegment(segment: Segment, last: Position): void {
    const { previousPosition, previousSyncNumber, previousChecksum } = segment.header;
    const lowest = segment.nextMarker?.lowestEndIndex ?? null;
    if (lowest === null) return this.clear();
    this.#activeSegment = segment;
    const mark = {
      offset: recordsOffset,
      syncNumber: previousSyncNumber,
      chainChecksum: previousChecksum,
    };
    this.#addSpan(mark, previousPosition, false);
    this.truncate(lowest);
    const added = this.#spans.at(-1);
    if (added !== undefined) added.lastIndex = last.index;
  }

  /** Indexes the records of a sync that ends at `mark` and leaves the log at `last`. */
  addSync(records: readonly ScannedRecord[], mark: SyncMark, last: Position): void {
    for (const { kind, index } of records) {
      if (kind === truncateKind) this.truncate(logIndex(index - 1));
      else if (kind === restartKind) this.clear();
    }
    this.recordSyncEnd(mark, last);
  }

  recordSyncEnd(mark: SyncMark, last: Position): void {
    this.#endMark = mark;
    const newest = this.#spans.at(-1);
    if (newest !== undefined) newest.lastIndex = last.index;
    const isLong =
      newest === undefined || mark.offset - newest.startMark.offset >= this.#spanBytesMin;
    if (isLong) this.#addSpan(mark, last, true);
  }

  /** Records that the entries after `last` were discarded. */
  truncate(last: LogIndex): void {
    if (this.#lowestLogEndInActiveSegment !== null && last < this.#lowestLogEndInActiveSegment)
      this.#lowestLogEndInActiveSegment = last;
    if (last < this.#earliestReadableIndex) this.#earliestReadableIndex = last;
    for (let i = this.#spans.length - 1; i >= 0; i--) {
      const span = this.#spans[i];
      if (span === undefined || span.lastIndex <= last) return;
      span.lastIndex = last;
    }
  }

  /**
   * Clears the index after a log restart or an unreadable range. Readers can start again at the end
   * of the next sync.
   */
  clear(): void {
    this.#spans = [];
    this.#lowestLogEndInActiveSegment = null;
  }

  /** Removes the spans of all segments up to and including the given one. */
  dropThroughSegment({ header }: Segment): void {
    const left = this.#spans.findIndex(
      (span) => span.segment.header.segmentNumber > header.segmentNumber,
    );
    const dropped = this.#spans.splice(0, left < 0 ? this.#spans.length : left);
    this.#earliestReadableIndex = dropped.at(-1)?.lastIndex ?? this.#earliestReadableIndex;
  }

  /**
   * Returns a range of about `bytesMax` bytes, plus the bytes that lead up to `after`. Returns
   * `null` if the readable log starts later.
   */
  findRangeAfter(after: LogIndex, bytesMax: number): ReadRange | null {
    const at = this.#spans.findLastIndex(({ lastIndex }) => lastIndex <= after) + 1;
    const first = this.#spans[at];
    if (first === undefined || after < this.#earliestReadableIndex) return null;
    const { segment, startMark } = first;
    let last = first;
    let next = this.#spans[at + 1];
    for (let i = at + 1; next?.segment === segment; next = this.#spans[++i]) {
      if (next.startMark.offset - startMark.offset >= bytesMax + this.#spanBytesMin) break;
      last = next;
    }
    const endMark = next?.startMark ?? this.#endMark;
    const endOffset =
      next !== undefined && next.segment !== segment ? segment.fileBytes : endMark.offset;
    return { ...first, lastIndex: last.lastIndex, endMark, endOffset };
  }

  /** See `LogStore.estimateBytes`. Assumes that the entries of a span have the same size. */
  estimateBytes(after: LogIndex, through: LogIndex): number | null {
    if (this.#spans.length === 0 || after < this.#earliestReadableIndex) return null;
    let bytes = 0;
    for (const [i, { segment, startMark, previousPosition, lastIndex }] of this.#spans.entries()) {
      const count = Math.min(lastIndex, through) - Math.max(previousPosition.index, after);
      if (count <= 0) continue;
      const next = this.#spans[i + 1] ?? { segment, startMark: this.#endMark };
      const endOffset = next.segment === segment ? next.startMark.offset : segment.fileBytes;
      bytes += ((endOffset - startMark.offset) * count) / (lastIndex - previousPosition.index);
    }
    return bytes;
  }

  isScanned(segment: Segment): boolean {
    return this.#spans.every((span) => span.isScanned || span.segment !== segment);
  }

  /** Replaces the single span of an unread segment with the spans found by reading it. */
  replaceSegmentSpans(segment: Segment, segmentIndex: SparseIndex): void {
    const at = this.#spans.findIndex((span) => span.segment === segment);
    const unreadSpan = this.#spans[at];
    if (unreadSpan === undefined || unreadSpan.isScanned) return;
    const through = (span: IndexSpan) => logIndex(Math.min(span.lastIndex, unreadSpan.lastIndex));
    const parts = segmentIndex.#spans.map((span) => ({ ...span, lastIndex: through(span) }));
    this.#spans.splice(at, 1, ...parts);
  }

  #addSpan(startMark: SyncMark, { index, term }: Position, isScanned: boolean): void {
    const segment = this.#activeSegment;
    if (segment === null) return;
    if (this.#spans.length === 0) this.#earliestReadableIndex = index;
    // Copy the position. It may be a whole entry, which would keep its network frame alive.
    this.#spans.push({
      segment,
      startMark,
      previousPosition: { index, term },
      lastIndex: index,
      isScanned,
    });
    if (this.#spans.length > spansMax) this.#mergeSpans();
  }

  #mergeSpans(): void {
    this.#spanBytesMin *= 2;
    const merged: IndexSpan[] = [];
    for (const span of this.#spans) {
      const before = merged.at(-1);
      const isNear =
        before?.segment === span.segment &&
        span.startMark.offset - before.startMark.offset < this.#spanBytesMin;
      if (isNear) before.lastIndex = span.lastIndex;
      else merged.push(span);
    }
    this.#spans = merged;
  }
}
