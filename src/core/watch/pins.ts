import { limits } from '../../base/index.ts';
import { isInEtcd } from '../paths/index.ts';
import { bodyLength, type Event, type File, StoredEvent } from '../tree/index.ts';
import { estimateCopiedNodes, type PastView } from './past-views.ts';

/**
 * A listing calls `begin` with its first page, `continue` with every later one and `end` with its last.
 * Listings are only counted, so one that is abandoned keeps its revision until the pin expires.
 */
export type PinStep = 'begin' | 'continue' | 'end';

/**
 * While the history still retains the later writes, a pinned view is detached from the undo log in
 * batches of this many writes.
 */
const lagMax = 512;

/** Estimated memory of an etcd key's replaced file, without its key and value. */
const etcdFileBytes = 224;

/**
 * The oldest revision that is readable without a pin, and the size of the history from that
 * revision onwards.
 */
type RetainedHistory = { readonly oldestRevision: number; readonly bytes: number };

type Pin = {
  /**
   * The view serves the revisions from this one up to its own, so that a transaction appears
   * atomic.
   */
  firstRevision: number;
  readonly view: PastView;
  /** The number of listings in progress. */
  listingCount: number;
  /** Sweeps since the view was last read. */
  sweepsSinceRead: number;
  /** An upper bound on what the view still retains through the undo log. */
  undoLogBytes: number;
  /** The etcd files of the view that compacted revisions replaced, their size, and all etcd writes. */
  readonly etcdFiles: File[];
  etcdFileBytes: number;
  etcdWriteCount: number;
  /** The pin's size at the last update. */
  bytes: number;
};

/**
 * Views that listings in progress keep readable after the history has compacted them.
 *
 * A pinned view is detached from the undo log, so it retains only its own value of each path that has
 * changed since. Repeated writes to one file cost it nothing more.
 */
export class Pins {
  /** Keyed by the view's revision, least recently used first. */
  readonly #pins = new Map<number, Pin>();
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** The bytes that the pinned views retain. A shared value is counted once per view. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The oldest pinned revision; infinite if there is none. */
  get oldestRevision(): number {
    return Math.min(...this.#pins.keys());
  }

  get isEmpty(): boolean {
    return this.#pins.size === 0;
  }

  /** Yields the replaced files that only the views may still retain, and `null` for other work. */
  *scanReplacedFiles(): Generator<File | null, void> {
    for (const { view, etcdFiles } of [...this.#pins.values()]) {
      yield* view.files.native.scanReplacedValues();
      yield* etcdFiles;
    }
  }

  /** Called with the event of each revision that the history compacts. The etcd index has no undo log. */
  recordCompacted(event: Event): void {
    if (!(event instanceof StoredEvent) || !isInEtcd(event.path)) return;
    const old = event.previousFile;
    for (const pin of this.#pins.values()) {
      const { revision, files } = pin.view;
      if (event.revision <= revision || files.etcdFiles.size === 0) continue;
      pin.etcdWriteCount++;
      if (old === null || old.changed > revision) continue;
      pin.etcdFiles.push(old);
      pin.etcdFileBytes += etcdFileBytes + event.path.length + bodyLength(old);
    }
  }

  /** Returns the pinned view of `revision`, and restarts its idle time. */
  viewAt(revision: number): PastView | null {
    const pin = this.#find(revision);
    if (pin !== null) pin.sweepsSinceRead = 0;
    return pin?.view ?? null;
  }

  pin(revision: number, view: PastView, isNewListing: boolean, history: RetainedHistory): void {
    const pin = this.#pins.get(view.revision) ?? {
      firstRevision: revision,
      view,
      listingCount: 0,
      sweepsSinceRead: 0,
      undoLogBytes: lags(view) ? history.bytes : 0,
      etcdFiles: [],
      etcdFileBytes: 0,
      etcdWriteCount: 0,
      bytes: 0,
    };
    pin.firstRevision = Math.min(pin.firstRevision, revision);
    pin.listingCount = isNewListing ? pin.listingCount + 1 : Math.max(1, pin.listingCount);
    pin.sweepsSinceRead = 0;
    this.#pins.delete(view.revision);
    if (this.#pins.size >= limits.pinnedRevisionsMax) this.#evictOnePin(history.oldestRevision);
    this.#pins.set(view.revision, pin);
  }

  /**
   * @param lingers keeps the pin briefly after its last listing ends, because the client may next
   * list a subdirectory at the same revision, or start a watch from it.
   */
  release(revision: number, lingers: boolean): void {
    const pin = this.#find(revision);
    if (pin === null) return;
    pin.listingCount = Math.max(0, pin.listingCount - 1);
    if (pin.listingCount === 0 && !lingers) this.#pins.delete(pin.view.revision);
  }

  /**
   * Called after every entry. Drops the largest pins while all together exceed their limit.
   *
   * @param writtenBytes  what the entry added to the history.
   */
  detachViewsAndEnforceLimit(oldest: number, writtenBytes: number): void {
    this.#bytes = 0;
    if (this.#pins.size === 0) return;
    let left: number = limits.pinDetachWritesMax;
    for (const pin of this.#pins.values()) {
      const { view } = pin;
      const isCompacted = view.revision < oldest;
      for (const map of getMaps(view)) {
        const writes =
          isCompacted || map.laterWriteCount >= lagMax ? Math.min(map.laterWriteCount, left) : 0;
        if (writes > 0) map.detachFromUndoLog(writes);
        left -= writes;
      }
      pin.undoLogBytes = lags(view) ? pin.undoLogBytes + writtenBytes : 0;
      // Until the revision is compacted, the undo log counts towards the history's size, not the
      // pin's.
      pin.bytes = getRetainedBytes(pin) + (isCompacted ? pin.undoLogBytes : 0);
      this.#bytes += pin.bytes;
    }
    while (this.#bytes > this.#bytesMax) {
      const largest = [...this.#pins.values()].reduce((a, b) => (b.bytes > a.bytes ? b : a));
      this.#pins.delete(largest.view.revision);
      this.#bytes -= largest.bytes;
    }
  }

  /** Called once a second. */
  expireIdlePins(): void {
    for (const [revision, pin] of this.#pins) {
      const sweepsMax = pin.listingCount > 0 ? limits.pinIdleSeconds : limits.pinLingerSeconds;
      if (++pin.sweepsSinceRead > sweepsMax) this.#pins.delete(revision);
    }
  }

  #find(revision: number): Pin | null {
    if (this.#pins.size === 0) return null;
    const exact = this.#pins.get(revision);
    if (exact !== undefined) return exact;
    for (const pin of this.#pins.values()) {
      if (pin.firstRevision <= revision && revision <= pin.view.revision) return pin;
    }
    return null;
  }

  /**
   * Evicts one pin, preferably one without listings, or else one whose revision is still readable
   * without it.
   */
  #evictOnePin(oldest: number): void {
    const all = [...this.#pins.values()];
    const pin =
      all.find(({ listingCount }) => listingCount === 0) ??
      all.find(({ firstRevision }) => firstRevision >= oldest) ??
      all[0];
    if (pin !== undefined) this.#pins.delete(pin.view.revision);
  }
}

const getMaps = ({ files, directories }: PastView) => [
  files.native,
  directories.shallowChildCounts,
  directories.deepChildCounts,
];

const lags = (view: PastView): boolean =>
  getMaps(view).some(({ laterWriteCount }) => laterWriteCount > 0);

const getRetainedBytes = (pin: Pin): number =>
  getMaps(pin.view).reduce((sum, { retainedBytes }) => sum + retainedBytes, 0) +
  pin.etcdFileBytes +
  estimateCopiedNodes(pin.view.files, pin.etcdWriteCount);
