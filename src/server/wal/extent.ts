import { assert, type LogIndex, logIndex, noTerm, type Term } from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';

/** A run of consecutive entries with the same term, starting at index `from`. */
type TermRun = { readonly from: number; readonly term: Term };

const origin: Position = { index: logIndex(0), term: noTerm };

/** Tracks which positions (index and term) the durable log contains. */
export class LogExtent {
  /** Positions before this one are unknown. */
  #floor: Position;
  #last: Position;
  /** In ascending order. The first run starts after `#floor`. */
  #runs: TermRun[] = [];

  constructor(floor: Position = origin) {
    this.#floor = floor;
    this.#last = floor;
  }

  get floor(): Position {
    return this.#floor;
  }

  get last(): Position {
    return this.#last;
  }

  append(index: LogIndex, term: Term): void {
    assert(index === this.#last.index + 1, 'appended entries must be consecutive');
    assert(term >= this.#last.term, 'R2: terms must not decrease along the log');
    if (this.#runs.at(-1)?.term !== term) this.#runs.push({ from: index, term });
    this.#last = { index, term };
  }

  truncateFrom(index: LogIndex): void {
    assert(index > this.#floor.index, 'entries covered by a snapshot must not be truncated');
    if (index > this.#last.index) return;
    while ((this.#runs.at(-1)?.from ?? 0) >= index) this.#runs.pop();
    this.#last = {
      index: logIndex(index - 1),
      term: this.#runs.at(-1)?.term ?? this.#floor.term,
    };
  }

  /** Discards all positions and continues after `base`. */
  restart(base: Position): void {
    this.#floor = base;
    this.#last = base;
    this.#runs = [];
  }

  /** Discards the positions before `index`. */
  discardBefore(index: LogIndex): void {
    const term = this.termAt(index);
    if (term === null || index <= this.#floor.index) return;
    this.#floor = { index, term };
    const retained = this.#runs.filter((run) => run.from > index);
    const spanning = this.#last.index > index && retained[0]?.from !== index + 1;
    this.#runs = spanning ? [{ from: index + 1, term }, ...retained] : retained;
  }

  /** Returns the term at `index`, or `null` if the index is outside the known range. */
  termAt(index: LogIndex): Term | null {
    if (index > this.#last.index || index < this.#floor.index) return null;
    if (index === this.#floor.index) return this.#floor.term;
    return this.#runs.findLast((run) => run.from <= index)?.term ?? null;
  }

  contains(position: Position): boolean {
    return this.termAt(position.index) === position.term;
  }
}
