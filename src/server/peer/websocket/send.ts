import type { Duplex } from 'node:stream';
import type { WebSocket } from 'ws';

/** A larger message is not worth copying, and would not come from Node's pool of buffers. */
const copiedBytesMax = 2048;
/** The values of RFC 6455, 5.2. */
const finalBinaryFrame = 0x82;
const maskedFlag = 0x80;
const shortLengthMax = 125;
const twoByteLength = 126;
const maskBytes = 4;

/**
 * Sends a binary message as one frame. `ws` writes the header and the payload as two buffers, which
 * takes Node's slower path for vectors. Without compression it queues nothing itself, so a write to
 * `stream` stays in order with its own.
 *
 * @param isMasked true on the dialling end. The mask is zero.
 */
export function sendBinary(
  socket: WebSocket,
  stream: Duplex | null,
  isMasked: boolean,
  bytes: Uint8Array,
): void {
  const { length } = bytes;
  if (length > copiedBytesMax || stream === null || socket.readyState !== socket.OPEN)
    return socket.send(bytes);
  const isShort = length <= shortLengthMax;
  const maskAt = isShort ? 2 : 4;
  const payloadAt = isMasked ? maskAt + maskBytes : maskAt;
  const frame = Buffer.allocUnsafe(payloadAt + length);
  frame[0] = finalBinaryFrame;
  frame[1] = (isMasked ? maskedFlag : 0) | (isShort ? length : twoByteLength);
  if (!isShort) frame.writeUInt16BE(length, 2);
  if (isMasked) frame.writeUInt32BE(0, maskAt);
  frame.set(bytes, payloadAt);
  stream.write(frame);
}
