import { once } from 'node:events';
import { expect, test } from 'vitest';
import { WebSocket } from 'ws';
import { limits } from '../../../../src/base/index.ts';
import { PartialFrame, PartialFrameBudget } from '../../../../src/server/api/rpc/index.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { ServedNode } from './support/served.ts';

test.each([
  [limits.slowLinkBytesPerSecond, 0],
  [100, 1],
])('an upload at %i bytes per second is dropped %i times', async (rate, drops) => {
  const clock = new FakeClock();
  const reasons = [];
  const half = new PartialFrame(new PartialFrameBudget({ clock }), {
    isPaused: () => false,
    dropConnection: (reason) => reasons.push(reason),
  });
  for (let seconds = 10; seconds <= 120 && reasons.length === 0; seconds += 10) {
    half.setBufferedBytes(seconds * rate, false);
    await clock.advance(10_000);
  }
  expect(reasons).toHaveLength(drops);
});

test.each([
  [{ partialMessageTimeoutMs: 20 }, 'a frame was not completed within'],
  [{ partialMessageBytesMax: 500 }, 'partial frames hold more than 500 bytes'],
])('an incomplete WebSocket message is bounded by %o', async (options, reason) => {
  const served = await ServedNode.open(options);
  const socket = new WebSocket(`ws://${served.listener.address()}/client`);
  await once(socket, 'open');
  socket.send(new Uint8Array(1000), { fin: false });
  const [, text] = await once(socket, 'close');
  expect(String(text)).toContain(reason);
});
