import { copyBytes } from '../../base/index.ts';
import { frameHeaderBytes, writeFrameHeader } from './frames.ts';

const bufferBytes = 32 * 1024;
/** From this size on, a separate chunk in the socket write costs less than a copy. */
const uncopiedBytesMin = 4096;

/**
 * Collects the chunks of one socket write. Small pieces are copied into a buffer that successive
 * writes share, and large ones are passed on as views.
 */
export class FrameWriter {
  /** The bytes written since the last `take`. */
  pendingBytes = 0;
  #chunks: Uint8Array[] = [];
  #buffer = new ArrayBuffer(0);
  #bytes = new Uint8Array(this.#buffer);
  #chunkStart = 0;
  #writeOffset = 0;

  writeHeader(length: number, type: number, flags: number, streamId: number): void {
    const at = this.#reserve(frameHeaderBytes);
    writeFrameHeader(this.#bytes, at, length, type, flags, streamId);
  }

  writeByte(value: number): void {
    const at = this.#reserve(1);
    this.#bytes[at] = value;
  }

  /** Writes a range of `bytes`, which must not change afterwards. */
  writeRange(bytes: Uint8Array, from: number, to: number): void {
    if (to - from < uncopiedBytesMin) {
      const at = this.#reserve(to - from);
      copyBytes(bytes, from, to, this.#bytes, at);
      return;
    }
    this.#endChunk();
    this.#chunks.push(bytes.subarray(from, to));
    this.pendingBytes += to - from;
  }

  take(): Uint8Array[] {
    this.#endChunk();
    const chunks = this.#chunks;
    this.#chunks = [];
    this.pendingBytes = 0;
    return chunks;
  }

  #reserve(length: number): number {
    if (this.#writeOffset + length > this.#bytes.length) {
      this.#endChunk();
      this.#buffer = new ArrayBuffer(bufferBytes);
      this.#bytes = new Uint8Array(this.#buffer);
      this.#chunkStart = 0;
      this.#writeOffset = 0;
    }
    this.pendingBytes += length;
    this.#writeOffset += length;
    return this.#writeOffset - length;
  }

  #endChunk(): void {
    if (this.#writeOffset === this.#chunkStart) return;
    this.#chunks.push(
      new Uint8Array(this.#buffer, this.#chunkStart, this.#writeOffset - this.#chunkStart),
    );
    this.#chunkStart = this.#writeOffset;
  }
}
