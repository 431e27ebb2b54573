import { copyBytes, limits, noBytes } from '../../base/index.ts';
import type { BodyFormat } from './types.ts';

const space = 0x20;

/**
 * Splits the body of a plain HTTP request into messages, with the interface of `MessageReader`. A
 * message of unknown length is buffered while it is small, and then admitted at the maximum size.
 */
export class BodyReader {
  /** The handler rejects invalid messages, because only it knows the format of an error. */
  readonly error = null;
  readonly #format: BodyFormat;
  #bytes: Uint8Array = noBytes;
  #unreadStart = 0;
  #unreadEnd = 0;
  #scannedBytes = 0;
  /** The length of the next message, or -1 while it is unknown. */
  #length: number;
  #admittedBytes: number | null = null;
  /** True until a body that is a single message has been taken, even an empty one. */
  #owesMessage: boolean;
  #isComplete = false;

  constructor(format: BodyFormat, contentLength: number) {
    this.#format = format;
    this.#owesMessage = format.scanner === null;
    this.#length = this.#owesMessage ? contentLength : -1;
  }

  get isEmpty(): boolean {
    return this.#unreadBytes === 0;
  }

  get hasStartedMessage(): boolean {
    return this.#admittedBytes !== null;
  }

  get missingBytes(): number {
    if (!this.hasStartedMessage) return 0;
    const length = this.#length < 0 ? this.#format.messageBytesMax + 1 : this.#length;
    return Math.max(0, length - this.#unreadBytes);
  }

  get arrivedBytes(): number {
    return Math.min(this.#unreadBytes, this.#admittedBytes ?? 0);
  }

  get waitingBytes(): number {
    return Math.max(0, this.#bytes.length - (this.#admittedBytes ?? 0));
  }

  push(bytes: Uint8Array, from: number, to: number, isLast: boolean): void {
    if (this.#unreadEnd + to - from > this.#bytes.length) {
      const doubled = Math.min(
        2 * this.#unreadBytes,
        this.#admittedBytes ?? Number.POSITIVE_INFINITY,
      );
      this.#reallocate(Math.max(doubled, this.#unreadBytes + to - from));
    }
    copyBytes(bytes, from, to, this.#bytes, this.#unreadEnd);
    this.#unreadEnd += to - from;
    this.#isComplete = isLast;
    this.#findLength();
  }

  peekLength(): number {
    const isOpenEnded = this.#length < 0 && this.#unreadBytes > limits.httpSmallBodyBytes;
    return isOpenEnded ? this.#format.messageBytesMax : this.#length;
  }

  startMessage(length: number): void {
    this.#admittedBytes = length;
  }

  takeMessage(): Uint8Array {
    const message = this.#bytes.subarray(this.#unreadStart, this.#unreadStart + this.#length);
    this.#unreadStart += message.length;
    this.#endMessage();
    this.#findLength();
    return message;
  }

  /** `push` has already copied the data, so this only frees a buffer that has been read. */
  detachFromCallerBuffer(): void {
    if (2 * this.#unreadStart > this.#unreadEnd) this.#reallocate(this.#unreadBytes);
  }

  clear(): void {
    this.#unreadStart = this.#unreadEnd;
    this.#reallocate(0);
    this.#endMessage();
  }

  get #unreadBytes(): number {
    return this.#unreadEnd - this.#unreadStart;
  }

  #endMessage(): void {
    this.#length = -1;
    this.#scannedBytes = 0;
    this.#admittedBytes = null;
    this.#owesMessage = false;
  }

  #findLength(): void {
    const { messageBytesMax, scanner } = this.#format;
    if (this.#length < 0 && scanner !== null) this.#scan(scanner);
    if (this.#length >= 0) return;
    const isLastMessage = this.#isComplete && (this.#owesMessage || !this.isEmpty);
    if (isLastMessage || this.#unreadBytes > messageBytesMax) this.#length = this.#unreadBytes;
  }

  #scan(scanner: NonNullable<BodyFormat['scanner']>): void {
    while (this.#length < 0 && this.#scannedBytes < this.#unreadBytes) {
      const byte = this.#bytes[this.#unreadStart + this.#scannedBytes] ?? 0;
      // A trailing newline must not look like the start of a message that never completes.
      if (this.#scannedBytes === 0 && byte <= space) this.#unreadStart++;
      else if (scanner.consumeByte(byte)) this.#length = this.#scannedBytes + 1;
      else this.#scannedBytes++;
    }
  }

  #reallocate(size: number): void {
    const bytes = size === 0 ? noBytes : new Uint8Array(size);
    copyBytes(this.#bytes, this.#unreadStart, this.#unreadEnd, bytes, 0);
    this.#bytes = bytes;
    this.#unreadEnd -= this.#unreadStart;
    this.#unreadStart = 0;
  }
}
