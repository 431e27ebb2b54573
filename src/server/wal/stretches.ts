// A sparse index from log indexes to ranges of the segment files, so that readers can start in the
// middle of the log. It accounts for entries that were later truncated.
import { type LogIndex, logIndex } from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';
import { recordsFrom } from './layout.ts';
import { restartKind, truncateKind } from './record.ts';
import type { Mark, ReadRecord } from './scanner.ts';
import type { Segment } from './segments.ts';

/** The minimum size of a span, except for the last span of a segment. */
const stretchBytesLeast = 64 * 1024;
/** Beyond this count, neighbouring spans are merged and the minimum span size doubles. */
const stretchesMax = 16_384;

/**
 * Consecutive syncs in one segment. A segment from an earlier start is a single span until it is
 * first read.
 */
type Stretch = {
  readonly segment: Segment;
  readonly from: Mark;
  /** The last log position before the span. */
  readonly start: Position;
  /** The last index reached by the end of this span that no later truncation has discarded. */
  through: LogIndex;
  readonly isRead: boolean;
};

/** The range to read for the entries after a given index. */
export type Passage = Readonly<Stretch> & {
  /** The last sync in the range. */
  readonly to: Pick<Mark, 'sync' | 'chain'>;
  /** An upper bound for the range's byte offsets. */
  readonly end: number;
};

export class Stretches {
  /** In write order. `through` never decreases along the list. */
  #list: Stretch[] = [];
  #stretchBytes: number;
  /** Readers cannot start before this index. */
  #floor: LogIndex = logIndex(0);
  #segment: Segment | null = null;
  #end: Mark = { offset: recordsFrom, sync: 0, chain: 0 };
  #lowest: LogIndex | null = null;

  constructor(stretchBytes: number = stretchBytesLeast) {
    this.#stretchBytes = stretchBytes;
  }

  /**
   * The lowest index at which the log has ended in the active segment, or `null` if readers cannot
   * use the whole segment.
   */
  get lowest(): LogIndex | null {
    return this.#lowest;
  }

  /** Returns true if the index covers this segment or an earlier one. */
  reaches(segment: Segment): boolean {
    const first = this.#list[0];
    return first !== undefined && first.segment.header.number <= segment.header.number;
  }

  /** Records that the log, which ends at `last`, continues in `segment`. */
  begin(segment: Segment, mark: Mark, last: Position): void {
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
    if (lowest === null) return this.forget();
    this.#segment = segment;
    const mark = { offset: recordsFrom, sync: previousSync, chain: previousChecksum };
    this.#add(mark, previous, false);
    this.truncate(lowest);
    const added = this.#list.at(-1);
    if (added !== undefined) added.through = last.index;
  }

  /** Indexes the records of a sync that ends at `mark` and leaves the log at `last`. */
  take(records: readonly ReadRecord[], mark: Mark, last: Position): void {
    for (const { kind, index } of records) {
      if (kind === truncateKind) this.truncate(logIndex(index - 1));
      else if (kind === restartKind) this.forget();
    }
    this.synced(mark, last);
  }

  synced(mark: Mark, last: Position): void {
    this.#end = mark;
    const newest = this.#list.at(-1);
    if (newest !== undefined) newest.through = last.index;
    const isLong = newest === undefined || mark.offset - newest.from.offset >= this.#stretchBytes;
    if (isLong) this.#add(mark, last, true);
  }

  /** Records that the entries after `last` were discarded. */
  truncate(last: LogIndex): void {
    if (this.#lowest !== null && last < this.#lowest) this.#lowest = last;
    if (last < this.#floor) this.#floor = last;
    for (let i = this.#list.length - 1; i >= 0; i--) {
      const stretch = this.#list[i];
      if (stretch === undefined || stretch.through <= last) return;
      stretch.through = last;
    }
  }

  /**
   * Clears the index after a log restart or an unreadable range. Readers can start again at the end
   * of the next sync.
   */
  forget(): void {
    this.#list = [];
    this.#lowest = null;
  }

  /** Removes the spans of all segments up to and including the given one. */
  drop({ header }: Segment): void {
    const left = this.#list.findIndex((one) => one.segment.header.number > header.number);
    const dropped = this.#list.splice(0, left < 0 ? this.#list.length : left);
    this.#floor = dropped.at(-1)?.through ?? this.#floor;
  }

  /**
   * Returns a range of about `bytesMax` bytes, plus the bytes that lead up to `after`. Returns
   * `null` if the readable log starts later.
   */
  passageAfter(after: LogIndex, bytesMax: number): Passage | null {
    const at = this.#list.findLastIndex(({ through }) => through <= after) + 1;
    const first = this.#list[at];
    if (first === undefined || after < this.#floor) return null;
    const { segment, from } = first;
    let last = first;
    let next = this.#list[at + 1];
    for (let i = at + 1; next?.segment === segment; next = this.#list[++i]) {
      if (next.from.offset - from.offset >= bytesMax + this.#stretchBytes) break;
      last = next;
    }
    const to = next?.from ?? this.#end;
    const end = next !== undefined && next.segment !== segment ? segment.bytes : to.offset;
    return { ...first, through: last.through, to, end };
  }

  isRead(segment: Segment): boolean {
    return this.#list.every((one) => one.isRead || one.segment !== segment);
  }

  /** Replaces the single span of an unread segment with the spans found by reading it. */
  replace(segment: Segment, found: Stretches): void {
    const at = this.#list.findIndex((one) => one.segment === segment);
    const whole = this.#list[at];
    if (whole === undefined || whole.isRead) return;
    const through = (one: Stretch) => logIndex(Math.min(one.through, whole.through));
    const parts = found.#list.map((one) => ({ ...one, through: through(one) }));
    this.#list.splice(at, 1, ...parts);
  }

  #add(from: Mark, { index, term }: Position, isRead: boolean): void {
    const segment = this.#segment;
    if (segment === null) return;
    if (this.#list.length === 0) this.#floor = index;
    // Copy the position. It may be a whole entry, which would keep its network frame alive.
    this.#list.push({ segment, from, start: { index, term }, through: index, isRead });
    if (this.#list.length > stretchesMax) this.#thin();
  }

  #thin(): void {
    this.#stretchBytes *= 2;
    const stay: Stretch[] = [];
    for (const one of this.#list) {
      const before = stay.at(-1);
      const isNear =
        before?.segment === one.segment &&
        one.from.offset - before.from.offset < this.#stretchBytes;
      if (isNear) before.through = one.through;
      else stay.push(one);
    }
    this.#list = stay;
  }
}
