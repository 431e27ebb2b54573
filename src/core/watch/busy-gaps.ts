// Records what the history has dropped of busy files, so that no reader takes the rest for complete.
import type { WriteSource } from '../../base/index.ts';
import type { Path } from '../paths/index.ts';
import { StoredEvent } from '../tree/index.ts';

export type SourcedEvent = {
  readonly event: StoredEvent;
  readonly source: WriteSource | undefined;
};

/** Writes to `path` are missing from revision `first` to `last`, and nowhere else. */
export type BusyGap = { readonly path: Path; readonly first: number; readonly last: number };

type GrowingGap = { readonly path: Path; first: number; last: number; markedId: string | null };

/** One gap for each file, in the order in which they last grew. */
export class BusyGaps {
  readonly #gapByPath = new Map<Path, GrowingGap>();
  #latest: GrowingGap | null = null;

  get size(): number {
    return this.#gapByPath.size;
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
   */
  addEvent({ event, source }: SourcedEvent): SourcedEvent | null {
    const { path, revision } = event;
    this.add({ path, first: revision, last: revision });
    const gap = this.#touch(path);
    if (typeof source?.tag !== 'string' || source.tag === gap.markedId) return null;
    gap.markedId = source.tag;
    return {
      event: new StoredEvent('nop', path, revision, null, null, event),
      source: { tag: source.tag, firstRevision: source.firstRevision },
    };
  }

  /** Removes the gap that has not grown for longest, and returns its last revision. */
  shift(): number {
    const [gap] = this.#gapByPath.values();
    if (gap === this.#latest) this.#latest = null;
    if (gap !== undefined) this.#gapByPath.delete(gap.path);
    return gap?.last ?? 0;
  }

  #touch(path: Path): GrowingGap {
    if (this.#latest?.path === path) return this.#latest;
    const gap = this.#gapByPath.get(path) ?? { path, first: Infinity, last: 0, markedId: null };
    this.#gapByPath.delete(path);
    this.#gapByPath.set(path, gap);
    this.#latest = gap;
    return gap;
  }
}
