import { once } from 'node:events';
import { expect, test } from 'vitest';
import { WebSocket } from 'ws';
import { limits } from '../../../../src/base/index.ts';
import { MessageTimeout } from '../../../../src/server/api/rpc/index.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { ServedNode } from './support/served.ts';

test.each([
  [limits.slowLinkBytesPerSecond, 0],
  [100, 1],
])('an upload at %i bytes per second is dropped %i times', async (rate, drops) => {
  const clock = new FakeClock();
  const reasons = [];
  const half = new MessageTimeout({
    clock,
    isPaused: () => false,
    dropConnection: (reason) => reasons.push(reason),
  });
  for (let seconds = 10; seconds <= 120 && reasons.length === 0; seconds += 10) {
    half.setBufferedBytes(seconds * rate, false);
    await clock.advance(10_000);
  }
  expect(reasons).toHaveLength(drops);
});

test('an incomplete WebSocket message times out', async () => {
  const served = await ServedNode.open({ partialMessageTimeoutMs: 20 });
  const socket = new WebSocket(`ws://${served.listener.address()}/client`);
  await once(socket, 'open');
  socket.send(new Uint8Array(1000), { fin: false });
  const [, text] = await once(socket, 'close');
  expect(String(text)).toContain('a frame was not completed within');
});
