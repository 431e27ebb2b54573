import { type LogIndex, logIndex, noTerm, type Term, term } from '../base/index.ts';
import type { Position } from '../raft/index.ts';
import { corrupt } from './corrupt.ts';
import { LogExtent } from './extent.ts';
import { entryKind, restartKind, truncateKind } from './record.ts';
import type { ReadRecord } from './scanner.ts';

/** Follows the records of a log from some place on, and holds what is left of it at the end. */
export class Replay {
  /** Entries through here are not kept: a snapshot has them. */
  readonly #through: LogIndex;
  readonly extent: LogExtent;
  /** The newest snapshot the log was restarted from; index 0 if it never was. */
  base: Position;
  /** Bytes of the entries after `#through`, from `bodiesFrom` on without a gap. */
  bodies: Uint8Array[] = [];
  bodiesFrom: LogIndex;

  constructor(start: Position, base: Position, through: LogIndex) {
    this.extent = new LogExtent(start);
    this.base = base;
    this.#through = through;
    this.bodiesFrom = logIndex(Math.max(start.index, through) + 1);
  }

  /** The highest term of any entry that is left. */
  get lastTerm(): Term {
    return this.bodies.length === 0 ? noTerm : this.extent.last.term;
  }

  take(record: ReadRecord, file: string): void {
    const index = logIndex(record.index);
    if (record.kind === truncateKind && index === 0) {
      const expected = 'a truncation from index 1 or later';
      throw corrupt({ file, offset: record.at, expected, found: 'index 0' });
    }
    if (record.kind === entryKind) this.#entry(index, record, file);
    else if (record.kind === truncateKind) this.#truncate(index, term(record.term));
    else if (record.kind === restartKind) this.#restart({ index, term: term(record.term) });
  }

  #entry(index: LogIndex, record: ReadRecord, file: string): void {
    const { at, body } = record;
    const entryTerm = term(record.term);
    const { last } = this.extent;
    if (index !== last.index + 1 || entryTerm < last.term) {
      throw corrupt({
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
    // Reading began in the middle of the log's life. What was truncated then is before the snapshot
    // that made it possible, and whatever of it still counts is written again further on. The record
    // names the entry that is left, which may be the snapshot's.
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
