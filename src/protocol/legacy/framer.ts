import { assert, limits, noBytes } from '../../base/index.ts';

const lengthBytes = 4;
const bufferBytesMin = 1024;

/**
 * Splits a byte stream into frames, each with a 4-byte big-endian length prefix. An empty frame is
 * a valid message.
 *
 * It buffers at most one incomplete frame, using at most twice the bytes received and never more
 * than the frame's size. Returned frames are views of the chunk or of a dedicated buffer, and
 * belong to the caller.
 */
export class DoozerFramer {
  readonly #frameBytesMax: number;
  /**
   * The incomplete frame, including its length prefix. The first `#partialFrameBytes` bytes are
   * valid.
   */
  #partialFrame: Uint8Array = noBytes;
  #partialFrameBytes = 0;
  #error: string | null = null;

  constructor(frameBytesMax: number = limits.frameBytesMax) {
    this.#frameBytesMax = frameBytesMax;
  }

  /**
   * The reason why the stream is unreadable, or `null`. If it is set, the caller must close the
   * connection.
   */
  get error(): string | null {
    return this.#error;
  }

  /** The memory allocated for the incomplete frame, in bytes, or 0 if there is none. */
  get allocatedBytes(): number {
    return this.#partialFrame.length;
  }

  /**
   * Returns the frames that this chunk completes, without their length prefixes. Frames before an
   * error are still returned, so check `error` afterwards.
   */
  push(chunk: Uint8Array): readonly Uint8Array[] {
    const frames: Uint8Array[] = [];
    const nextFrame = this.pushLazily(chunk);
    for (let frame = nextFrame(); frame !== null; frame = nextFrame()) frames.push(frame);
    return frames;
  }

  /**
   * Like `push`, but returns a function that returns one frame per call. It must have returned `null`
   * before the next chunk is pushed.
   */
  pushLazily(chunk: Uint8Array): () => Uint8Array | null {
    const completed: Uint8Array[] = [];
    let at = this.#partialFrameBytes > 0 ? this.#continuePartialFrame(chunk, completed) : 0;
    return () => {
      const frame = completed.pop();
      if (frame !== undefined) return frame;
      if (this.#error !== null || at === chunk.length) return null;
      const start = at + lengthBytes;
      const end = start > chunk.length ? start : start + this.#readAndCheckLength(chunk, at);
      if (this.#error !== null) return null;
      const isComplete = end <= chunk.length;
      if (!isComplete) this.#append(chunk, at, chunk.length);
      at = Math.min(end, chunk.length);
      return isComplete ? chunk.subarray(start, end) : null;
    };
  }

  /**
   * Appends to the incomplete frame, and returns the offset in `chunk` where the next frame starts.
   */
  #continuePartialFrame(chunk: Uint8Array, frames: Uint8Array[]): number {
    let at = Math.min(chunk.length, Math.max(0, lengthBytes - this.#partialFrameBytes));
    this.#append(chunk, 0, at);
    if (this.#partialFrameBytes < lengthBytes) return at;
    const whole = lengthBytes + this.#readAndCheckLength(this.#partialFrame, 0);
    if (this.#error !== null) return chunk.length;
    const end = Math.min(chunk.length, at + whole - this.#partialFrameBytes);
    this.#append(chunk, at, end);
    at = end;
    if (this.#partialFrameBytes === whole) {
      frames.push(this.#partialFrame.subarray(lengthBytes, whole));
      this.#partialFrame = noBytes;
      this.#partialFrameBytes = 0;
    }
    return at;
  }

  #append(chunk: Uint8Array, from: number, to: number): void {
    const size = this.#partialFrameBytes + to - from;
    if (size > this.#partialFrame.length) {
      const allocation = new Uint8Array(this.#capacityFor(size, chunk, from));
      allocation.set(this.#partialFrame.subarray(0, this.#partialFrameBytes));
      this.#partialFrame = allocation;
    }
    this.#partialFrame.set(chunk.subarray(from, to), this.#partialFrameBytes);
    this.#partialFrameBytes = size;
    assert(
      size <= lengthBytes + this.#frameBytesMax,
      'an incomplete frame must not exceed the frame limit',
    );
  }

  /**
   * Doubles the capacity, up to the frame's size, so that a frame is not copied for every chunk.
   */
  #capacityFor(size: number, chunk: Uint8Array, from: number): number {
    const allocation = Math.max(bufferBytesMin, size * 2);
    if (
      size < lengthBytes ||
      (this.#partialFrameBytes > 0 && this.#partialFrameBytes < lengthBytes)
    )
      return allocation;
    const length =
      this.#partialFrameBytes === 0
        ? this.#readAndCheckLength(chunk, from)
        : this.#readAndCheckLength(this.#partialFrame, 0);
    return Math.max(size, Math.min(allocation, lengthBytes + length));
  }

  #readAndCheckLength(bytes: Uint8Array, at: number): number {
    const high = ((bytes[at] ?? 0) << 24) | ((bytes[at + 1] ?? 0) << 16);
    const length = high | ((bytes[at + 2] ?? 0) << 8) | (bytes[at + 3] ?? 0);
    if (length < 0) this.#error = `Invalid negative frame length ${length}`;
    else if (length > this.#frameBytesMax) {
      this.#error = `A frame of ${length} bytes exceeds the limit of ${this.#frameBytesMax}`;
    }
    return length;
  }
}
