import type { ClusterTime, LogIndex } from '../../base/index.ts';

/** A cluster time and the wall-clock time at the same moment. */
export type ClockPair = { readonly clusterMs: number; readonly wallMs: number };

/**
 * The cluster time and wall-clock time used to convert the timestamps of entries from index `from`
 * onwards.
 */
type ClockRecord = ClockPair & { readonly from: LogIndex };

/**
 * Smaller changes in the offset between the clocks are ignored, because a node learns of commits
 * slightly late.
 */
const offsetToleranceMs = 500;
/** Beyond this count, the commit times of the oldest entries are dropped. */
const recordsMax = 256;

/**
 * Maps log entries to the wall-clock time of their commit. Entries carry cluster time, which pauses
 * while there is no leader and otherwise advances with the wall clock. So one record covers all
 * entries up to the next pause or clock step.
 */
export class CommitTimes {
  readonly #records: ClockRecord[] = [];

  /**
   * Records that the entries from index `from`, the last of which is stamped `clusterMs`, were
   * committed at `wallMs`.
   */
  record(from: LogIndex, clusterMs: ClusterTime, wallMs: number): void {
    const last = this.#records.at(-1);
    const movedMs =
      last === undefined ? Infinity : clockOffset({ clusterMs, wallMs }) - clockOffset(last);
    if (Math.abs(movedMs) < offsetToleranceMs) return;
    this.#records.push({ from, clusterMs, wallMs });
    if (this.#records.length > recordsMax) this.#records.shift();
  }

  /**
   * Returns the pair of cluster time and wall-clock time for the entry at `index`. It is valid for
   * all later entries before `upto`.
   */
  at(index: LogIndex): { readonly clock: ClockPair | null; readonly upto: number } {
    const next = this.#records.findIndex(({ from }) => from > index);
    const note = this.#records.at(next < 0 ? -1 : next - 1);
    const upto = next < 0 ? Infinity : (this.#records[next]?.from ?? Infinity);
    if (next === 0 || note === undefined) return { clock: null, upto };
    return { clock: { clusterMs: note.clusterMs, wallMs: note.wallMs }, upto };
  }
}

const clockOffset = ({ clusterMs, wallMs }: ClockPair): number => wallMs - clusterMs;
