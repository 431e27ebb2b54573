import { copyBytes, noBytes } from '../../base/index.ts';
import { defaultWindowBytes, messagePrefixBytes, readUint32 } from './frames.ts';
import { type EncodedStatus, encodeField, encodeStatus, grpcCodes, toStatus } from './responses.ts';

const compressed = encodeStatus(
  grpcCodes.unimplemented,
  'compressed requests are not supported; turn off compression in the client',
  { extra: [encodeField('grpc-accept-encoding', 'identity')] },
);

/** Splits the data of one stream into gRPC messages. A message within one frame is not copied. */
export class MessageReader {
  /** The status for a message that cannot be accepted. No further message is returned then. */
  error: EncodedStatus | null = null;
  /** Unread data lies between `#unreadStart` and `#unreadEnd`, in the caller's bytes or in our own buffer. */
  #bytes: Uint8Array = noBytes;
  #unreadStart = 0;
  #unreadEnd = 0;
  #usesCallerBuffer = false;
  /** The size of the started message with its prefix, or 0 between messages. */
  #startedMessageBytes = 0;

  get isEmpty(): boolean {
    return this.#unreadStart === this.#unreadEnd;
  }

  get hasStartedMessage(): boolean {
    return this.#startedMessageBytes > 0;
  }

  /** The bytes of the started message that have not arrived. */
  get missingBytes(): number {
    return Math.max(0, this.#startedMessageBytes - (this.#unreadEnd - this.#unreadStart));
  }

  get arrivedBytes(): number {
    return this.#startedMessageBytes - this.missingBytes;
  }

  /** The size of our own buffer, apart from the started message. */
  get waitingBytes(): number {
    return this.#usesCallerBuffer ? 0 : Math.max(0, this.#bytes.length - this.#startedMessageBytes);
  }

  /** Adds data. Call `detachFromCallerBuffer` before the next `push`. */
  push(bytes: Uint8Array, from: number, to: number): void {
    if (this.isEmpty) {
      this.#bytes = bytes;
      this.#unreadStart = from;
      this.#unreadEnd = to;
      this.#usesCallerBuffer = true;
      return;
    }
    if (this.#unreadEnd + to - from > this.#bytes.length) this.#reallocate(to - from);
    copyBytes(bytes, from, to, this.#bytes, this.#unreadEnd);
    this.#unreadEnd += to - from;
  }

  /** Returns the length of the next message, or -1 if its prefix is incomplete or invalid. */
  peekLength(bytesMax: number): number {
    if (this.#unreadStart + messagePrefixBytes > this.#unreadEnd) return -1;
    const length = readUint32(this.#bytes, this.#unreadStart + 1);
    this.error = checkPrefix(this.#bytes[this.#unreadStart] ?? 0, length, bytesMax);
    return this.error === null ? length : -1;
  }

  /** Allows a buffer for the whole of the next message. */
  startMessage(length: number): void {
    this.#startedMessageBytes = messagePrefixBytes + length;
  }

  /** Returns the started message, which must be complete. */
  takeMessage(): Uint8Array {
    const { buffer, byteOffset } = this.#bytes;
    const from = this.#unreadStart + messagePrefixBytes;
    this.#unreadStart += this.#startedMessageBytes;
    this.#startedMessageBytes = 0;
    return new Uint8Array(buffer, byteOffset + from, this.#unreadStart - from);
  }

  /** Copies unread data out of the caller's bytes, and frees a buffer that has been read. */
  detachFromCallerBuffer(): void {
    if (this.isEmpty) this.clear();
    else if (this.#usesCallerBuffer || 2 * this.#unreadStart > this.#bytes.length)
      this.#reallocate(0);
  }

  clear(): void {
    this.#bytes = noBytes;
    this.#unreadStart = 0;
    this.#unreadEnd = 0;
    this.#startedMessageBytes = 0;
  }

  #reallocate(extraBytes: number): void {
    const unread = this.#unreadEnd - this.#unreadStart;
    const grown = Math.min(2 * unread, defaultWindowBytes);
    const planned = this.#startedMessageBytes || (extraBytes === 0 ? 0 : grown);
    const bytes = new Uint8Array(Math.max(planned, unread + extraBytes));
    copyBytes(this.#bytes, this.#unreadStart, this.#unreadEnd, bytes, 0);
    this.#bytes = bytes;
    this.#unreadStart = 0;
    this.#unreadEnd = unread;
    this.#usesCallerBuffer = false;
  }
}

function checkPrefix(flag: number, length: number, bytesMax: number): EncodedStatus | null {
  if (flag === 1) return compressed;
  if (flag !== 0) return toStatus(grpcCodes.internal, `invalid gRPC compression flag ${flag}`);
  if (length <= bytesMax) return null;
  // Clients recognise this text, which is that of etcd's gRPC library.
  return toStatus(
    grpcCodes.resourceExhausted,
    `grpc: received message larger than max (${length} vs. ${bytesMax})`,
  );
}
