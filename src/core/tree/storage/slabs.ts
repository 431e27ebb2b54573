import { copyBytes, noBytes, writeLatin1 } from '../../../base/index.ts';

/**
 * Slabs are small because one live value keeps its whole slab in memory. At 4 KiB, a slab still
 * holds forty 100-byte values, which amortises the overhead of a buffer (about 250 bytes) well
 * enough.
 */
const slabBytes = 4 * 1024;
/**
 * Values of at least this size get a separate buffer, because they could waste too much at the end
 * of a slab.
 */
const ownBytesMin = slabBytes / 8;

/**
 * Allocates many values from one buffer. Use it only for values that are freed together, such as
 * short-lived copies. The files of a tree have unrelated lifetimes, and would fragment the slabs.
 *
 * The slabs are at most one seventh larger than the values allocated from them.
 */
export class SlabAllocator {
  #slab = noBytes.buffer;
  #usedBytes = 0;

  /** Returns a read-only copy of `bytes` from `from` to `to`. */
  copy(bytes: Uint8Array, from: number, to: number): Uint8Array {
    const length = to - from;
    if (length === 0) return noBytes;
    const copy = this.#allocate(length);
    copyBytes(bytes, from, to, copy, 0);
    return copy;
  }

  /** Returns a read-only array with one byte for each character of `text`. */
  copyLatin1(text: string): Uint8Array {
    if (text === '') return noBytes;
    const copy = this.#allocate(text.length);
    writeLatin1(text, copy, 0);
    return copy;
  }

  #allocate(length: number): Uint8Array {
    if (length >= ownBytesMin) return new Uint8Array(length);
    if (this.#usedBytes + length > this.#slab.byteLength) {
      this.#slab = new ArrayBuffer(slabBytes);
      this.#usedBytes = 0;
    }
    const view = new Uint8Array(this.#slab, this.#usedBytes, length);
    this.#usedBytes += length;
    return view;
  }
}

const inlineBodies = new SlabAllocator();

/** Returns the bytes of a body that is stored as a string, for short-lived use. */
export const copyInlineBody = (body: string): Uint8Array => inlineBodies.copyLatin1(body);
