import { type LogIndex, logIndex, noTerm, type Term, term } from '../../../base/index.ts';
import type { Position } from '../../../core/raft/index.ts';
import { LogExtent } from '../extent.ts';
import { entryKind, restartKind, truncateKind } from '../format/record.ts';
import { corruptError } from './corrupt.ts';
import type { ScannedRecord } from './segment-scanner.ts';

/** Applies log records from a starting position and collects the entries that remain at the end. */
export class RecordReplay {
  /** Entries up to this index are not retained, because a snapshot covers them. */
  readonly #snapshotIndex: LogIndex;
  readonly extent: LogExtent;
  /** The latest snapshot that the log was restarted from. Has index 0 if there was no restart. */
  restartPosition: Position;
  /** The encoded entries after `#snapshotIndex`, consecutive from index `firstEntryIndex`. */
  encodedEntries: Uint8Array[] = [];
  firstEntryIndex: LogIndex;

  constructor(start: Position, restartPosition: Position, snapshotIndex: LogIndex) {
    this.extent = new LogExtent(start);
    this.restartPosition = restartPosition;
    this.#snapshotIndex = snapshotIndex;
    this.firstEntryIndex = logIndex(Math.max(start.index, snapshotIndex) + 1);
  }

  /** The highest term among the retained entries. */
  get lastTerm(): Term {
    return this.encodedEntries.length === 0 ? noTerm : this.extent.lastPosition.term;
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
    if (index > this.#snapshotIndex) this.encodedEntries.push(body);
  }

  #truncate(index: LogIndex, termBefore: Term): void {
    if (index > this.extent.earliestPosition.index) {
      this.extent.truncateFrom(index);
      this.encodedEntries.length = Math.min(
        this.encodedEntries.length,
        Math.max(0, index - this.firstEntryIndex),
      );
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
    this.firstEntryIndex = logIndex(Math.max(position.index, this.#snapshotIndex) + 1);
  }
}
