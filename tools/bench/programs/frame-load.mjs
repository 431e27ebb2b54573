// A Node.js replacement for peerload, with the same arguments and output: `node frame-load.mjs
// addrs=HOST:PORT,... op=put clients=64 ...`. It encodes legacy protocol frames
// (docs/reference/protocol.md) directly, and sends the requests that follow a batch of responses in
// one write.
import { connect } from 'node:net';
import { closedLoop, now, parseLoadArgs } from './closed-loop.mjs';

const spec = parseLoadArgs(process.argv.slice(2));
const value = Buffer.alloc(spec.size, 'v');
const frameMax = 8 << 20;
const get = 1;
const set = 2;
/** Revision -1 (unconditional write) as a 64-bit varint. */
const anyRevision = [9 << 3, 255, 255, 255, 255, 255, 255, 255, 255, 255, 1];

await closedLoop(spec, dial);

function dial(address) {
  const at = address.lastIndexOf(':');
  const socket = connect({ host: address.slice(0, at), port: Number(address.slice(at + 1)) });
  socket.setNoDelay(true);
  return new Promise((resolve, reject) => {
    socket.once('error', reject);
    socket.once('connect', () => resolve({ run: (loop) => runOn(socket, loop) }));
  });
}

/** Resolves when no requests remain or the connection closes. */
function runOn(socket, loop) {
  const { depth, patienceMs } = spec;
  const tags = new Int32Array(depth).map((_, i) => i);
  const sentMs = new Float64Array(depth);
  const isBusy = new Uint8Array(depth);
  let outstanding = 0;
  let out = [];
  let rest = Buffer.alloc(0);
  const send = (slot) => {
    const next = loop.next();
    isBusy[slot] = next === null ? 0 : 1;
    if (next === null) return;
    // The tag is the slot plus a multiple of the depth, so that late responses can be recognised.
    tags[slot] += depth;
    sentMs[slot] = now();
    outstanding++;
    out.push(encodeRequest(tags[slot], next));
  };
  const flush = () => {
    if (out.length === 1) socket.write(out[0]);
    else if (out.length > 1) socket.write(Buffer.concat(out));
    out = [];
  };
  const retry = async (slot, error) => {
    isBusy[slot] = 0;
    await loop.failed(error);
    outstanding--;
    send(slot);
    flush();
    if (outstanding === 0) socket.end();
  };
  const onResponse = (tag, code) => {
    const slot = tag % depth;
    if (isBusy[slot] === 0 || tags[slot] !== tag) return;
    if (code !== 0) return void retry(slot, new Error(`error ${code}`));
    outstanding--;
    loop.ok(sentMs[slot]);
    send(slot);
  };
  socket.on('data', (chunk) => {
    rest = readFrames(rest.length === 0 ? chunk : Buffer.concat([rest, chunk]), onResponse);
    flush();
    if (outstanding === 0) socket.end();
  });
  socket.setTimeout(patienceMs, () => {
    for (let slot = 0; slot < depth; slot++) {
      if (isBusy[slot] === 1) void retry(slot, new Error('timeout'));
    }
  });
  for (let slot = 0; slot < depth; slot++) send(slot);
  flush();
  return new Promise((resolve) => {
    socket.once('error', (error) => void loop.failed(error));
    socket.once('close', resolve);
    if (outstanding === 0) socket.end();
  });
}

function encodeRequest(tag, { put, key }) {
  const frame = Buffer.allocUnsafe(48 + key.length + (put ? value.length : 0));
  frame[4] = 1 << 3;
  let end = varint(frame, 5, tag);
  frame[end++] = 2 << 3;
  frame[end++] = put ? set : get;
  frame[end++] = (4 << 3) | 2;
  end = varint(frame, end, key.length);
  end += frame.latin1Write(key, end);
  if (put) {
    frame[end++] = (5 << 3) | 2;
    end = varint(frame, end, value.length);
    end += value.copy(frame, end);
    for (const byte of anyRevision) frame[end++] = byte;
  }
  frame.writeInt32BE(end - 4, 0);
  return frame.subarray(0, end);
}

/** Writes an integer below 2^31 and returns the end offset. */
function varint(frame, from, n) {
  let end = from;
  let left = n;
  while (left > 127) {
    frame[end++] = (left & 127) | 128;
    left >>>= 7;
  }
  frame[end++] = left;
  return end;
}

/** Reports each complete response and returns the remaining bytes. */
function readFrames(bytes, onResponse) {
  let at = 0;
  while (bytes.length - at >= 4) {
    const length = bytes.readUInt32BE(at);
    if (length > frameMax) throw new Error(`frame too large: ${length} bytes`);
    if (bytes.length - at - 4 < length) break;
    readResponse(bytes, at + 4, at + 4 + length, onResponse);
    at += 4 + length;
  }
  return bytes.subarray(at);
}

/** Reads field 1 (tag) and field 100 (error code), and skips the rest. */
function readResponse(bytes, from, end, onResponse) {
  let at = from;
  let tag = 0;
  let code = 0;
  const number = () => {
    let n = 0;
    for (let factor = 1; ; factor *= 128) {
      const byte = bytes[at++];
      n += (byte & 127) * factor;
      if (byte < 128) return n;
    }
  };
  while (at < end) {
    const key = number();
    const n = number();
    if ((key & 7) === 2) at += n;
    else if (key === 1 << 3) tag = n;
    else if (key === 100 << 3) code = n;
  }
  onResponse(tag, code);
}
