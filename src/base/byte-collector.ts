/** Collects the chunks of a message in one buffer, because many small chunks cost far more than their bytes. */
export class ByteCollector {
  readonly #bytesMax: number;
  #buffer: Uint8Array | null = null;
  #length = 0;

  /** @param bytesMax The caller must not append more than this. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get length(): number {
    return this.#length;
  }

  /** The first chunk is retained instead of copied. */
  append(chunk: Uint8Array): void {
    const start = this.#length;
    this.#length += chunk.length;
    if (this.#buffer === null) {
      this.#buffer = chunk;
      return;
    }
    if (this.#length > this.#buffer.length) {
      const larger = new Uint8Array(Math.min(2 * this.#length, this.#bytesMax));
      larger.set(this.#buffer);
      this.#buffer = larger;
    }
    this.#buffer.set(chunk, start);
  }

  /** Returns the message, and starts the next one. */
  take(): Uint8Array {
    const buffer = this.#buffer ?? new Uint8Array(0);
    const message = buffer.length === this.#length ? buffer : buffer.slice(0, this.#length);
    this.#buffer = null;
    this.#length = 0;
    return message;
  }
}
