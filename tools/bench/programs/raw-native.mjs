// A minimal client of the native protocol (docs/reference/protocol.md). It builds WebSocket frames
// directly and encodes messages with the build under test. For load generators that would become
// the bottleneck if they allocated an object per event.
import { connect } from 'node:net';
import { loadModule } from '../load-module.mjs';

const { decodeReplies, decodeServerHello, encodeClientHello, encodeRequests, nativeProtocol } =
  await loadModule('protocol/native');

const version = nativeProtocol.newest;
const eventsKind = 8;
const binary = 2;
const closing = 8;

export { decodeReplies };

/**
 * Resolves with { send(requests), close() } once the node has sent its welcome. `onMessage`
 * receives each later message, and `onEnd` the reason when the connection closes.
 */
export function openRaw(address, onMessage, onEnd) {
  const at = address.lastIndexOf(':');
  const socket = connect({ host: address.slice(0, at), port: Number(address.slice(at + 1)) });
  socket.setNoDelay(true);
  let isUpgraded = false;
  let isWelcome = false;
  let rest = Buffer.alloc(0);
  const send = (requests) => socket.write(encodeFrame(encodeRequests(requests, version)));
  return new Promise((resolve, reject) => {
    const failed = (reason) => {
      reject(new Error(reason));
      if (isWelcome) onEnd(reason);
    };
    socket.on('error', (error) => failed(error.message));
    socket.on('close', () => failed('the node closed the connection'));
    socket.on('connect', () => {
      const lines = ['GET /client HTTP/1.1', `Host: ${address}`, 'Upgrade: websocket'];
      const key = 'Sec-WebSocket-Key: ZG9vemVyLWJlbmNobWFyaw==';
      lines.push('Connection: Upgrade', 'Sec-WebSocket-Version: 13', key);
      socket.write(`${lines.join('\r\n')}\r\n\r\n`);
    });
    const message = (opcode, bytes) => {
      if (opcode === closing) return failed(`the node sent a close frame: ${bytes.subarray(2)}`);
      if (opcode !== binary) return;
      if (isWelcome) return onMessage(bytes);
      const hello = decodeServerHello(bytes);
      if (hello.kind !== 'welcome')
        return failed(`handshake rejected: ${hello.code} ${hello.detail}`);
      isWelcome = true;
      resolve({ send, close: () => socket.destroy() });
    };
    socket.on('data', (chunk) => {
      rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
      if (!isUpgraded) {
        const end = rest.indexOf('\r\n\r\n');
        if (end < 0) return;
        const status = rest.subarray(0, rest.indexOf('\r\n')).toString();
        if (!status.startsWith('HTTP/1.1 101')) return failed(status);
        isUpgraded = true;
        rest = rest.subarray(end + 4);
        const hello = { version, clusterName: null, secret: '', client: 'bench' };
        socket.write(encodeFrame(encodeClientHello(hello)));
      }
      rest = readFrames(rest, message);
    });
  });
}

/** Wraps a message in one frame. The mask is all zeros, which is valid and needs no XOR. */
function encodeFrame(bytes) {
  const { length } = bytes;
  const lengthBytes = length > 65_535 ? 8 : length > 125 ? 2 : 0;
  const frame = Buffer.alloc(6 + lengthBytes + length);
  frame[0] = 128 | binary;
  frame[1] = 128 | (lengthBytes === 8 ? 127 : lengthBytes === 2 ? 126 : length);
  if (lengthBytes === 2) frame.writeUInt16BE(length, 2);
  if (lengthBytes === 8) frame.writeUInt32BE(length, 6);
  frame.set(bytes, frame.length - length);
  return frame;
}

/**
 * Passes each complete frame to `message` and returns the remaining bytes. Nodes never fragment
 * messages.
 */
function readFrames(bytes, message) {
  let at = 0;
  for (;;) {
    if (bytes.length - at < 2) break;
    const short = bytes[at + 1] & 127;
    const head = short === 126 ? 4 : short === 127 ? 10 : 2;
    if (bytes.length - at < head) break;
    let length = short;
    if (short === 126) length = bytes.readUInt16BE(at + 2);
    if (short === 127) length = Number(bytes.readBigUInt64BE(at + 2));
    if (bytes.length - at - head < length) break;
    message(bytes[at] & 15, bytes.subarray(at + head, at + head + length));
    at += head + length;
  }
  return bytes.subarray(at);
}

/**
 * Counts the events in a message without decoding them. Each reply is [8, tag, progress, [event,
 * ...]].
 *
 * @throws Error on any other reply, which means that the watch has ended.
 */
export function countEvents(bytes) {
  const reader = { bytes, at: 0 };
  let events = 0;
  for (let replies = listLength(reader); replies > 0; replies--) {
    const fields = listLength(reader);
    if (fields !== 4 || bytes[reader.at] !== eventsKind) {
      throw new Error(`expected events, got ${JSON.stringify(decodeReplies(bytes)[0])}`);
    }
    for (let i = 0; i < 3; i++) skip(reader);
    const count = listLength(reader);
    for (let i = 0; i < count; i++) skip(reader);
    events += count;
  }
  return events;
}

function listLength(reader) {
  const type = reader.bytes[reader.at++];
  if (type >= 0x90 && type < 0xa0) return type & 15;
  if (type === 0xdc) return number(reader, 2);
  if (type === 0xdd) return number(reader, 4);
  throw new Error(`expected an array at byte ${reader.at - 1}, got type ${type}`);
}

function number(reader, length) {
  let n = 0;
  for (let i = 0; i < length; i++) n = n * 256 + reader.bytes[reader.at++];
  return n;
}

/** Skips one MessagePack value. Supports only the types that the protocol uses. */
function skip(reader) {
  const type = reader.bytes[reader.at++];
  if (type < 0x80 || type >= 0xe0 || (type >= 0xc0 && type <= 0xc3)) return;
  if (type >= 0xa0 && type < 0xc0) reader.at += type & 31;
  else if (type === 0xc4 || type === 0xd9) skipBytes(reader, number(reader, 1));
  else if (type === 0xc5 || type === 0xda) skipBytes(reader, number(reader, 2));
  else if (type === 0xc6 || type === 0xdb) skipBytes(reader, number(reader, 4));
  else if (type === 0xca || (type >= 0xcc && type <= 0xd3)) reader.at += numberBytes(type);
  else {
    reader.at--;
    for (let left = listLength(reader); left > 0; left--) skip(reader);
  }
}

function skipBytes(reader, length) {
  reader.at += length;
}

function numberBytes(type) {
  if (type === 0xca) return 4;
  return 1 << ((type - 0xcc) & 3);
}
