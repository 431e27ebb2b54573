import { concatBytes } from '../../base/index.ts';
import type { ValueReference } from '../../core/tree/index.ts';
import { combineChecksums } from './combine-checksums.ts';
import { computeChecksum } from './files.ts';
import { readValues } from './portable.ts';
import type { Values } from './values.ts';

/** The live values of an extent, in the order of their references. See block-form.ts. */
export class ValueBlock {
  readonly fileNumber: number;
  readonly extentIndex: number;
  sizeBytes = 0;
  /** The range of the file that contains the values. */
  startOffset = Infinity;
  endOffset = 0;
  /** The offset, length and checksum of each value. */
  #fields = new Int32Array(3 * 16);
  #fieldCount = 0;

  constructor(fileNumber: number, extentIndex: number) {
    this.fileNumber = fileNumber;
    this.extentIndex = extentIndex;
  }

  add({ offset, length, checksum }: ValueReference): void {
    if (this.#fieldCount === this.#fields.length) {
      const grown = new Int32Array(2 * this.#fieldCount);
      grown.set(this.#fields);
      this.#fields = grown;
    }
    this.#fields[this.#fieldCount++] = offset;
    this.#fields[this.#fieldCount++] = length;
    this.#fields[this.#fieldCount++] = checksum;
    this.sizeBytes += length;
    this.startOffset = Math.min(this.startOffset, offset);
    this.endOffset = Math.max(this.endOffset, offset + length);
  }

  /**
   * Fills `block` with the verified values, and returns its checksum.
   *
   * @param extent  the bytes from `startOffset` to `endOffset`, or `null` if they are unreadable.
   */
  async fill(block: Uint8Array, extent: Uint8Array | null, values: Values): Promise<number> {
    if (extent !== null) {
      const expected = this.#copy(extent, block);
      if (computeChecksum(block) === expected) return expected;
    }
    // This reports the failure, unless it was a bad sector with only dead values.
    block.set(concatBytes(await readValues(values, this.#listReferences())));
    return computeChecksum(block);
  }

  /** Returns the checksum that `block` has if all values are intact. */
  #copy(extent: Uint8Array, block: Uint8Array): number {
    let checksum = 0;
    for (let at = 0, to = 0; at < this.#fieldCount; at += 3) {
      const from = (this.#fields[at] as number) - this.startOffset;
      const length = this.#fields[at + 1] as number;
      block.set(extent.subarray(from, from + length), to);
      checksum = combineChecksums(checksum, this.#fields[at + 2] as number, length);
      to += length;
    }
    return checksum;
  }

  #listReferences(): ValueReference[] {
    const references: ValueReference[] = [];
    for (let at = 0; at < this.#fieldCount; at += 3) {
      references.push({
        fileNumber: this.fileNumber,
        offset: this.#fields[at] as number,
        length: this.#fields[at + 1] as number,
        checksum: this.#fields[at + 2] as number,
      });
    }
    return references;
  }
}
