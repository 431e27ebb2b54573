// A sparse index from log indexes to ranges of the segment files, so that readers can start in the
// middle of the log. It accounts for entries that were later truncated.
import { type LogIndex, logIndex } from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';
import { recordsOffset } from './format/layout.ts';
import { restartKind, truncateKind } from './format/record.ts';
import type { ReadRecord, SyncMark } from './recovery/segment-scanner.ts';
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
  readonly from: SyncMark;
  /** The last log position before the span. */
  readonly start: Position;
  /** The last index reached by the end of this span that no later truncation has discarded. */
  through: LogIndex;
  readonly isRead: boolean;
};

/** The range to read for the entries after a given index. */
export type ReadRange = Readonly<IndexSpan> & {
  /** The sync number and checksum at which the range ends. */
  readonly to: Pick<SyncMark, 'sync' | 'chain'>;
  /** An upper bound for the range's byte offsets. */
  readonly end: number;
};

export class SparseIndex {
  /** In write order. `through` never decreases along the list. */
  #spans: IndexSpan[] = [];
  #spanBytes: number;
  /** Readers cannot start before this index. */
  #floor: LogIndex = logIndex(0);
  #segment: Segment | null = null;
  #end: SyncMark = { offset: recordsOffset, sync: 0, chain: 0 };
  #lowest: LogIndex | null = null;

  constructor(spanBytes: number = spanBytesMin) {
    this.#spanBytes = spanBytes;
  }

  /**
   * The lowest index at which the log has ended in the active segment, or `null` if readers cannot
   * use the whole segment.
   */
  get lowest(): LogIndex | null {
    return this.#lowest;
  }

  /** Returns true if the index covers this segment or an earlier one. */
  covers(segment: Segment): boolean {
    const first = this.#spans[0];
    return first !== undefined && first.segment.header.number <= segment.header.number;
  }

  /** Records that the log, which ends at `last`, continues in `segment`. */
  begin(segment: Segment, mark: SyncMark, last: Position): void {
    this.#segment = segment;
    this.#lowest = last.index;
    this.#end = mark;
    this.#add(mark, last, true);
  }

  /**
   * Adds a closed segment that has not been read yet. `last` is the last log position when it was
   * closed.
   */
  addClosed(segment: Segment, last: Position): void {
    const { previous, previousSync, previousChecksum } = segment.header;
    const lowest = segment.next?.lowest ?? null;
    if (lowest === null) return this.clear();
    this.#segment = segment;
    const mark = { offset: recordsOffset, sync: previousSync, chain: previousChecksum };
    this.#add(mark, previous, false);
    this.truncate(lowest);
    const added = this.#spans.at(-1);
    if (added !== undefined) added.through = last.index;
  }

  /** Indexes the records of a sync that ends at `mark` and leaves the log at `last`. */
  addSync(records: readonly ReadRecord[], mark: SyncMark, last: Position): void {
    for (const { kind, index } of records) {
      if (kind === truncateKind) this.truncate(logIndex(index - 1));
      else if (kind === restartKind) this.clear();
    }
    this.synced(mark, last);
  }

  synced(mark: SyncMark, last: Position): void {
    this.#end = mark;
    const newest = this.#spans.at(-1);
    if (newest !== undefined) newest.through = last.index;
    const isLong = newest === undefined || mark.offset - newest.from.offset >= this.#spanBytes;
    if (isLong) this.#add(mark, last, true);
  }

  /** Records that the entries after `last` were discarded. */
  truncate(last: LogIndex): void {
    if (this.#lowest !== null && last < this.#lowest) this.#lowest = last;
    if (last < this.#floor) this.#floor = last;
    for (let i = this.#spans.length - 1; i >= 0; i--) {
      const span = this.#spans[i];
      if (span === undefined || span.through <= last) return;
      span.through = last;
    }
  }

  /**
   * Clears the index after a log restart or an unreadable range. Readers can start again at the end
   * of the next sync.
   */
  clear(): void {
    this.#spans = [];
    this.#lowest = null;
  }

  /** Removes the spans of all segments up to and including the given one. */
  drop({ header }: Segment): void {
    const left = this.#spans.findIndex((span) => span.segment.header.number > header.number);
    const dropped = this.#spans.splice(0, left < 0 ? this.#spans.length : left);
    this.#floor = dropped.at(-1)?.through ?? this.#floor;
  }

  /**
   * Returns a range of about `bytesMax` bytes, plus the bytes that lead up to `after`. Returns
   * `null` if the readable log starts later.
   */
  findRangeAfter(after: LogIndex, bytesMax: number): ReadRange | null {
    const at = this.#spans.findLastIndex(({ through }) => through <= after) + 1;
    const first = this.#spans[at];
    if (first === undefined || after < this.#floor) return null;
    const { segment, from } = first;
    let last = first;
    let next = this.#spans[at + 1];
    for (let i = at + 1; next?.segment === segment; next = this.#spans[++i]) {
      if (next.from.offset - from.offset >= bytesMax + this.#spanBytes) break;
      last = next;
    }
    const to = next?.from ?? this.#end;
    const end = next !== undefined && next.segment !== segment ? segment.bytes : to.offset;
    return { ...first, through: last.through, to, end };
  }

  isRead(segment: Segment): boolean {
    return this.#spans.every((span) => span.isRead || span.segment !== segment);
  }

  /** Replaces the single span of an unread segment with the spans found by reading it. */
  replace(segment: Segment, segmentIndex: SparseIndex): void {
    const at = this.#spans.findIndex((span) => span.segment === segment);
    const unreadSpan = this.#spans[at];
    if (unreadSpan === undefined || unreadSpan.isRead) return;
    const through = (span: IndexSpan) => logIndex(Math.min(span.through, unreadSpan.through));
    const parts = segmentIndex.#spans.map((span) => ({ ...span, through: through(span) }));
    this.#spans.splice(at, 1, ...parts);
  }

  #add(from: SyncMark, { index, term }: Position, isRead: boolean): void {
    const segment = this.#segment;
    if (segment === null) return;
    if (this.#spans.length === 0) this.#floor = index;
    // Copy the position. It may be a whole entry, which would keep its network frame alive.
    this.#spans.push({ segment, from, start: { index, term }, through: index, isRead });
    if (this.#spans.length > spansMax) this.#mergeSpans();
  }

  #mergeSpans(): void {
    this.#spanBytes *= 2;
    const merged: IndexSpan[] = [];
    for (const span of this.#spans) {
      const before = merged.at(-1);
      const isNear =
        before?.segment === span.segment && span.from.offset - before.from.offset < this.#spanBytes;
      if (isNear) before.through = span.through;
      else merged.push(span);
    }
    this.#spans = merged;
  }
}
