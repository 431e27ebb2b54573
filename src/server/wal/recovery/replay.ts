import { type LogIndex, logIndex, noTerm, type Term, term } from '../../../base/index.ts';
import type { Entry, Position } from '../../../core/raft/index.ts';
import { decodeEntry, findUnsupportedVersion } from '../../../protocol/index.ts';
import { LogExtent } from '../extent.ts';
import { dataDirNames } from '../format/layout.ts';
import { entryKind, restartKind, truncateKind } from '../format/record.ts';
import { corruptError, decodeVerified, unknownContentsError } from './corrupt.ts';
import type { ScannedRecord } from './segment-scanner.ts';

/** Lets a replay drop the entries before `committed`, once it retains more than `bytesMax`. */
export type Retention = { readonly committed: Position; readonly bytesMax: number };

/** Applies log records from a starting position and collects the entries that remain at the end. */
export class RecordReplay {
  /** Entries up to this index are not retained, because a snapshot covers them. */
  readonly #snapshotIndex: LogIndex;
  readonly extent: LogExtent;
  /** The latest snapshot that the log was restarted from. Has index 0 if there was no restart. */
  restartPosition: Position;
  /** The retained entries after `#snapshotIndex`, consecutive from index `firstEntryIndex`. */
  encodedEntries: Uint8Array[] = [];
  firstEntryIndex: LogIndex;
  /** The dropped entries that recovery must still see: memberships and unknown behaviour versions. */
  notableEntries: Entry[] = [];
  readonly #retention: Retention | null;
  /** Counts truncated entries too, which only makes the next drop earlier. */
  #bytesSinceDrop = 0;

  constructor(
    start: Position,
    restartPosition: Position,
    snapshotIndex: LogIndex,
    retention: Retention | null = null,
  ) {
    this.#retention = retention;
    this.extent = new LogExtent(start);
    this.restartPosition = restartPosition;
    this.#snapshotIndex = snapshotIndex;
    this.firstEntryIndex = logIndex(Math.max(start.index, snapshotIndex) + 1);
  }

  /** The highest term among the entries after the snapshot. */
  get lastTerm(): Term {
    const { earliestPosition, lastPosition } = this.extent;
    const isEmpty = lastPosition.index <= Math.max(earliestPosition.index, this.#snapshotIndex);
    return isEmpty ? noTerm : lastPosition.term;
  }

  /** Decodes the retained entries in [from, upto). @throws CorruptError */
  decodeEntries(from: number, upto = Infinity): Entry[] {
    const first = this.firstEntryIndex;
    return this.encodedEntries.slice(from - first, upto - first).map((body, i) => {
      const entry = decodeVerified(dataDirNames.log, () => decodeEntry(body));
      const index = logIndex(from + i);
      if (entry.index === index && entry.term === this.extent.termAt(index)) return entry;
      const reason = `record ${index} contains entry ${entry.index} of term ${entry.term}`;
      throw unknownContentsError(dataDirNames.log, reason);
    });
  }

  apply(record: ScannedRecord, file: string): void {
    const index = logIndex(record.index);
    if (record.kind === truncateKind && index === 0) {
      const expected = 'a truncation from index 1 or later';
      throw corruptError({ file, offset: record.offset, expected, found: 'index 0' });
    }
    if (record.kind === entryKind) this.#append(index, record, file);
    else if (record.kind === truncateKind) this.#truncate(index, term(record.term));
    else if (record.kind === restartKind) this.#restart({ index, term: term(record.term) });
  }

  #append(index: LogIndex, record: ScannedRecord, file: string): void {
    const { offset, body } = record;
    const entryTerm = term(record.term);
    const { lastPosition } = this.extent;
    if (index !== lastPosition.index + 1 || entryTerm < lastPosition.term) {
      throw corruptError({
        file,
        offset,
        expected: `an entry after index ${lastPosition.index} of term ${lastPosition.term}`,
        found: `index ${index} of term ${entryTerm}`,
      });
    }
    this.extent.append(index, entryTerm);
    if (index <= this.#snapshotIndex) return;
    this.encodedEntries.push(body);
    this.#bytesSinceDrop += body.length;
    if (this.#retention !== null && this.#bytesSinceDrop > this.#retention.bytesMax)
      this.#dropBefore(Math.min(this.#retention.committed.index, index - 1));
  }

  #dropBefore(index: number): void {
    if (index <= this.firstEntryIndex) return;
    for (const entry of this.decodeEntries(this.firstEntryIndex, index)) {
      if (entry.kind === 'membership' || findUnsupportedVersion(entry) !== null)
        this.notableEntries.push(entry);
    }
    this.encodedEntries.splice(0, index - this.firstEntryIndex);
    this.firstEntryIndex = logIndex(index);
    this.#bytesSinceDrop = 0;
  }

  #truncate(index: LogIndex, termBefore: Term): void {
    if (index > this.extent.earliestPosition.index) {
      this.extent.truncateFrom(index);
      this.encodedEntries.length = Math.min(
        this.encodedEntries.length,
        Math.max(0, index - this.firstEntryIndex),
      );
      if (index >= this.firstEntryIndex) return;
      this.firstEntryIndex = logIndex(Math.max(index, this.#snapshotIndex + 1));
      this.notableEntries = this.notableEntries.filter((entry) => entry.index < index);
      return;
    }
    // The truncation reaches back before the point where replay started. That part of the log is
    // covered by the snapshot, and any entries that still matter are rewritten by later records.
    // The record names the last remaining entry, which may be the snapshot's position.
    this.#beginAfter({ index: logIndex(index - 1), term: termBefore });
  }

  #restart(base: Position): void {
    this.restartPosition = base;
    this.#beginAfter(base);
  }

  #beginAfter(position: Position): void {
    this.extent.restartAfter(position);
    this.encodedEntries = [];
    this.notableEntries = [];
    this.firstEntryIndex = logIndex(Math.max(position.index, this.#snapshotIndex) + 1);
  }
}
