/**
 * Messages are sliced from shared buffers of this size. Allocating a buffer per message takes
 * twenty times as long.
 */
const bufferBytes = 64 * 1024;
/** Space for the fields that follow a large value, so that they do not cause another copy. */
const trailerBytes = 512;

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
  protected at = 0;
  protected start = 0;
  /** The rest of the shared buffer, while an oversized message has a buffer of its own. */
  #spare: { readonly bytes: Uint8Array<ArrayBuffer>; readonly start: number } | null = null;

  /** Starts a message, discarding any unfinished one. */
  begin(): this {
    this.at = this.start;
    return this;
  }

  /** The length of the current message. */
  get length(): number {
    return this.at - this.start;
  }

  /** Returns the finished message. The caller owns the bytes. */
  end(): Uint8Array {
    const message = new Uint8Array(this.#buffer, this.start, this.at - this.start);
    // Align the next message to 8 bytes, and drop an oversized buffer so that the next message does
    // not retain it.
    this.start = (this.at + 7) & ~7;
    if (this.bytes.length > bufferBytes || this.start > this.bytes.length) {
      this.#use(this.#spare?.bytes ?? new Uint8Array(0));
      this.start = this.#spare?.start ?? 0;
      this.#spare = null;
    }
    return message;
  }

  raw(bytes: Uint8Array): void {
    const at = this.skip(bytes.length);
    this.bytes.set(bytes, at);
  }

  protected put(byte: number): void {
    if (this.at === this.bytes.length) this.#grow(1);
    this.bytes[this.at++] = byte;
  }

  /** Reserves `length` bytes and returns their offset. */
  skip(length: number): number {
    if (this.at + length > this.bytes.length) this.#grow(length);
    const { at } = this;
    this.at = at + length;
    return at;
  }

  /** Moves the current message to a new buffer with space for `length` more bytes. */
  #grow(length: number): void {
    const partial = this.bytes.subarray(this.start, this.at);
    const size = Math.max(bufferBytes, 2 * partial.length + length + trailerBytes);
    if (size > bufferBytes && this.bytes.length === bufferBytes) {
      this.#spare = { bytes: this.bytes, start: this.start };
    }
    this.#use(new Uint8Array(size));
    this.bytes.set(partial);
    this.start = 0;
    this.at = partial.length;
  }

  #use(bytes: Uint8Array<ArrayBuffer>): void {
    this.bytes = bytes;
    this.#buffer = this.bytes.buffer;
  }
}
