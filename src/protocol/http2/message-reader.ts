import { copyBytes, limits, noBytes } from '../../base/index.ts';
import { messagePrefixBytes, readUint32 } from './frames.ts';
import { encodeField, encodeStatus, grpcCodes, type Status, toStatus } from './responses.ts';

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
  error: Status | null = null;
  /** Unread data lies between `#from` and `#to`, in the caller's bytes or in our own buffer. */
  #bytes: Uint8Array = noBytes;
  #from = 0;
  #to = 0;
  #isBorrowed = false;

  get isEmpty(): boolean {
    return this.#from === this.#to;
  }

  get allocatedBytes(): number {
    return this.#isBorrowed ? 0 : this.#bytes.length;
  }

  /** Adds data. Call `retain` before the next `push`. */
  push(bytes: Uint8Array, from: number, to: number): void {
    if (this.isEmpty) {
      this.#bytes = bytes;
      this.#from = from;
      this.#to = to;
      this.#isBorrowed = true;
      return;
    }
    if (this.#to + to - from > this.#bytes.length) this.#reallocate(to - from);
    copyBytes(bytes, from, to, this.#bytes, this.#to);
    this.#to += to - from;
  }

  /** Returns the next complete message, or `null`. */
  next(): Uint8Array | null {
    const from = this.#from + messagePrefixBytes;
    if (from > this.#to) return null;
    const bytes = this.#bytes;
    const length = readUint32(bytes, this.#from + 1);
    this.error = checkPrefix(bytes[this.#from] ?? 0, length);
    if (this.error !== null || from + length > this.#to) return null;
    this.#from = from + length;
    return new Uint8Array(bytes.buffer, bytes.byteOffset + from, length);
  }

  /** Copies unread data out of the caller's bytes, and frees a buffer that has been read. */
  retain(): void {
    if (this.isEmpty) this.clear();
    else if (this.#isBorrowed) this.#reallocate(0);
  }

  clear(): void {
    this.#bytes = noBytes;
    this.#from = 0;
    this.#to = 0;
  }

  #reallocate(extraBytes: number): void {
    const unread = this.#to - this.#from;
    const needed = unread + extraBytes;
    const whole =
      unread < messagePrefixBytes
        ? 0
        : messagePrefixBytes + readUint32(this.#bytes, this.#from + 1);
    const bytes = new Uint8Array(
      needed <= whole ? Math.min(whole, growthFactor * needed) : 2 * needed,
    );
    copyBytes(this.#bytes, this.#from, this.#to, bytes, 0);
    this.#bytes = bytes;
    this.#from = 0;
    this.#to = unread;
    this.#isBorrowed = false;
  }
}

function checkPrefix(flag: number, length: number): Status | null {
  if (flag === 1) return compressed;
  if (flag !== 0) return toStatus(grpcCodes.internal, `invalid gRPC compression flag ${flag}`);
  if (length <= limits.grpcMessageBytesMax) return null;
  // Clients recognise this text, which is that of etcd's gRPC library.
  return toStatus(
    grpcCodes.resourceExhausted,
    `grpc: received message larger than max (${length} vs. ${limits.grpcMessageBytesMax})`,
  );
}
