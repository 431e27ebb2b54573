import { assert, type LogIndex, logIndex, noTerm, type Term } from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';

/** A run of consecutive entries with the same term, starting at index `firstIndex`. */
type TermRun = { readonly firstIndex: number; readonly term: Term };

const origin: Position = { index: logIndex(0), term: noTerm };

/** Tracks which positions (index and term) the durable log contains. */
export class LogExtent {
  /** Positions before this one are unknown. */
  #earliestPosition: Position;
  #lastPosition: Position;
  /** In ascending order. The first run starts after `#earliestPosition`. */
  #termRuns: TermRun[] = [];

  constructor(earliestPosition: Position = origin) {
    this.#earliestPosition = earliestPosition;
    this.#lastPosition = earliestPosition;
  }

  get earliestPosition(): Position {
    return this.#earliestPosition;
  }

  get lastPosition(): Position {
    return this.#lastPosition;
  }

  append(index: LogIndex, term: Term): void {
    assert(index === this.#lastPosition.index + 1, 'appended entries must be consecutive');
    assert(term >= this.#lastPosition.term, 'R2: terms must not decrease along the log');
    if (this.#termRuns.at(-1)?.term !== term) this.#termRuns.push({ firstIndex: index, term });
    this.#lastPosition = { index, term };
  }

  truncateFrom(index: LogIndex): void {
    assert(
      index > this.#earliestPosition.index,
      'entries covered by a snapshot must not be truncated',
    );
    if (index > this.#lastPosition.index) return;
    while ((this.#termRuns.at(-1)?.firstIndex ?? 0) >= index) this.#termRuns.pop();
    this.#lastPosition = {
      index: logIndex(index - 1),
      term: this.#termRuns.at(-1)?.term ?? this.#earliestPosition.term,
    };
  }

  /** Discards all positions and continues after `base`. */
  restartAfter(base: Position): void {
    this.#earliestPosition = base;
    this.#lastPosition = base;
    this.#termRuns = [];
  }

  /** Discards the positions before `index`. */
  discardBefore(index: LogIndex): void {
    const term = this.termAt(index);
    if (term === null || index <= this.#earliestPosition.index) return;
    this.#earliestPosition = { index, term };
    const retained = this.#termRuns.filter((run) => run.firstIndex > index);
    const spanning = this.#lastPosition.index > index && retained[0]?.firstIndex !== index + 1;
    this.#termRuns = spanning ? [{ firstIndex: index + 1, term }, ...retained] : retained;
  }

  /** Returns the term at `index`, or `null` if the index is outside the known range. */
  termAt(index: LogIndex): Term | null {
    if (index > this.#lastPosition.index || index < this.#earliestPosition.index) return null;
    if (index === this.#earliestPosition.index) return this.#earliestPosition.term;
    return this.#termRuns.findLast((run) => run.firstIndex <= index)?.term ?? null;
  }

  contains(position: Position): boolean {
    return this.termAt(position.index) === position.term;
  }
}
