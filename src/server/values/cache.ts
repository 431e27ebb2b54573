import { assert, must, Ring } from '../../base/index.ts';
import type { StoredFile } from '../../core/tree/index.ts';
import type { ValueFile } from './files.ts';

/** The memory of a cached value besides its bytes, such as its file object once that is replaced. */
const valueOverheadBytes = 160;
const blockBytesMax = 1024 * 1024;
/** A value above this share of a block keeps its own buffer, because each read would copy it. */
const blockShareMax = 1 / 32;

type Block = {
  readonly bytes: Uint8Array;
  usedBytes: number;
  /** The position in the cache of the last file that uses this block. */
  lastPosition: number;
};

/**
 * Keeps the bodies of the files that were last written to the disk or read from it, first in, first
 * out. It copies them into blocks that it reuses. Their own buffers would outlive the young
 * generation, and V8 starts a full collection for every 64 MiB of those.
 */
export class ValueCache {
  bytes = 0;
  readonly #bytesMax: number;
  readonly #blockBytes: number;
  readonly #files = new Ring<StoredFile>(0);
  readonly #blocks: Block[] = [];
  #spareBlock: Uint8Array | null = null;
  #pauseCount = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#blockBytes = Math.min(blockBytesMax, bytesMax);
  }

  /** `file` must be loaded, and readable from the disk. */
  add(file: StoredFile): void {
    if (file.length <= blockShareMax * this.#blockBytes) {
      const block = this.#getBlockFor(file.length);
      file.moveBodyTo(block.bytes, block.usedBytes);
      block.usedBytes += file.length;
      block.lastPosition = this.#files.endIndex;
    }
    this.#files.push(file);
    this.bytes += file.length + valueOverheadBytes;
    this.#evict();
  }

  /** Runs `use`, during which every cached file stays loaded. */
  withoutEviction(use: () => void): void {
    this.#pauseCount++;
    try {
      use();
    } finally {
      this.#pauseCount--;
      this.#evict();
    }
  }

  #getBlockFor(length: number): Block {
    const last = this.#blocks.at(-1);
    if (last !== undefined && last.usedBytes + length <= this.#blockBytes) return last;
    const bytes = this.#spareBlock ?? new Uint8Array(this.#blockBytes);
    const block = { bytes, usedBytes: 0, lastPosition: 0 };
    this.#spareBlock = null;
    this.#blocks.push(block);
    return block;
  }

  #evict(): void {
    while (this.bytes > this.#bytesMax && this.#pauseCount === 0) {
      if (this.#blocks[0]?.lastPosition === this.#files.firstIndex)
        this.#spareBlock = this.#blocks.shift()?.bytes ?? null;
      const file = must(this.#files.shift(), 'the cache must hold the bytes that it counts');
      this.bytes -= file.length + valueOverheadBytes;
      const source = file.source as ValueFile | null;
      assert(source?.hasWritten(file.offset) === true, 'V1: an evicted value must be on disk');
      file.evictBody();
    }
  }
}
