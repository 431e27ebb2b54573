// Records what the history has dropped of busy files, so that no reader takes the rest for complete.
import type { WriteSource } from '../../base/index.ts';
import type { Path } from '../paths/index.ts';
import { StoredEvent } from '../tree/index.ts';

export type SourcedEvent = {
  readonly event: StoredEvent;
  readonly source: WriteSource | undefined;
};

/** Writes to `path` are missing from revision `first` to `last`, and nowhere else. See also `toDirectoryGap`. */
export type BusyGap = { readonly path: Path; readonly first: number; readonly last: number };

type GrowingGap = { readonly path: Path; first: number; last: number; markedId: string | null };

/** Estimated memory per gap besides its path. */
const gapBytes = 128;

/** One gap for each file, in the order in which they last grew. */
export class BusyGaps {
  readonly #gapByPath = new Map<Path, GrowingGap>();
  #latest: GrowingGap | null = null;
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  /** The gaps go on growing. */
  list(): BusyGap[] {
    return [...this.#gapByPath.values()];
  }

  add({ first, last, path }: BusyGap): void {
    const gap = this.#touch(path);
    gap.first = Math.min(gap.first, first);
    gap.last = Math.max(gap.last, last);
  }

  /**
   * Adds a dropped event. If it belongs to a change with an id, returns the marker to retain instead: a
   * `nop` without values. A series of writes to one file by one change needs only one.
   *
   * @param directoryGap  is never given for a change with an id.
   */
  addEvent({ event, source }: SourcedEvent, directoryGap: Path | null): SourcedEvent | null {
    const { revision } = event;
    const path = directoryGap ?? event.path;
    this.add({ path, first: revision, last: revision });
    const gap = this.#touch(path);
    if (typeof source?.tag !== 'string' || source.tag === gap.markedId) return null;
    gap.markedId = source.tag;
    return {
      event: new StoredEvent('nop', path, revision, null, null, event),
      source: { tag: source.tag, firstRevision: source.firstRevision },
    };
  }

  /** Removes the gaps that have not grown for longest until `bytesMax` remain. Returns the last revision in them. */
  trimTo(bytesMax: number): number {
    let last = 0;
    for (const gap of this.#gapByPath.values()) {
      if (this.#bytes <= bytesMax) break;
      this.#gapByPath.delete(gap.path);
      this.#bytes -= gapBytes + gap.path.length;
      last = Math.max(last, gap.last);
    }
    this.#latest = null;
    return last;
  }

  #touch(path: Path): GrowingGap {
    if (this.#latest?.path === path) return this.#latest;
    const gap = this.#gapByPath.get(path) ?? { path, first: Infinity, last: 0, markedId: null };
    if (!this.#gapByPath.delete(path)) this.#bytes += gapBytes + path.length;
    this.#gapByPath.set(path, gap);
    this.#latest = gap;
    return gap;
  }
}
