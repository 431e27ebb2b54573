import type { ClusterTime, LogIndex } from '../../base/index.ts';

/** Cluster time, and what the machine's clock showed then. */
export type ClockPair = { readonly clusterMs: number; readonly wallMs: number };

/** For the entries from `from` on. */
type Note = ClockPair & { readonly from: LogIndex };

/** Clocks that moved apart by less are taken for the same: commits are heard of a little late. */
const apartMs = 500;
/** Beyond: of the oldest entries it is forgotten. */
const notesMax = 256;

/**
 * When entries were committed, by the machine's clock. They carry cluster time, which stands still while nobody
 * leads; else both clocks run alike. So one note serves all entries up to the next pause, or step of a clock.
 */
export class CommitTimes {
  readonly #notes: Note[] = [];

  /** Entries from `from` on, the last one of `clusterMs`, were committed at `wallMs`. */
  note(from: LogIndex, clusterMs: ClusterTime, wallMs: number): void {
    const last = this.#notes.at(-1);
    const movedMs = last === undefined ? Infinity : apart({ clusterMs, wallMs }) - apart(last);
    if (Math.abs(movedMs) < apartMs) return;
    this.#notes.push({ from, clusterMs, wallMs });
    if (this.#notes.length > notesMax) this.#notes.shift();
  }

  /** What holds for the entry at `index`, and for all before `upto`. */
  at(index: LogIndex): { readonly clock: ClockPair | null; readonly upto: number } {
    const next = this.#notes.findIndex(({ from }) => from > index);
    const note = this.#notes.at(next < 0 ? -1 : next - 1);
    const upto = next < 0 ? Infinity : (this.#notes[next]?.from ?? Infinity);
    if (next === 0 || note === undefined) return { clock: null, upto };
    return { clock: { clusterMs: note.clusterMs, wallMs: note.wallMs }, upto };
  }
}

const apart = ({ clusterMs, wallMs }: ClockPair): number => wallMs - clusterMs;
