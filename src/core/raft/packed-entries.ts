import { type ClusterTime, type LogIndex, must, type Term } from '../../base/index.ts';
import type { Entry } from './types.ts';

/** Copying a larger command costs more than keeping its entry object. */
const commandBytesMax = 4096;

type CommandEntry = Extract<Entry, { kind: 'command' }>;

const isSmall = (entry: Entry): entry is CommandEntry =>
  entry.kind === 'command' && entry.bytes.length <= commandBytesMax;

/**
 * Consecutive entries whose commands share one buffer. The log holds hundreds of thousands of
 * entries that may never be read again. As separate objects, each would be visited by the garbage
 * collector and would retain the whole frame that it arrived in.
 */
export class PackedEntries {
  readonly first: LogIndex;
  readonly #bytes: Uint8Array;
  /** The end offset of each command in `#bytes`. */
  readonly #ends: number[];
  readonly #terms: Term[];
  readonly #times: ClusterTime[];
  /** Entries other than small commands, by index. */
  readonly #unpacked = new Map<LogIndex, Entry>();

  constructor(entries: readonly Entry[]) {
    this.first = must(entries[0], 'cannot pack an empty list of entries').index;
    this.#terms = entries.map(({ term }) => term);
    this.#times = entries.map(({ time }) => time);
    let end = 0;
    this.#ends = entries.map((entry) => (end += isSmall(entry) ? entry.bytes.length : 0));
    this.#bytes = new Uint8Array(end);
    let at = 0;
    for (const entry of entries) {
      if (isSmall(entry)) {
        this.#bytes.set(entry.bytes, at);
        at += entry.bytes.length;
      } else {
        this.#unpacked.set(entry.index, entry);
      }
    }
  }

  /** Returns the entry at `index`. For a small command, each call allocates a new object. */
  at(index: LogIndex): Entry {
    const unpacked = this.#unpacked.get(index);
    if (unpacked !== undefined) return unpacked;
    const nth = index - this.first;
    const term = must(this.#terms[nth], 'the index must be within the packed entries');
    const bytes = this.#bytes.subarray(this.#ends[nth - 1] ?? 0, this.#ends[nth]);
    return { index, term, time: this.#times[nth] as ClusterTime, kind: 'command', bytes };
  }

  /** Releases the unpacked entries up to and including `through`, which will not be read again. */
  releaseThrough(through: LogIndex): void {
    for (const index of this.#unpacked.keys()) if (index <= through) this.#unpacked.delete(index);
  }
}
