import { type LogIndex, logIndex, noTerm, type Term, term } from '../../../base/index.ts';
import type { Position } from '../../../core/raft/index.ts';
import { LogExtent } from '../extent.ts';
import { entryKind, restartKind, truncateKind } from '../format/record.ts';
import { corruptError } from './corrupt.ts';
import type { ReadRecord } from './segment-scanner.ts';

/** Applies log records from a starting position and collects the entries that remain at the end. */
export class Replay {
  /** Entries up to this index are not retained, because a snapshot covers them. */
  readonly #through: LogIndex;
  readonly extent: LogExtent;
  /** The latest snapshot that the log was restarted from. Has index 0 if there was no restart. */
  base: Position;
  /** The encoded entries after `#through`, consecutive from index `bodiesFrom`. */
  bodies: Uint8Array[] = [];
  bodiesFrom: LogIndex;

  constructor(start: Position, base: Position, through: LogIndex) {
    this.extent = new LogExtent(start);
    this.base = base;
    this.#through = through;
    this.bodiesFrom = logIndex(Math.max(start.index, through) + 1);
  }

  /** The highest term among the retained entries. */
  get lastTerm(): Term {
    return this.bodies.length === 0 ? noTerm : this.extent.last.term;
  }

  apply(record: ReadRecord, file: string): void {
    const index = logIndex(record.index);
    if (record.kind === truncateKind && index === 0) {
      const expected = 'a truncation from index 1 or later';
      throw corruptError({ file, offset: record.at, expected, found: 'index 0' });
    }
    if (record.kind === entryKind) this.#append(index, record, file);
    else if (record.kind === truncateKind) this.#truncate(index, term(record.term));
    else if (record.kind === restartKind) this.#restart({ index, term: term(record.term) });
  }

  #append(index: LogIndex, record: ReadRecord, file: string): void {
    const { at, body } = record;
    const entryTerm = term(record.term);
    const { last } = this.extent;
    if (index !== last.index + 1 || entryTerm < last.term) {
      throw corruptError({
        file,
        offset: at,
        expected: `an entry after index ${last.index} of term ${last.term}`,
        found: `index ${index} of term ${entryTerm}`,
      });
    }
    this.extent.append(index, entryTerm);
    if (index > this.#through) this.bodies.push(body);
  }

  #truncate(index: LogIndex, termBefore: Term): void {
    if (index > this.extent.floor.index) {
      this.extent.truncateFrom(index);
      this.bodies.length = Math.min(this.bodies.length, Math.max(0, index - this.bodiesFrom));
      return;
    }
    // The truncation reaches back before the point where replay started. That part of the log is
    // covered by the snapshot, and any entries that still matter are rewritten by later records.
    // The record names the last remaining entry, which may be the snapshot's position.
    this.#beginAfter({ index: logIndex(index - 1), term: termBefore });
  }

  #restart(base: Position): void {
    this.base = base;
    this.#beginAfter(base);
  }

  #beginAfter(position: Position): void {
    this.extent.restart(position);
    this.bodies = [];
    this.bodiesFrom = logIndex(Math.max(position.index, this.#through) + 1);
  }
}
