import { KeySearch } from '../../../base/index.ts';
import { largePartBytes } from '../storage/large-values.ts';
import { KeyTree } from './key-tree.ts';
import type { EtcdKeyRange } from './types.ts';
import type { EtcdVersion } from './version.ts';

/** A chunk ends at either size. They bound the work of `keysAt` and the memory that a compaction leaves. */
const chunkChangesMax = 1024;
const chunkBytesMax = 4 * 1024 * 1024;

/**
 * The memory that a change retains besides its key and the value that it replaced: the version, its
 * file and buffer, and a share of its chunk's key tree. It decides when history is compacted, so it
 * must not change within a behaviour version.
 */
const changeOverheadBytes = 700;

export type EtcdKeys = KeyTree<EtcdVersion>;

/** `kv` is a tombstone for a delete, and `previous` is `null` if the key did not exist. */
export type EtcdChange = { readonly kv: EtcdVersion; readonly previous: EtcdVersion | null };

/** Consecutive changes. Successive histories share the last chunk and append to its arrays. */
type ChangeChunk = {
  /** The position of the first change. */
  readonly firstPosition: number;
  /** The live keys, and the size of all changes ever recorded, before that change. */
  readonly liveKeysAtStart: EtcdKeys;
  readonly bytesBefore: number;
  readonly largeBytesBefore: number;
  readonly versions: EtcdVersion[];
  readonly previousVersions: (EtcdVersion | null)[];
};

type ChunkList = {
  readonly chunks: readonly ChangeChunk[];
  /** The last result of `keysAt`, because a client reads every page of a list at one revision. */
  lastKeysLookup: { readonly position: number; readonly keys: EtcdKeys } | null;
};

/** Only for chunks that have a successor, because these no longer change. */
const searchByChunk = new WeakMap<ChangeChunk, KeySearch>();

const createSearch = ({ firstPosition, versions }: ChangeChunk, end: number): KeySearch =>
  new KeySearch((at) => (versions[at - firstPosition] as EtcdVersion).key, firstPosition, end);

const changeBytes = (kv: EtcdVersion, previous: EtcdVersion | null): number =>
  changeOverheadBytes + 2 * kv.key.length + (previous?.length ?? 0);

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

  /** Appends a change. `liveKeysAtStart` are the live keys before it. */
  with(kv: EtcdVersion, previous: EtcdVersion | null, liveKeysAtStart: EtcdKeys): EtcdHistory {
    const list = this.#listForAppend(liveKeysAtStart);
    const chunk = list.chunks[list.chunks.length - 1] as ChangeChunk;
    chunk.versions.push(kv);
    chunk.previousVersions.push(previous);
    if (previous !== null) previous.replacedAtPosition = this.endPosition;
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
    const position = kv.replacedAtPosition;
    if (position < 0) return true;
    if (position < this.startPosition || position >= this.endPosition) return null;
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

  /** Like `slice`, but only for the keys in [key, endKey). Yields `null` after each chunk. */
  *search(from: number, to: number, key: string, endKey: string): Generator<EtcdChange | null> {
    const { chunks } = this.#list;
    let nth = this.#findChunk(({ firstPosition }) => firstPosition <= from);
    for (let at = from; at < to; at = this.#chunkEnd(nth++)) {
      const chunk = chunks[nth] as ChangeChunk;
      const search = searchByChunk.get(chunk) ?? createSearch(chunk, this.#chunkEnd(nth));
      if (nth < chunks.length - 1 && !search.isSorted) searchByChunk.set(chunk, search);
      const stop = Math.min(to, this.#chunkEnd(nth));
      at = search.findNext(at, key, endKey);
      for (; at < stop; at = search.findNext(at + 1, key, endKey)) {
        const i = at - chunk.firstPosition;
        yield {
          kv: chunk.versions[i] as EtcdVersion,
          previous: chunk.previousVersions[i] ?? null,
        };
      }
      yield null;
    }
  }

  /** Returns the position of the first change at or after `revision`, or `endPosition` if there is none. */
  findPosition(revision: number): number {
    if (this.startPosition === this.endPosition) return this.endPosition;
    const nth = this.#findChunk(({ versions }) => (versions[0]?.modRevision ?? 0) < revision);
    const { firstPosition, versions } = this.#list.chunks[nth] as ChangeChunk;
    let low = Math.max(firstPosition, this.startPosition);
    let high = this.#chunkEnd(nth);
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((versions[middle - firstPosition] as EtcdVersion).modRevision < revision)
        low = middle + 1;
      else high = middle;
    }
    return low;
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

  /**
   * Returns the live keys before the change at `position`, by redoing or undoing at most half a
   * chunk. `latest` are the live keys at `endPosition`. Keys outside `range` may be missing.
   */
  keysAt(position: number, latest: EtcdKeys, range?: EtcdKeyRange): EtcdKeys {
    if (position === this.endPosition) return latest;
    if (range?.rangeEnd === '') {
      const kv = this.#versionAt(position, latest, range.key);
      return new KeyTree(kv === null ? [] : [kv]);
    }
    const list = this.#list;
    if (list.lastKeysLookup?.position === position) return list.lastKeysLookup.keys;
    const nth = this.#findChunk(({ firstPosition }) => firstPosition <= position);
    const {
      firstPosition: first,
      liveKeysAtStart,
      versions,
      previousVersions,
    } = list.chunks[nth] as ChangeChunk;
    const [at, length] = [position - first, this.#chunkEnd(nth) - first];
    let keys = liveKeysAtStart;
    if (at <= length - at) {
      for (const kv of versions.slice(0, at)) {
        keys = kv.version === 0 ? keys.without(kv.key) : keys.with(kv);
      }
    } else {
      keys = list.chunks[nth + 1]?.liveKeysAtStart ?? latest;
      for (let i = length - 1; i >= at; i--) {
        const old = previousVersions[i] ?? null;
        keys = old === null ? keys.without((versions[i] as EtcdVersion).key) : keys.with(old);
      }
    }
    list.lastKeysLookup = { position, keys };
    return keys;
  }

  #versionAt(position: number, latest: EtcdKeys, key: string): EtcdVersion | null {
    const nth = this.#findChunk(({ firstPosition }) => firstPosition <= position);
    const { firstPosition, versions } = this.#list.chunks[nth] as ChangeChunk;
    const { modRevision } = versions[position - firstPosition] as EtcdVersion;
    const atChunkEnd = (this.#list.chunks[nth + 1]?.liveKeysAtStart ?? latest).get(key) ?? null;
    if (atChunkEnd !== null && atChunkEnd.modRevision < modRevision) return atChunkEnd;
    const [next] = this.search(position, this.#chunkEnd(nth), key, `${key}\0`);
    return next ? next.previous : atChunkEnd;
  }

  #listForAppend(liveKeysAtStart: EtcdKeys): ChunkList {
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
      liveKeysAtStart,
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
    let low = 0;
    let high = chunks.length;
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if (isEarly(chunks[middle] as ChangeChunk)) low = middle;
      else high = middle;
    }
    return low;
  }
}
