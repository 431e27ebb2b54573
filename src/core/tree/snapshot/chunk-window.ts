import { noBytes } from '../../../base/index.ts';

/** Provides contiguous ranges of chunked input. A range that spans chunks is copied once. */
export class ChunkWindow {
  /** The current chunk, and the read offset in it. */
  bytes: Uint8Array = noBytes;
  readOffset = 0;
  /** Unread bytes in this chunk and all later ones. */
  unreadBytes = 0;
  #queuedChunks: Uint8Array[] = [];

  add(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#queuedChunks.push(bytes);
    this.unreadBytes += bytes.length;
  }

  /**
   * Returns true if the next `length` bytes have arrived. They are then contiguous in `bytes`,
   * starting at `readOffset`.
   */
  ensureContiguous(length: number): boolean {
    if (this.bytes.length - this.readOffset >= length) return true;
    if (this.unreadBytes < length) return false;
    this.#joinChunks(length);
    return true;
  }

  advance(length: number): void {
    this.readOffset += length;
    this.unreadBytes -= length;
  }

  /**
   * Makes `bytes` start with the next `length` bytes. Called when they have arrived but are not all
   * in the current chunk.
   */
  #joinChunks(length: number): void {
    const chunks = [this.bytes.subarray(this.readOffset), ...this.#queuedChunks];
    this.readOffset = 0;
    const first = chunks.findIndex((chunk) => chunk.length > 0);
    const whole = chunks[first] ?? noBytes;
    if (whole.length >= length) {
      this.bytes = whole;
      this.#queuedChunks = chunks.slice(first + 1);
      return;
    }
    const joined = new Uint8Array(length);
    let have = 0;
    let used = 0;
    for (const chunk of chunks) {
      const part = chunk.subarray(0, length - have);
      joined.set(part, have);
      have += part.length;
      if (part.length < chunk.length) {
        chunks[used] = chunk.subarray(part.length);
        break;
      }
      used++;
    }
    this.bytes = joined;
    this.#queuedChunks = chunks.slice(used);
  }
}
