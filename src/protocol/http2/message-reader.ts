import { copyBytes, limits, noBytes } from '../../base/index.ts';
import { messagePrefixBytes, readUint32 } from './frames.ts';
import { type EncodedStatus, encodeField, encodeStatus, grpcCodes, toStatus } from './responses.ts';

const compressed = encodeStatus(
  grpcCodes.unimplemented,
  'compressed requests are not supported; turn off compression in the client',
  { extra: [encodeField('grpc-accept-encoding', 'identity')] },
);

/** Buffers grow by this factor, so a client must send a part of the memory that it occupies. */
const growthFactor = 4;

/** Splits the data of one stream into gRPC messages. A message within one frame is not copied. */
export class MessageReader {
  /** The status for a message that cannot be accepted. No further message is returned then. */
  error: EncodedStatus | null = null;
  /** Unread data lies between `#unreadStart` and `#unreadEnd`, in the caller's bytes or in our own buffer. */
  #bytes: Uint8Array = noBytes;
  #unreadStart = 0;
  #unreadEnd = 0;
  #usesCallerBuffer = false;

  get isEmpty(): boolean {
    return this.#unreadStart === this.#unreadEnd;
  }

  get allocatedBytes(): number {
    return this.#usesCallerBuffer ? 0 : this.#bytes.length;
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

  /** Returns the next complete message, or `null`. */
  next(): Uint8Array | null {
    const from = this.#unreadStart + messagePrefixBytes;
    if (from > this.#unreadEnd) return null;
    const bytes = this.#bytes;
    const length = readUint32(bytes, this.#unreadStart + 1);
    this.error = checkPrefix(bytes[this.#unreadStart] ?? 0, length);
    if (this.error !== null || from + length > this.#unreadEnd) return null;
    this.#unreadStart = from + length;
    return new Uint8Array(bytes.buffer, bytes.byteOffset + from, length);
  }

  /** Copies unread data out of the caller's bytes, and frees a buffer that has been read. */
  detachFromCallerBuffer(): void {
    if (this.isEmpty) this.clear();
    else if (this.#usesCallerBuffer) this.#reallocate(0);
  }

  clear(): void {
    this.#bytes = noBytes;
    this.#unreadStart = 0;
    this.#unreadEnd = 0;
  }

  #reallocate(extraBytes: number): void {
    const unread = this.#unreadEnd - this.#unreadStart;
    const needed = unread + extraBytes;
    const whole =
      unread < messagePrefixBytes
        ? 0
        : messagePrefixBytes + readUint32(this.#bytes, this.#unreadStart + 1);
    const bytes = new Uint8Array(
      needed <= whole ? Math.min(whole, growthFactor * needed) : 2 * needed,
    );
    copyBytes(this.#bytes, this.#unreadStart, this.#unreadEnd, bytes, 0);
    this.#bytes = bytes;
    this.#unreadStart = 0;
    this.#unreadEnd = unread;
    this.#usesCallerBuffer = false;
  }
}

function checkPrefix(flag: number, length: number): EncodedStatus | null {
  if (flag === 1) return compressed;
  if (flag !== 0) return toStatus(grpcCodes.internal, `invalid gRPC compression flag ${flag}`);
  if (length <= limits.grpcMessageBytesMax) return null;
  // Clients recognise this text, which is that of etcd's gRPC library.
  return toStatus(
    grpcCodes.resourceExhausted,
    `grpc: received message larger than max (${length} vs. ${limits.grpcMessageBytesMax})`,
  );
}
