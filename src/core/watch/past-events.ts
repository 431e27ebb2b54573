import {
  type ChangePurpose,
  type ChangeTag,
  estimatePurpose,
  KeySearch,
  must,
  Ring,
  type WriteSource,
} from '../../base/index.ts';
import { commonPrefixLength, type Path } from '../paths/index.ts';
import {
  type CompactEvent,
  compactEvent,
  type Event,
  eventBodyBytes,
  expandEvent,
  type File,
} from '../tree/index.ts';

/**
 * A change that deletes at least this many files, and does nothing else, is indexed by the common
 * prefix of their paths. Indexing each path would take a fifth of the time of deleting a subtree.
 */
export const bulkDeletesMin = 256;

/** The revisions that share a `KeySearch`, and the most sorted blocks that one call skips. */
const blockRevisions = 1024;
const skippedBlocksMax = 64;

type BulkDelete = { readonly prefix: string; readonly revision: number };

/**
 * Stores the event of each recent revision. There can be hundreds of thousands, so most are rebuilt
 * on demand: a write event consists of the written file, which is already in memory, and the file
 * that it replaced.
 */
export class PastEvents {
  readonly #compactEvents: Ring<CompactEvent>;
  /** The replaced file of each event that is rebuilt on demand. */
  readonly #previousFiles: Ring<File>;
  /** Twice each event's size, plus 1 if it is routine. That is cheaper than reading an old event again. */
  readonly #sizes: Ring<number>;
  /** A bare tag stands for a request with one event, which saves an object for most writes. */
  readonly #sources: Ring<WriteSource | ChangeTag>;
  /** The number of later events of the same log entry. */
  readonly #laterEventCounts: Ring<number>;
  /** For each deleted path, the revision of its last delete event. */
  readonly #deleteRevisionByPath = new Map<Path, number>();
  /** The changes that `#deleteRevisionByPath` omits, each with its last revision. */
  readonly #bulkDeletes = new Ring<BulkDelete>(0);
  #lastBulkDeleteRevision = 0;
  /** Counts towards the size of the first event that has it. */
  #lastPurpose: ChangePurpose | null = null;
  /** By the first revision of the block. */
  readonly #searchByBlock = new Map<number, KeySearch>();
  readonly #pathAt = (revision: number): string => this.#compactEvents.at(revision)?.path ?? '';

  constructor(first: number) {
    this.#compactEvents = new Ring(first);
    this.#previousFiles = new Ring(first);
    this.#sizes = new Ring(first);
    this.#sources = new Ring(first);
    this.#laterEventCounts = new Ring(first);
  }

  /** The oldest revision whose event is retained. */
  get oldestRevision(): number {
    return this.#compactEvents.firstIndex;
  }

  /** Must be called with the events of a change before they are pushed. */
  recordIfBulkDelete(events: readonly Event[]): void {
    if (events.length < bulkDeletesMin || events.some(({ kind }) => kind !== 'delete')) return;
    const last = events.at(-1) as Event;
    let prefix: string = last.path;
    for (const { path } of events) {
      if (!path.startsWith(prefix)) prefix = prefix.slice(0, commonPrefixLength(prefix, path));
    }
    this.#lastBulkDeleteRevision = last.revision;
    this.#bulkDeletes.push({ prefix, revision: last.revision });
  }

  /** `event` is `null` for the initial revision, which has no event. */
  push(
    event: Event | null,
    source: WriteSource | ChangeTag | undefined,
    laterEventCount: number,
    isRoutine: boolean,
  ): void {
    const { trace: compact, before } = event === null ? noTrace : compactEvent(event);
    if (event !== null && event.kind !== 'set' && event.revision > this.#lastBulkDeleteRevision) {
      this.#deleteRevisionByPath.set(event.path, event.revision);
    }
    this.#compactEvents.push(compact);
    this.#previousFiles.push(before);
    this.#sources.push(source ?? null);
    this.#laterEventCounts.push(laterEventCount);
    let size = event === null ? 0 : event.path.length + eventBodyBytes(event);
    if (typeof source === 'object' && source.purpose && source.purpose !== this.#lastPurpose) {
      this.#lastPurpose = source.purpose;
      size += estimatePurpose(source.purpose);
    }
    this.#sizes.push(2 * size + (isRoutine ? 1 : 0));
  }

  at(revision: number): Event | null {
    const compact = this.#compactEvents.at(revision);
    return compact === null ? null : expandEvent(compact, this.#previousFiles.at(revision));
  }

  sourceAt(revision: number): WriteSource | undefined {
    const source = this.#sources.at(revision);
    if (source === null) return undefined;
    return typeof source === 'object' ? source : { tag: source, firstRevision: revision };
  }

  /** See `History.entryEndAt`. */
  entryEndAt(revision: number): number {
    return revision + (this.#laterEventCounts.at(revision) ?? 0);
  }

  /** Returns the revision of the last retained delete of `path` outside a bulk delete, or 0. */
  lastSingleDeleteRevision(path: Path): number {
    return this.#deleteRevisionByPath.get(path) ?? 0;
  }

  /** See `History.lastDeleteRevision`. */
  lastDeleteRevision(path: Path): number {
    const single = this.lastSingleDeleteRevision(path);
    for (let nth = this.#bulkDeletes.endIndex - 1; ; nth--) {
      const bulk = this.#bulkDeletes.at(nth);
      if (bulk === null || bulk.revision < single) return single;
      if (path.startsWith(bulk.prefix)) return bulk.revision;
    }
  }

  /** See `History.skipEventsOutside`. */
  skipOutside(from: number, path: string, endPath: string): number {
    const { endIndex } = this.#compactEvents;
    let at = from;
    for (let count = 0; count < skippedBlocksMax && at < endIndex; count++) {
      const start = at - (at % blockRevisions);
      const end = Math.min(start + blockRevisions, endIndex);
      const search = this.#searchByBlock.get(start) ?? new KeySearch(this.#pathAt, start);
      const wasSorted = search.sortedEnd === end;
      if (!wasSorted) this.#searchByBlock.set(start, search);
      at = search.findNext(at, end, path, endPath);
      if (at < end || !wasSorted) break;
    }
    return at;
  }

  /** Returns the combined size of the event's path, bodies and purpose, in bytes. */
  sizeAt(revision: number): number {
    return must(this.#sizes.at(revision), 'the event must still be retained') >>> 1;
  }

  /** See `History.isRoutineAt`. */
  isRoutineAt(revision: number): boolean {
    return (this.#sizes.at(revision) ?? 0) % 2 === 1;
  }

  /** Evicts the oldest event, and returns its `wallSeconds`. */
  shift(): number {
    const { oldestRevision } = this;
    const compact = this.#compactEvents.at(oldestRevision);
    // Most events are stored as written files, so they are not deletes and need no lookup.
    const left = compact !== null && 'kind' in compact ? compact.path : null;
    if (left !== null && this.#deleteRevisionByPath.get(left) === oldestRevision)
      this.#deleteRevisionByPath.delete(left);
    if (this.#bulkDeletes.at(this.#bulkDeletes.firstIndex)?.revision === oldestRevision)
      this.#bulkDeletes.shift();
    // Deletes the search of a block whose last event this is.
    this.#searchByBlock.delete(oldestRevision + 1 - blockRevisions);
    this.#compactEvents.shift();
    this.#previousFiles.shift();
    this.#sizes.shift();
    this.#sources.shift();
    this.#laterEventCounts.shift();
    return compact?.wallSeconds ?? 0;
  }
}

const noTrace = { trace: null, before: null };
