import type { Disk } from '../../io/interfaces/index.ts';
import { names } from './layout.ts';
import type { Segment } from './segments.ts';
import type { Stretches } from './stretches.ts';

/** Old segments may use at most this fraction of the space that would be free without them. */
const shareOfRoom = 1 / 10;

export type OldSegmentsParts = {
  readonly disk: Disk;
  readonly stretches: Stretches;
  readonly bytesMax: number;
};

/**
 * Segments that recovery no longer needs. They are retained for log readers while there is enough
 * space.
 */
export class OldSegments {
  readonly #parts: OldSegmentsParts;
  /** Oldest first. */
  #held: Segment[];
  #removing: Promise<unknown> = Promise.resolve();

  constructor(parts: OldSegmentsParts, held: readonly Segment[]) {
    this.#parts = parts;
    this.#held = [...held];
  }

  get held(): readonly Segment[] {
    return this.#held;
  }

  add(segment: Segment): void {
    this.#held.push(segment);
  }

  /**
   * Shrinks to the limit for `freeBytes` of free space (`null` if unknown). Returns true if a
   * segment was removed.
   */
  fit(freeBytes: number | null): Promise<boolean> {
    const room = (freeBytes ?? Number.POSITIVE_INFINITY) + this.#bytes();
    return this.shrink(Math.min(this.#parts.bytesMax, room * shareOfRoom));
  }

  /**
   * Removes the oldest segments until the rest fit in `bytesMax`. Returns true if a segment was
   * removed.
   */
  shrink(bytesMax: number): Promise<boolean> {
    return this.#removeWhile(() => this.#bytes() > bytesMax);
  }

  /** Removes the segments that no reader can use. Returns true if a segment was removed. */
  removeUseless(): Promise<boolean> {
    return this.#removeWhile((first) => !this.#parts.stretches.reaches(first));
  }

  /** Removes a corrupt segment and all earlier ones. Returns false if it is not an old segment. */
  async removeThrough(segment: Segment): Promise<boolean> {
    if (!this.#held.includes(segment)) return false;
    await this.#removeWhile((first) => first.header.number <= segment.header.number);
    return true;
  }

  #bytes(): number {
    return this.#held.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  #removeWhile(goes: (first: Segment) => boolean): Promise<boolean> {
    const remove = async () => {
      const { disk, stretches } = this.#parts;
      let removed = false;
      for (let [first] = this.#held; first !== undefined && goes(first); [first] = this.#held) {
        this.#held.shift();
        stretches.drop(first);
        await disk.remove(first.path);
        // Sync after each removal. Otherwise a crash could bring back only an older segment and
        // leave a gap.
        await disk.syncFolder(names.log);
        removed = true;
      }
      return removed;
    };
    const removing = this.#removing.then(remove, remove);
    this.#removing = removing;
    return removing;
  }
}
