// A raw HTTP/2 client for a `GrpcConnection`, which can also send what no real client would.
import { HpackDecoder } from '../../../src/protocol/http2/hpack.ts';
import { GrpcConnection } from '../../../src/protocol/http2/index.ts';
import { rejectUnknownOptions } from '../../support/options.ts';

export const [DATA, HEADERS, PRIORITY, RST, SETTINGS, PUSH, PING, GOAWAY, WINDOW, CONTINUATION] =
  Array(10).keys();
export const [END, ACK, END_HEADERS, PADDED, HAS_PRIORITY] = [1, 1, 4, 8, 32];
const errorNames = {
  0: 'NO_ERROR',
  1: 'PROTOCOL_ERROR',
  2: 'INTERNAL_ERROR',
  3: 'FLOW_CONTROL_ERROR',
  5: 'STREAM_CLOSED',
  6: 'FRAME_SIZE_ERROR',
  7: 'REFUSED_STREAM',
  9: 'COMPRESSION_ERROR',
  11: 'ENHANCE_YOUR_CALM',
};
export const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');

/** Joins bytes, arrays of bytes, latin1 strings and buffers. */
export const join = (...parts) =>
  Buffer.concat(
    parts.map((part) => Buffer.from(typeof part === 'number' ? [part] : part, 'latin1')),
  );
export const u32 = (value) => [24, 16, 8, 0].map((shift) => (value >>> shift) & 0xff);

export function frame(type, flags, id, ...parts) {
  const payload = join(...parts);
  return join(u32(payload.length).slice(1), type, flags, u32(id), payload);
}

export function integer(value, mask, flags = 0) {
  if (value < mask) return [flags | value];
  const bytes = [flags | mask];
  let rest = value - mask;
  for (; rest > 127; rest >>= 7) bytes.push(128 | (rest & 127));
  return [...bytes, rest];
}

export const literal = (name, value, kind = 0) =>
  join(kind, integer(name.length, 127), name, integer(value.length, 127), value);
export const block = (fields) => join(...fields.map(([name, value]) => literal(name, value)));
export const grpcFields = (changes = {}) =>
  Object.entries({
    ':method': 'POST',
    ':scheme': 'http',
    ':path': '/test.Service/Call',
    ':authority': 'localhost',
    'content-type': 'application/grpc',
    te: 'trailers',
    ...changes,
  }).filter(([, value]) => value !== null);
export const headers = (id, fields = grpcFields(), flags = 0) =>
  frame(HEADERS, END_HEADERS | flags, id, block(fields));
export const message = (body) => join(0, u32(body.length), body);
export const setting = (id, value) => frame(SETTINGS, 0, 0, 0, id, u32(value));
export const windowUpdate = (id, increment) => frame(WINDOW, 0, id, u32(increment));
export const reset = (id) => frame(RST, 0, id, u32(8));
export const ping = frame(PING, 0, 0, '12345678');
export const openWindows = join(setting(4, 2 ** 30), windowUpdate(0, 2 ** 30));
export const repeat = (count, create) =>
  Buffer.concat(Array.from({ length: count }, (_, i) => create(i)));

export const data = (id, bytes, flags = 0) =>
  repeat(Math.ceil(bytes.length / 16_384), (i) => {
    const end = (i + 1) * 16_384;
    return frame(DATA, end >= bytes.length ? flags : 0, id, bytes.subarray(i * 16_384, end));
  });

export function parseFrames(bytes) {
  const frames = [];
  for (let at = 0; at < bytes.length; at += 9 + frames.at(-1).payload.length) {
    const payload = bytes.subarray(at + 9, at + 9 + bytes.readUIntBE(at, 3));
    frames.push({
      type: bytes[at + 3],
      flags: bytes[at + 4],
      id: bytes.readUInt32BE(at + 5),
      payload,
    });
  }
  return frames;
}

export function summarise({ type, flags, id, payload }) {
  if (type === DATA) return `DATA ${id} ${payload.length}`;
  if (type === RST) return `RST ${id} ${errorNames[payload.readUInt32BE(0)]}`;
  if (type === WINDOW) return `WINDOW ${id} ${payload.readUInt32BE(0)}`;
  if (type === PING) return flags & ACK ? `PONG ${payload}` : 'PING';
  if (type === SETTINGS) return flags & ACK ? 'ACK' : 'SETTINGS';
  if (type === GOAWAY)
    return `GOAWAY ${payload.readUInt32BE(0)} ${errorNames[payload.readUInt32BE(4)]}`;
  const fields = new HpackDecoder().decode(payload, 0, payload.length);
  return `${flags & END ? 'END' : 'HEADERS'} ${id} ${fields.map(({ name, value }) => `${name}=${value}`).join(' ')}`;
}

/** Records each call's events. `onMessage(call, bytes)` and `onOpen(call)` are optional. */
export function connect({
  handshake = true,
  streamsMax,
  onMessage,
  onOpen,
  admit,
  ...unknown
} = {}) {
  rejectUnknownOptions(unknown);
  const client = {
    calls: [],
    wakes: 0,
    send: (...parts) => client.connection.receive(join(...parts)),
    frames: (bytesMax = Infinity) =>
      parseFrames(Buffer.concat(client.connection.takeOutput(bytesMax))),
    read: (bytesMax) => client.frames(bytesMax).map(summarise),
    exchange(...parts) {
      client.send(...parts);
      return client.read();
    },
    connection: new GrpcConnection({
      streamsMax,
      mayBufferOutput: () => true,
      scheduleFlush: () => client.wakes++,
      onCall(stream, head) {
        const call = { stream, head, events: [] };
        client.calls.push(call);
        onOpen?.(call);
        return {
          admitMessage: (length) => admit?.(length) ?? true,
          onInputBuffered: () => {},
          onMessage(bytes) {
            call.events.push(Buffer.from(bytes).toString('latin1'));
            onMessage?.(call, bytes);
          },
          onHalfClose: () => call.events.push('<end>'),
          onCancel: () => call.events.push('<cancel>'),
          onDrain: () => call.events.push('<drain>'),
        };
      },
    }),
  };
  if (handshake) client.exchange(preface, frame(SETTINGS, 0, 0));
  return client;
}
