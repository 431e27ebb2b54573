import { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { expect, it } from 'vitest';
import { toTcpKey } from '../../../../src/io/system/index.ts';
import { DeadClientDetector } from '../../../../src/server/api/listeners/dead-clients.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { lineLogger } from '../../../support/line-logger.ts';

/** Watches one client for ten minutes. Returns the second in which it is closed, or `null`. */
async function watchClient(countAt: (second: number) => number): Promise<number | null> {
  const clock = new FakeClock();
  let closedAt: number | null = null;
  const socket = Object.assign(new EventEmitter(), {
    ...{ localAddress: '10.0.0.1', localPort: 8046, remoteAddress: '10.0.0.9', remotePort: 40_000 },
    setKeepAlive: () => {},
    destroy: () => {
      closedAt = clock.now() / 1000;
      socket.emit('close');
    },
  });
  const countUnanswered = async () => new Map([[toTcpKey(socket), countAt(clock.now() / 1000)]]);
  const detector = new DeadClientDetector({ clock, logger: lineLogger([]), countUnanswered });
  detector.watch(socket as unknown as Socket);
  await clock.advance(600_000);
  expect(clock.timers).toBe(closedAt === null ? 1 : 0);
  return closedAt;
}

/** Linux retransmits after 200 ms, and then doubles the delay. */
const countRetransmissions = (second: number): number => Math.floor(Math.log2(1 + 5 * second));

it('closes a connection with unacknowledged data as soon as keep-alive closes an idle one', async () => {
  expect(await watchClient(countRetransmissions)).toBe(70);
});

it.each([
  ['does not read, but answers the window probes', () => 0],
  ['has lost one window probe', () => 1],
  ['responds after each of many outages', (second: number) => countRetransmissions(second % 55)],
])('keeps a client that %s', async (_, countAt) => {
  expect(await watchClient(countAt)).toBeNull();
});
