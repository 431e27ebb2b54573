import type { Disk } from '../../io/interfaces/index.ts';
import { syncSubdirectory } from './files.ts';
import { dataDirNames } from './format/layout.ts';
import type { Segment } from './segments.ts';
import type { SparseIndex } from './sparse-index.ts';

/** Old segments may use at most this fraction of the space that would be free without them. */
const freeSpaceShareMax = 1 / 10;

export type OldSegmentsDeps = {
  readonly disk: Disk;
  readonly sparseIndex: SparseIndex;
  readonly bytesMax: number;
};

/**
 * Segments that recovery no longer needs. They are retained for log readers while there is enough
 * space.
 */
export class OldSegments {
  readonly #deps: OldSegmentsDeps;
  /** Oldest first. */
  #segments: Segment[];
  #pendingRemoval: Promise<unknown> = Promise.resolve();

  constructor(deps: OldSegmentsDeps, held: readonly Segment[]) {
    this.#deps = deps;
    this.#segments = [...held];
  }

  get segments(): readonly Segment[] {
    return this.#segments;
  }

  add(segment: Segment): void {
    this.#segments.push(segment);
  }

  /**
   * Removes segments until the rest fit the size limit for `freeBytes` of free disk space (`null`
   * if unknown). Returns true if a segment was removed.
   */
  shrinkForFreeSpace(freeBytes: number | null): Promise<boolean> {
    const availableBytes = (freeBytes ?? Number.POSITIVE_INFINITY) + this.#totalBytes();
    return this.shrinkTo(Math.min(this.#deps.bytesMax, availableBytes * freeSpaceShareMax));
  }

  /**
   * Removes the oldest segments until the rest fit in `bytesMax`. Returns true if a segment was
   * removed.
   */
  shrinkTo(bytesMax: number): Promise<boolean> {
    return this.#removeWhile(() => this.#totalBytes() > bytesMax);
  }

  /** Removes the segments that no reader can use. Returns true if a segment was removed. */
  removeUnreachable(): Promise<boolean> {
    return this.#removeWhile((first) => !this.#deps.sparseIndex.startsAtOrBefore(first));
  }

  /**
   * Removes a corrupt segment and all earlier ones. Returns false if the segment is not in this
   * list.
   */
  async removeThrough(segment: Segment): Promise<boolean> {
    if (!this.#segments.includes(segment)) return false;
    await this.#removeWhile((first) => first.header.segmentNumber <= segment.header.segmentNumber);
    return true;
  }

  #totalBytes(): number {
    return this.#segments.reduce((sum, { fileBytes }) => sum + fileBytes, 0);
  }

  #removeWhile(shouldRemove: (first: Segment) => boolean): Promise<boolean> {
    const remove = async () => {
      const { disk, sparseIndex } = this.#deps;
      let removed = false;
      for (
        let [first] = this.#segments;
        first !== undefined && shouldRemove(first);
        [first] = this.#segments
      ) {
        this.#segments.shift();
        sparseIndex.dropThroughSegment(first);
        await disk.remove(first.path);
        // Sync after each removal. Otherwise a crash could bring back only an older segment and
        // leave a gap.
        await syncSubdirectory(disk, dataDirNames.log);
        removed = true;
      }
      return removed;
    };
    const removing = this.#pendingRemoval.then(remove, remove);
    this.#pendingRemoval = removing;
    return removing;
  }
}
