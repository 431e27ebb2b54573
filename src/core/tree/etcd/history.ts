import { findFirst, KeySearch } from '../../../base/index.ts';
import { largePartBytes } from '../storage/large-values.ts';
import type { KeyTree } from './key-tree.ts';
import type { EtcdVersion } from './version.ts';

/** A chunk ends at either size. They bound the work of a past read and the memory that a compaction leaves. */
const chunkChangesMax = 1024;
const chunkBytesMax = 4 * 1024 * 1024;

/** The cost of one step of a search, which scans or sorts at most one chunk. */
export const searchStepCost = 8;
const undoStepChanges = 128;

/**
 * The most memory that a change retains besides its key and the value that it replaced: the version,
 * and a share of its chunk's `keysAtStart`. It decides when history is compacted, so it
 * must not change within a behaviour version.
 */
const changeOverheadBytes = 700;

/** As in `scans.ts`, which depends on this file. */
type Scan<T> = Generator<number, T, undefined>;

export type EtcdKeys = KeyTree<EtcdVersion>;

/** `kv` is a tombstone for a delete, and `previous` is `null` if the key did not exist. */
export type EtcdChange = { readonly kv: EtcdVersion; readonly previous: EtcdVersion | null };

/** Consecutive changes. Successive histories share the last chunk and append to its arrays. */
type ChangeChunk = {
  /** The position of the first change. */
  readonly firstPosition: number;
  /** The live keys before that change, once a range was read at an earlier position. */
  keysAtStart: EtcdKeys | null;
  /** The size of all changes ever recorded before that change. */
  readonly bytesBefore: number;
  readonly largeBytesBefore: number;
  readonly versions: EtcdVersion[];
  readonly previousVersions: (EtcdVersion | null)[];
};

type ChunkList = {
  readonly chunks: readonly ChangeChunk[];
  /** The last result of `scanKeysAt`, because a client reads every page of a list at one revision. */
  lastKeysLookup: { readonly position: number; readonly keys: EtcdKeys } | null;
};

const sortedChunksPerStep = 32;
const searchByChunk = new WeakMap<ChangeChunk, KeySearch>();

function getSearch(chunk: ChangeChunk): KeySearch {
  const { firstPosition: first, versions } = chunk;
  let search = searchByChunk.get(chunk);
  if (search === undefined) {
    search = new KeySearch((at) => (versions[at - first] as EtcdVersion).key, first);
    searchByChunk.set(chunk, search);
  }
  return search;
}

const changeBytes = (kv: EtcdVersion, previous: EtcdVersion | null): number =>
  changeOverheadBytes + 2 * kv.key.length + (previous?.length ?? 0);

const undo = (keys: EtcdKeys, changes: readonly EtcdChange[]): EtcdKeys =>
  changes.reduceRight(
    (later, { kv, previous }) => (previous ? later.with(previous) : later.without(kv.key)),
    keys,
  );

/**
 * An immutable list of the changes since the last compaction, in order. Changes have consecutive
 * positions in [start, end). Positions are local to a node, and restart when it loads a snapshot.
 *
 * A compaction only drops references to chunks. The garbage collector frees them once no read or
 * snapshot holds an older history.
 */
export class EtcdHistory {
  readonly startPosition: number;
  readonly endPosition: number;
  /** The part of `bytes` that a node with a data directory keeps on disk. */
  readonly largeValueBytes: number;
  readonly #list: ChunkList;
  /** The size of all changes ever recorded before `startPosition`, and before `endPosition`. */
  readonly #cumulativeBytesAtStart: number;
  readonly #cumulativeBytesAtEnd: number;
  readonly #cumulativeLargeBytesAtEnd: number;

  private constructor(
    list: ChunkList,
    start: number,
    end: number,
    cumulativeBytesAtStart: number,
    cumulativeBytesAtEnd: number,
    cumulativeLargeBytesAtEnd: number,
    largeValueBytes: number,
  ) {
    this.startPosition = start;
    this.endPosition = end;
    this.#list = list;
    this.#cumulativeBytesAtStart = cumulativeBytesAtStart;
    this.#cumulativeBytesAtEnd = cumulativeBytesAtEnd;
    this.#cumulativeLargeBytesAtEnd = cumulativeLargeBytesAtEnd;
    this.largeValueBytes = largeValueBytes;
  }

  static empty(): EtcdHistory {
    return new EtcdHistory({ chunks: [], lastKeysLookup: null }, 0, 0, 0, 0, 0, 0);
  }

  /** The estimated size of the changes. It is the same on every node. */
  get bytes(): number {
    return this.#cumulativeBytesAtEnd - this.#cumulativeBytesAtStart;
  }

  /** Appends a change. */
  with(kv: EtcdVersion, previous: EtcdVersion | null): EtcdHistory {
    const list = this.#listForAppend();
    const chunk = list.chunks[list.chunks.length - 1] as ChangeChunk;
    chunk.versions.push(kv);
    chunk.previousVersions.push(previous);
    if (previous !== null && !this.#mayHaveReplaced(previous))
      previous.replacedAtPosition = this.endPosition;
    const endBytes = this.#cumulativeBytesAtEnd + changeBytes(kv, previous);
    const largeBytes = largePartBytes(previous?.length ?? 0);
    return new EtcdHistory(
      list,
      this.startPosition,
      this.endPosition + 1,
      this.#cumulativeBytesAtStart,
      endBytes,
      this.#cumulativeLargeBytesAtEnd + largeBytes,
      this.largeValueBytes + largeBytes,
    );
  }

  /**
   * Returns whether no change of this history replaces `kv`, or `null` if the caller must look up its
   * key. A lookup for every version would take nearly half of the time of a snapshot.
   */
  isLatest(kv: EtcdVersion): boolean | null {
    if (!this.#mayHaveReplaced(kv)) return true;
    const position = kv.replacedAtPosition;
    if (position < this.startPosition) return null;
    const nth = this.#findChunk(({ firstPosition }) => firstPosition <= position);
    const { firstPosition, previousVersions } = this.#list.chunks[nth] as ChangeChunk;
    return previousVersions[position - firstPosition] === kv ? false : null;
  }

  /** Drops the changes before `position`. */
  dropBefore(position: number): EtcdHistory {
    if (position === this.endPosition) return EtcdHistory.empty();
    const nth = this.#findChunk(({ firstPosition }) => firstPosition <= position);
    const chunks = this.#list.chunks.slice(nth);
    const {
      firstPosition: first,
      bytesBefore,
      largeBytesBefore,
      versions,
      previousVersions,
    } = chunks[0] as ChangeChunk;
    let [bytes, largeBytes] = [bytesBefore, largeBytesBefore];
    for (let i = 0; i < position - first; i++) {
      bytes += changeBytes(versions[i] as EtcdVersion, previousVersions[i] ?? null);
      largeBytes += largePartBytes(previousVersions[i]?.length ?? 0);
    }
    return new EtcdHistory(
      { chunks, lastKeysLookup: null },
      position,
      this.endPosition,
      bytes,
      this.#cumulativeBytesAtEnd,
      this.#cumulativeLargeBytesAtEnd,
      this.#cumulativeLargeBytesAtEnd - largeBytes,
    );
  }

  /** Returns the changes with a position in [from, to), which must not start before `startPosition`. */
  slice(from: number, to: number): EtcdChange[] {
    const changes: EtcdChange[] = [];
    const end = Math.min(to, this.endPosition);
    let nth = this.#findChunk(({ firstPosition }) => firstPosition <= from);
    for (let at = from; at < end; nth++) {
      const {
        firstPosition: first,
        versions,
        previousVersions,
      } = this.#list.chunks[nth] as ChangeChunk;
      for (const stop = Math.min(end, this.#chunkEnd(nth)); at < stop; at++) {
        const kv = versions[at - first] as EtcdVersion;
        changes.push({ kv, previous: previousVersions[at - first] ?? null });
      }
    }
    return changes;
  }

  /** Like `slice`, but only for the keys in [key, endKey). Yields `null` between steps. */
  *search(from: number, to: number, key: string, endKey: string): Generator<EtcdChange | null> {
    let nth = this.#findChunk(({ firstPosition }) => firstPosition <= from);
    for (let at = from; at < to; nth++) {
      const chunk = this.#list.chunks[nth] as ChangeChunk;
      const { firstPosition: first, versions, previousVersions } = chunk;
      const search = getSearch(chunk);
      const stop = Math.min(to, this.#chunkEnd(nth));
      const isCheap = search.sortedEnd >= stop && nth % sortedChunksPerStep > 0;
      at = search.findNext(at, stop, key, endKey);
      for (; at < stop; at = search.findNext(at + 1, stop, key, endKey)) {
        const kv = versions[at - first] as EtcdVersion;
        yield { kv, previous: previousVersions[at - first] ?? null };
      }
      if (!isCheap) yield null;
    }
  }

  /** Returns the position of the first change at or after `revision`, or `endPosition` if there is none. */
  findPosition(revision: number): number {
    if (this.startPosition === this.endPosition) return this.endPosition;
    const nth = this.#findChunk(({ versions }) => (versions[0]?.modRevision ?? 0) < revision);
    const { firstPosition, versions } = this.#list.chunks[nth] as ChangeChunk;
    return findFirst(
      Math.max(firstPosition, this.startPosition),
      this.#chunkEnd(nth),
      (at) => (versions[at - firstPosition] as EtcdVersion).modRevision >= revision,
    );
  }

  /**
   * Returns the revision of the last change that must be dropped for the rest to fit in `bytesMax`,
   * which must be below `bytes`.
   */
  lastRevisionToDrop(bytesMax: number): number {
    const target = this.#cumulativeBytesAtEnd - bytesMax;
    const nth = this.#findChunk(({ bytesBefore }) => bytesBefore < target);
    const { bytesBefore, versions, previousVersions } = this.#list.chunks[nth] as ChangeChunk;
    for (let i = 0, bytes = bytesBefore; ; i++) {
      const kv = versions[i] as EtcdVersion;
      bytes += changeBytes(kv, previousVersions[i] ?? null);
      if (bytes >= target) return kv.modRevision;
    }
  }

  /** Returns the version of `key` before the change at `position`. `latest` are the live keys at `endPosition`. */
  *scanVersionAt(position: number, latest: EtcdKeys, key: string): Scan<EtcdVersion | undefined> {
    const live = latest.get(key);
    if (live !== undefined && live.modRevision < this.revisionAt(position)) return live;
    for (const change of this.search(position, this.endPosition, key, `${key}\0`)) {
      if (change !== null) return change.previous ?? undefined;
      yield searchStepCost;
    }
    return live;
  }

  /**
   * Returns the live keys before the change at `position`, by undoing the later changes. It keeps
   * the result for the start of each chunk, so that no read has to undo that chunk again.
   */
  *scanKeysAt(position: number, latest: EtcdKeys): Scan<EtcdKeys> {
    if (position === this.endPosition) return latest;
    const list = this.#list;
    if (list.lastKeysLookup?.position === position) return list.lastKeysLookup.keys;
    const { chunks } = list;
    const target = this.#findChunk(({ firstPosition }) => firstPosition <= position);
    let nth = target;
    while (chunks[nth + 1]?.keysAtStart === null) nth++;
    let keys = chunks[nth + 1]?.keysAtStart ?? latest;
    for (; nth >= target; nth--) {
      const chunk = chunks[nth] as ChangeChunk;
      const from = Math.max(position, chunk.firstPosition);
      const to = this.#chunkEnd(nth);
      for (let at = to; at > from && !(nth > target && chunk.keysAtStart); at -= undoStepChanges) {
        keys = undo(keys, this.slice(Math.max(from, at - undoStepChanges), at));
        yield undoStepChanges;
      }
      if (nth > target) keys = chunk.keysAtStart ??= keys;
    }
    list.lastKeysLookup = { position, keys };
    return keys;
  }

  /** Returns the revision of the change at `position`, or infinity at `endPosition`. */
  revisionAt(position: number): number {
    return this.slice(position, position + 1)[0]?.kv.modRevision ?? Number.POSITIVE_INFINITY;
  }

  #mayHaveReplaced({ replacedAtPosition }: EtcdVersion): boolean {
    return replacedAtPosition >= 0 && replacedAtPosition < this.endPosition;
  }

  #listForAppend(): ChunkList {
    const { chunks } = this.#list;
    const last = chunks[chunks.length - 1];
    const length = this.endPosition - (last?.firstPosition ?? 0);
    const isOpen =
      last !== undefined &&
      length < chunkChangesMax &&
      this.#cumulativeBytesAtEnd - last.bytesBefore < chunkBytesMax;
    if (isOpen && last.versions.length === length) return this.#list;
    if (isOpen) {
      // A rejected entry has appended to the chunk. Keeping its values would evade the size limit.
      const [versions, previousVersions] = [
        last.versions.slice(0, length),
        last.previousVersions.slice(0, length),
      ];
      return {
        chunks: chunks.with(-1, { ...last, versions, previousVersions }),
        lastKeysLookup: null,
      };
    }
    const bytesBefore = this.#cumulativeBytesAtEnd;
    const chunk = {
      firstPosition: this.endPosition,
      keysAtStart: null,
      bytesBefore,
      largeBytesBefore: this.#cumulativeLargeBytesAtEnd,
      versions: [],
      previousVersions: [],
    };
    return { chunks: [...chunks, chunk], lastKeysLookup: null };
  }

  #chunkEnd(nth: number): number {
    return this.#list.chunks[nth + 1]?.firstPosition ?? this.endPosition;
  }

  /** Returns the index of the last chunk that satisfies `isEarly`, or 0 if none does. */
  #findChunk(isEarly: (chunk: ChangeChunk) => boolean): number {
    const { chunks } = this.#list;
    return findFirst(1, chunks.length, (nth) => !isEarly(chunks[nth] as ChangeChunk)) - 1;
  }
}
