import { assert, findFirst, must, Ring, type WriteSource } from '../../base/index.ts';
import type { Path } from '../paths/index.ts';
import type { StoredEvent } from '../tree/index.ts';
import { type BusyGap, BusyGaps, type SourcedEvent } from './busy-gaps.ts';

/**
 * The events that precede the contiguous history, without the routine ones and those in `listBusyGaps`.
 * Each has an index, which stays the same until it is dropped. A `nop` is a marker; see `BusyGaps.addEvent`.
 */
export class SparseEvents {
  readonly #events = new Ring<StoredEvent>(0);
  readonly #sources = new Ring<WriteSource>(0);
  readonly #sizes = new Ring<number>(0);
  readonly #busyGaps = new BusyGaps();
  readonly #gapBytesMax: number;
  #bytes = 0;
  #startRevision: number;
  /** No retained or dropped event up to `startRevision` was written after this Unix time. 0 if unknown. */
  startSeconds: number;

  constructor(startRevision: number, startSeconds: number, gapBytesMax: number) {
    this.#gapBytesMax = gapBytesMax;
    this.#startRevision = startRevision;
    this.startSeconds = startSeconds;
  }

  /** Only routine events and those in `listBusyGaps` are missing after this revision. */
  get startRevision(): number {
    return this.#startRevision;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The size of the gaps, which `bytes` omits. */
  get gapBytes(): number {
    return this.#busyGaps.bytes;
  }

  get firstIndex(): number {
    return this.#events.firstIndex;
  }

  get endIndex(): number {
    return this.#events.endIndex;
  }

  eventAt(index: number): StoredEvent | null {
    return this.#events.at(index);
  }

  at(index: number): SourcedEvent | null {
    const event = this.#events.at(index);
    return event && { event, source: this.#sources.at(index) ?? undefined };
  }

  /** Returns the index of the first event after `revision`, or else `endIndex`. */
  findFirstAfter(revision: number): number {
    const { firstIndex, endIndex } = this.#events;
    return findFirst(firstIndex, endIndex, (i) => this.#revisionAt(i) > revision);
  }

  push(event: StoredEvent, source: WriteSource | undefined, bytes: number): void {
    const latest = this.#events.at(this.endIndex - 1)?.revision ?? this.#startRevision;
    assert(event.revision > latest, 'W3: sparse events must follow their start, in order');
    this.#events.push(event);
    this.#sources.push(source ?? null);
    this.#sizes.push(bytes);
    this.#bytes += bytes;
  }

  listBusyGaps(): BusyGap[] {
    return this.#busyGaps.list().filter(({ last }) => last > this.#startRevision);
  }

  /** Records that a version of a busy file is dropped. Returns the marker to push instead, if any. */
  omit(dropped: SourcedEvent, directoryGap: Path | null): SourcedEvent | null {
    const marker = this.#busyGaps.addEvent(dropped, directoryGap);
    this.#limitBusyGaps(dropped.event.wallSeconds);
    return marker;
  }

  /** Adds saved gaps, none of whose writes is later than the Unix time `seconds`. */
  restoreBusyGaps(gaps: readonly BusyGap[], seconds: number): void {
    for (const gap of gaps.toSorted((a, b) => a.last - b.last)) this.#busyGaps.add(gap);
    this.#limitBusyGaps(seconds);
  }

  #limitBusyGaps(seconds: number): void {
    if (this.#busyGaps.bytes <= this.#gapBytesMax) return;
    // Finding the first entry of a map is slow after many deletions, so this removes several.
    const last = this.#busyGaps.trimTo((this.#gapBytesMax * 7) / 8);
    if (last <= this.#startRevision) return;
    this.dropBefore(last + 1);
    this.#startRevision = last;
    this.startSeconds = seconds;
  }

  dropOldest(): void {
    const { revision, wallSeconds } = must(this.#events.shift(), 'an event must be retained');
    this.#sources.shift();
    this.#bytes -= this.#sizes.shift() ?? 0;
    this.#startRevision = revision;
    this.startSeconds = wallSeconds || this.startSeconds;
  }

  dropBefore(revision: number): void {
    while (this.#bytes > 0 && this.#revisionAt(this.firstIndex) < revision) this.dropOldest();
  }

  /** Drops all events, and starts after `revision`. */
  restartAfter(revision: number, seconds: number): void {
    while (this.#bytes > 0) this.dropOldest();
    this.#startRevision = revision;
    this.startSeconds = seconds;
  }

  #revisionAt(index: number): number {
    return must(this.#events.at(index), 'the index must be retained').revision;
  }
}
