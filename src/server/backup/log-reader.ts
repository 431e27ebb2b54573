// Reads an epoch's increments in order, and works around damaged and merged ones.
import { ClusterError, type Lineage, noTerm } from '../../base/index.ts';
import { decodeIncrement, type Increment } from '../../protocol/index.ts';
import { type BackupStore, iterateIncrements, readObject } from './catalogue.ts';
import { type EntryIdentity, identifyEntryAt, isSameEntry } from './entries.ts';
import { iterateIncrementsFrom, LogListing } from './log-listing.ts';
import { corruptObjectError, isCorrupt } from './seal.ts';

/** An increment with the time in its name. */
export type LoadedIncrement = Increment & { readonly wallMs: number };

/**
 * Number of increments to prefetch. This hides the store's latency, and digests arrive slightly
 * after their entries.
 */
const prefetchCountMin = 4;
/** A small cluster stores a tiny increment each second, so more of those are prefetched. */
const prefetchCountMax = 16;
const prefetchBytesMax = 1 << 20;

export class LogReader {
  /** The last index listed so far. The listing stays ahead of the reads. */
  lastStoredIndex = 0;
  /** The majority's digests in the increments that were read or prefetched, by index. */
  readonly expectedDigests = new Map<
    number,
    { readonly version: number; readonly digest: string }
  >();
  readonly #deps: BackupStore;
  readonly #lineage: Lineage;
  readonly #damageWarnings: string[];
  readonly #prefetched = new Map<string, Promise<Increment>>();
  #listing: LogListing;
  /** The index of the entry whose absence last caused the increments to be listed again. */
  #relistedForIndex = 0;

  constructor(deps: BackupStore, lineage: Lineage, index: number, damageWarnings: string[]) {
    this.#deps = deps;
    this.#lineage = lineage;
    this.#damageWarnings = damageWarnings;
    this.#listing = new LogListing(iterateIncrementsFrom(deps.store, lineage, index));
  }

  async listBeyond(index: number): Promise<void> {
    await this.#listing.extendBeyond(index);
    this.lastStoredIndex = Math.max(this.lastStoredIndex, this.#listing.lastIndex);
  }

  /** Returns true if the store has later entries, but not this one. */
  lacks(index: number): boolean {
    return index <= this.lastStoredIndex && this.#listing.findContaining(index).length === 0;
  }

  /**
   * Reads the increment that contains the entry after `last` and reaches furthest. Falls back to another
   * if that one is damaged. `last` has `noTerm` if its term is unknown. @throws ERR_BACKUP_CORRUPT.
   */
  async readAfter(last: EntryIdentity): Promise<LoadedIncrement> {
    const next = last.index + 1;
    this.#listing.skipTo(next);
    const errors: string[] = [];
    for (const { lastIndex, name, wallMs } of this.#listing.findContaining(next)) {
      try {
        const increment = await this.#readCached(name);
        this.#checkContinuity(name, increment, last);
        await this.listBeyond(lastIndex);
        this.#prefetch(increment);
        this.#damageWarnings.push(...errors);
        return { ...increment, wallMs };
      } catch (error) {
        if (!isCorrupt(error)) throw error;
        errors.push(error.message);
      }
    }
    const what = errors.join('; ') || `entry ${next} is missing from the backup`;
    if (this.#relistedForIndex === next) throw new ClusterError('ERR_BACKUP_CORRUPT', what);
    // List again, because the increment may have been merged into a larger one in the meantime.
    this.#relistedForIndex = next;
    const { store } = this.#deps;
    // The merged increment that replaces a damaged one may start anywhere before it.
    this.#listing = new LogListing(
      errors.length > 0
        ? iterateIncrements(store, this.#lineage)
        : iterateIncrementsFrom(store, this.#lineage, next),
    );
    await this.listBeyond(next);
    return this.readAfter(last);
  }

  #readCached(name: string): Promise<Increment> {
    const known = this.#prefetched.get(name);
    if (known !== undefined) return known;
    const read = this.#readFromStore(name);
    this.#prefetched.set(name, read);
    // The promise is awaited later, if at all.
    read.catch(() => {});
    return read;
  }

  async #readFromStore(name: string): Promise<Increment> {
    const increment = await readObject(this.#deps, name, decodeIncrement);
    if (increment === null) throw corruptObjectError(name, 'it is missing');
    for (const { index, version, digest } of increment.digests) {
      this.expectedDigests.set(index, { version, digest });
    }
    return increment;
  }

  /**
   * Prefetches the following increments. They may contain the digests for the entries that are
   * applied now.
   */
  #prefetch({ before, entries }: Increment): void {
    let at = before.index + entries.length;
    const target = new Set<string>();
    for (let bytes = 0; target.size < prefetchCountMax;) {
      const [next] = this.#listing.findContaining(at + 1);
      if (next === undefined) break;
      bytes += next.sizeBytes;
      if (target.size >= prefetchCountMin && bytes > prefetchBytesMax) break;
      target.add(next.name);
      at = next.lastIndex;
    }
    for (const name of this.#prefetched.keys())
      if (!target.has(name)) this.#prefetched.delete(name);
    for (const name of target) void this.#readCached(name);
  }

  /**
   * Checks that the increment continues the replayed log. @throws ERR_BACKUP_CORRUPT if it belongs
   * to another history.
   */
  #checkContinuity(name: string, increment: Increment, last: EntryIdentity): void {
    const next = last.index + 1;
    // The object contradicts its name. Without this check it would be read again forever.
    if (increment.before.index + increment.entries.length < next) {
      throw corruptObjectError(name, `it does not contain entry ${next}`);
    }
    const overlap = identifyEntryAt(increment, last.index);
    if (overlap !== null && (last.term === noTerm || isSameEntry(overlap, last))) return;
    const other = overlap ?? increment.before;
    throw corruptObjectError(
      name,
      `it follows index ${other.index} of term ${other.term}, but the preceding object ends with a different entry (index ${last.index} of term ${last.term}): data directories were reverted`,
    );
  }
}
