import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import { limits, observeProgress, TransferMeter } from '../../src/base/index.ts';
import { eventually } from '../support/until.ts';

/** Counts the reports for chunks of `bytes` that arrive every `everyMs`. */
function reports(count, bytes, everyMs, endsMessage = false) {
  let nowMs = 0;
  const meter = new TransferMeter(() => nowMs);
  return Array.from({ length: count }, () => {
    nowMs += everyMs;
    return meter.recordChunk(bytes, endsMessage);
  }).filter(Boolean).length;
}

test('reports progress while a slow message arrives', () => {
  expect(reports(10, 16_384, 100)).toBe(9);
});

test('reports no progress for complete messages, fast messages or very small chunks', () => {
  expect(reports(10, 16_384, 100, true)).toBe(0);
  expect(reports(16, 65_536, 1)).toBe(0);
  expect(reports(limits.progressBytesMin - 1, 1, 100)).toBe(0);
});

test('both ends of a WebSocket see the progress of a message, and pings are not counted', async () => {
  const server = new WebSocketServer({ port: 0, host: '127.0.0.1' });
  await once(server, 'listening');
  // Forwards requests until `allowed` is used up.
  let allowed = Infinity;
  let forward = () => {};
  const proxy = createServer((near) => {
    const far = connect(server.address().port, '127.0.0.1');
    far.pipe(near);
    forward = () => {
      const chunk = allowed > 0 && near.read(Math.min(allowed, near.readableLength));
      if (!chunk) return;
      allowed -= chunk.length;
      far.write(chunk);
    };
    near.on('readable', forward);
    onTestFinished(() => void [near.destroy(), far.destroy()]);
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  onTestFinished(() => void [proxy.close(), server.close()]);

  const sender = new WebSocket(`ws://127.0.0.1:${proxy.address().port}`);
  const [[receiver, request], [response]] = await Promise.all([
    once(server, 'connection'),
    once(sender, 'upgrade'),
    once(sender, 'open'),
  ]);
  let nowMs = 0;
  let pending = null;
  const seen = new Set();
  const now = () => (nowMs += 100);
  observeProgress(sender, response.socket, { now, onProgress: (way) => seen.add(`sender ${way}`) });
  observeProgress(receiver, request.socket, {
    now,
    onProgress: (way) => seen.add(`receiver ${way}`),
    onPendingBytes: (bytes) => (pending = bytes),
  });
  sender.ping();
  await eventually(() => expect(pending).toBe(0));

  allowed = 5000;
  sender.send(new Uint8Array(12_000));
  await eventually(() => expect(pending).toBe(5000));
  allowed = 5000;
  forward();
  await eventually(() => expect([...seen]).toEqual(['receiver inbound', 'sender outbound']));
  allowed = Infinity;
  forward();
  await eventually(() => expect(pending).toBe(0));
});
