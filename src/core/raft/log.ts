// The in-memory Raft log. `output.ts` tracks how much of it is durable.
import {
  assert,
  type ClusterTime,
  type LogIndex,
  logIndex,
  must,
  nextIndex,
  type Term,
} from '../../base/index.ts';
import { ChunkBuffers } from './chunk-buffers.ts';
import { detachCommand, PackedEntries } from './packed-entries.ts';
import type { Entry, EntryPayload, Position } from './types.ts';

/** The position just before the first entry. It is covered by a snapshot, or its index is 0. */
export type LogBase = Position & { readonly time: ClusterTime };

/** Accounted size of an entry's index, term, time and framing. */
const entryOverheadBytes = 32;
/** A generous estimate (twice an id and its address), because memberships are not measured. */
const memberBytes = 128;

/**
 * Returns the size of an entry as counted by the limits on appends, windows and uncommitted
 * entries.
 */
export function entryBytes(payload: EntryPayload): number {
  switch (payload.kind) {
    case 'noop':
      return entryOverheadBytes;
    case 'command':
      return commandBytes(payload.bytes);
    case 'membership':
      return entryOverheadBytes + memberBytes * payload.membership.addresses.size;
  }
}

export const commandBytes = (bytes: Uint8Array): number => entryOverheadBytes + bytes.length;

/**
 * Consecutive entries starting at `base.index + 1`. Older entries are packed and newer ones are
 * kept as objects. Append and lookup are O(1). Packing and compaction are amortised O(1), because
 * unused slots are released once they make up half of the array.
 */
export class RaftLog {
  readonly #entriesPerChunk: number;
  #base: LogBase;
  /** The first chunk may start at or before the base. */
  readonly #packedChunks: PackedEntries[] = [];
  readonly #chunkBuffers = new ChunkBuffers();
  #unpackedEntries: Entry[] = [];
  /** Slot and index of the first unpacked entry. Earlier slots are unused. */
  #firstUnpackedSlot = 0;
  #firstUnpackedIndex: LogIndex;

  /**
   * @param entriesPerChunk the number of entries per packed chunk. By default, entries are never
   * packed.
   */
  constructor(base: LogBase, entries: readonly Entry[], entriesPerChunk = Infinity) {
    this.#entriesPerChunk = entriesPerChunk;
    this.#base = base;
    this.#firstUnpackedIndex = nextIndex(base.index);
    for (const entry of entries) this.append(entry);
  }

  get base(): LogBase {
    return this.#base;
  }

  get firstIndex(): LogIndex {
    return nextIndex(this.#base.index);
  }

  get lastIndex(): LogIndex {
    return (this.#firstUnpackedIndex -
      1 +
      this.#unpackedEntries.length -
      this.#firstUnpackedSlot) as LogIndex;
  }

  get last(): Position {
    const entry = this.#unpackedEntries.at(-1);
    return this.#hasNoUnpackedEntries() || entry === undefined
      ? { index: this.#base.index, term: this.#base.term }
      : { index: entry.index, term: entry.term };
  }

  get lastTime(): ClusterTime {
    const entry = this.#unpackedEntries.at(-1);
    return this.#hasNoUnpackedEntries() || entry === undefined ? this.#base.time : entry.time;
  }

  /** Returns the entry at `index`, or `null` if it is compacted or beyond the end of the log. */
  at(index: LogIndex): Entry | null {
    if (index <= this.#base.index) return null;
    if (index >= this.#firstUnpackedIndex)
      return this.#unpackedEntries[this.#unpackedSlot(index)] ?? null;
    return this.#packedChunk(index).at(index);
  }

  /**
   * Returns the term at `index`, which may be the base, or `null` if the index is outside the log.
   */
  termAt(index: LogIndex): Term | null {
    if (index === this.#base.index) return this.#base.term;
    const isPacked = index > this.#base.index && index < this.#firstUnpackedIndex;
    return isPacked ? this.#packedChunk(index).termAt(index) : (this.at(index)?.term ?? null);
  }

  contains(position: Position): boolean {
    return this.termAt(position.index) === position.term;
  }

  /** Returns the entries in [from, upto). */
  slice(from: LogIndex, upto: LogIndex): Entry[] {
    assert(from > this.#base.index, 'slice must start after the log base');
    assert(upto <= this.lastIndex + 1, 'slice must end within the log');
    if (from >= this.#firstUnpackedIndex)
      return this.#unpackedEntries.slice(this.#unpackedSlot(from), this.#unpackedSlot(upto));
    const entries: Entry[] = [];
    for (let i = from; i < upto; i = nextIndex(i)) {
      entries.push(must(this.at(i), 'the log must have no gaps'));
    }
    return entries;
  }

  /**
   * Returns entries in [from, through], limited by `countMax` and `bytesMax`. The first entry may
   * exceed `bytesMax`.
   */
  sliceLimited(from: LogIndex, through: LogIndex, countMax: number, bytesMax: number): Entry[] {
    const lastAllowed = Math.min(through, from + countMax - 1);
    const entries: Entry[] = [];
    for (let index = from, bytes = 0; index <= lastAllowed; index = nextIndex(index)) {
      const entry = must(this.at(index), 'window must be within the log');
      bytes += entryBytes(entry);
      if (bytes > bytesMax && index > from) break;
      entries.push(entry);
    }
    return entries;
  }

  append(entry: Entry): void {
    const last = (this.#hasNoUnpackedEntries() ? null : this.#unpackedEntries.at(-1)) ?? this.#base;
    assert(entry.index === last.index + 1, 'an append must not leave a gap');
    assert(entry.term >= last.term, 'R2: terms in the log must not decrease');
    assert(entry.time >= last.time, 'cluster time in the log must not decrease');
    this.#unpackedEntries.push(detachCommand(entry));
  }

  /** Removes the entries from `index` onwards, because they conflict with a newer leader's log. */
  truncateFrom(index: LogIndex): void {
    assert(index > this.#base.index, 'entries covered by a snapshot must not be truncated');
    assert(
      this.#packedChunks.length === 0 || index > this.#firstUnpackedIndex,
      'packed entries are committed and must not be truncated',
    );
    this.#unpackedEntries.length = this.#unpackedSlot(index);
  }

  /**
   * Packs entries before `committed`. That index is excluded, so the last entry is never packed.
   */
  packBefore(committed: LogIndex): void {
    while (this.#firstUnpackedIndex + this.#entriesPerChunk <= committed) {
      const entries = this.#unpackedEntries.slice(
        this.#firstUnpackedSlot,
        this.#firstUnpackedSlot + this.#entriesPerChunk,
      );
      this.#packedChunks.push(new PackedEntries(entries, this.#chunkBuffers));
      this.#dropUnpackedBefore(logIndex(this.#firstUnpackedIndex + this.#entriesPerChunk));
    }
  }

  /** Discards the entries up to and including `through`, which becomes the new base. */
  compact(through: LogIndex): void {
    const entry = must(this.at(through), 'compaction must end at an entry in the log');
    this.#base = { index: entry.index, term: entry.term, time: entry.time };
    if (this.firstIndex >= this.#firstUnpackedIndex) {
      this.#dropPacked(this.#packedChunks.length);
      this.#dropUnpackedBefore(this.firstIndex);
    } else {
      this.#dropPacked(this.#packedChunkIndex(this.firstIndex));
      this.#packedChunks[0]?.releaseUnpackedThrough(through);
    }
  }

  /** Resets to an empty log that follows a snapshot at `base`. */
  resetTo(base: LogBase): void {
    this.#base = base;
    this.#dropPacked(this.#packedChunks.length);
    this.#unpackedEntries = [];
    this.#firstUnpackedSlot = 0;
    this.#firstUnpackedIndex = nextIndex(base.index);
  }

  /**
   * Returns the last index at or below `index` whose term is at most `term`. This finds where two
   * logs may agree without probing every index (the optimisation at the end of Raft 5.3). Returns
   * the index before the base if even the base has a later term.
   */
  lastIndexWithTermAtMost(index: LogIndex, term: Term): LogIndex {
    if (index < this.#base.index) return index;
    let low: number = this.#base.index;
    let high: number = Math.min(index, this.lastIndex);
    if (this.#base.term > term) return logIndex(Math.max(0, low - 1));
    // Binary search works because terms never decrease (R2). Loop invariant: the term at `low` is
    // at most `term`.
    while (low < high) {
      // A shift would overflow, because an index can exceed 32 bits.
      const middle = Math.ceil((low + high) / 2);
      const middleTerm = must(this.termAt(middle as LogIndex), 'the log must have no gaps');
      if (middleTerm <= term) low = middle;
      else high = middle - 1;
    }
    return logIndex(low);
  }

  #hasNoUnpackedEntries(): boolean {
    return this.#unpackedEntries.length === this.#firstUnpackedSlot;
  }

  #unpackedSlot(index: LogIndex): number {
    return this.#firstUnpackedSlot + (index - this.#firstUnpackedIndex);
  }

  #packedChunkIndex(index: LogIndex): number {
    return Math.floor((index - (this.#packedChunks[0]?.firstIndex ?? 0)) / this.#entriesPerChunk);
  }

  #packedChunk(index: LogIndex): PackedEntries {
    return must(this.#packedChunks[this.#packedChunkIndex(index)], 'the log must have no gaps');
  }

  #dropPacked(count: number): void {
    for (const packed of this.#packedChunks.splice(0, count)) packed.release(this.#chunkBuffers);
  }

  #dropUnpackedBefore(index: LogIndex): void {
    this.#firstUnpackedSlot = this.#unpackedSlot(index);
    this.#firstUnpackedIndex = index;
    if (this.#firstUnpackedSlot * 2 < this.#unpackedEntries.length) return;
    this.#unpackedEntries = this.#unpackedEntries.slice(this.#firstUnpackedSlot);
    this.#firstUnpackedSlot = 0;
  }
}

export const minIndex = (a: LogIndex, b: LogIndex): LogIndex => logIndex(Math.min(a, b));
export const maxIndex = (a: LogIndex, b: LogIndex): LogIndex => logIndex(Math.max(a, b));

/** Orders logs by how up to date they are: by last term, then by length (Raft 5.4.1). */
export function comparePositions(a: Position, b: Position): number {
  return a.term !== b.term ? a.term - b.term : a.index - b.index;
}
