/**
 * Messages are sliced from shared buffers of this size. Allocating a buffer per message takes
 * twenty times as long.
 */
const bufferBytes = 64 * 1024;
/** Space for the fields that follow a large value, so that they do not cause another copy. */
const trailerBytes = 512;
/** The largest buffer that is retained for reuse. A page of a walk fits into it. */
const spareBytesMax = 512 * 1024;

/** Returns true if the message has a buffer of its own that is small enough to retain. */
export const isRecyclable = (message: Uint8Array): boolean =>
  message.length > bufferBytes && message.buffer.byteLength <= spareBytesMax;

/**
 * An output buffer for consecutive messages of unknown size. Messages share memory, so use it for
 * messages that are released soon or together, not for long-lived ones.
 */
export class OutputBuffer {
  /** Replaced when it is full, so re-read this field after each write. */
  bytes = new Uint8Array(0);
  /**
   * Caches `bytes.buffer`, because that getter would cost a tenth of the time of a small message.
   */
  #buffer = this.bytes.buffer;
  protected writeOffset = 0;
  protected messageStart = 0;
  /** The rest of the shared buffer, while an oversized message has a buffer of its own. */
  #parkedSharedBuffer: {
    readonly bytes: Uint8Array<ArrayBuffer>;
    readonly messageStart: number;
  } | null = null;
  #spareBuffer: ArrayBuffer | null = null;

  /** Starts a message, discarding any unfinished one. */
  beginMessage(): this {
    this.writeOffset = this.messageStart;
    return this;
  }

  /** The length of the current message. */
  get length(): number {
    return this.writeOffset - this.messageStart;
  }

  /** Returns the finished message. The caller owns the bytes. */
  endMessage(): Uint8Array {
    const message = new Uint8Array(
      this.#buffer,
      this.messageStart,
      this.writeOffset - this.messageStart,
    );
    // Align the next message to 8 bytes, and drop an oversized buffer so that the next message does
    // not retain it.
    this.messageStart = (this.writeOffset + 7) & ~7;
    if (this.bytes.length > bufferBytes || this.messageStart > this.bytes.length) {
      this.#switchBuffer(this.#parkedSharedBuffer?.bytes ?? new Uint8Array(0));
      this.messageStart = this.#parkedSharedBuffer?.messageStart ?? 0;
      this.#parkedSharedBuffer = null;
    }
    return message;
  }

  /**
   * Takes back a recyclable message that is no longer read. A later message may reuse its buffer,
   * which saves the page faults and the zeroing of a new one.
   */
  recycle(message: Uint8Array): void {
    this.#spareBuffer = message.buffer as ArrayBuffer;
  }

  writeBytes(bytes: Uint8Array): void {
    const at = this.reserveAndAdvance(bytes.length);
    this.bytes.set(bytes, at);
  }

  protected writeByte(byte: number): void {
    if (this.writeOffset === this.bytes.length) this.#grow(1);
    this.bytes[this.writeOffset++] = byte;
  }

  /** Reserves `length` bytes and returns their offset. */
  reserveAndAdvance(length: number): number {
    if (this.writeOffset + length > this.bytes.length) this.#grow(length);
    const { writeOffset } = this;
    this.writeOffset = writeOffset + length;
    return writeOffset;
  }

  /** Moves the current message to a new buffer with space for `length` more bytes. */
  #grow(length: number): void {
    const partial = this.bytes.subarray(this.messageStart, this.writeOffset);
    const size = Math.max(bufferBytes, 2 * partial.length + length + trailerBytes);
    if (size > bufferBytes && this.bytes.length === bufferBytes) {
      this.#parkedSharedBuffer = { bytes: this.bytes, messageStart: this.messageStart };
    }
    this.#switchBuffer(this.#allocate(size));
    this.bytes.set(partial);
    this.messageStart = 0;
    this.writeOffset = partial.length;
  }

  #allocate(size: number): Uint8Array<ArrayBuffer> {
    const spare = this.#spareBuffer;
    // An unsent message retains its whole buffer, although only its length counts against limits.
    const fits = spare !== null && size <= spare.byteLength && spare.byteLength <= 1.25 * size;
    if (!fits || size === bufferBytes) return new Uint8Array(size);
    this.#spareBuffer = null;
    return new Uint8Array(spare);
  }

  #switchBuffer(bytes: Uint8Array<ArrayBuffer>): void {
    this.bytes = bytes;
    this.#buffer = this.bytes.buffer;
  }
}
