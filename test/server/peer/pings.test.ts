import { expect, test, vi } from 'vitest';
import { noBytes } from '../../../src/base/index.ts';
import { encodePeerHello } from '../../../src/protocol/index.ts';
import { createHello, PeerLink } from '../../../src/server/peer/index.ts';
import { idOf } from '../../support/cluster.ts';
import { FakeClock } from '../../support/fake-clock.ts';

const helloOf = (letter: string) =>
  createHello(
    {
      nodeId: idOf(letter),
      boot: 1,
      address: `${letter}:1`,
      clusterName: 'test',
      lineage: () => null,
      behaviourVersion: () => 8,
    },
    noBytes,
  );

function openLink() {
  const wire = { isOpen: true, send: () => {}, ping: vi.fn(), destroy: vi.fn() };
  const link = new PeerLink({
    clock: new FakeClock(),
    createHello: () => helloOf('A'),
    provers: [],
    isOutbound: false,
    checkHello: () => null,
    wire,
    events: {
      createStartReport: () => noBytes,
      onStartReport: () => null,
      onUp: () => {},
      onFrame: () => {},
    },
  });
  link.onMessage(encodePeerHello(helloOf('B')));
  link.onMessage(noBytes);
  link.checkLiveness();
  wire.ping.mockClear();
  return { link, wire };
}

test.each([
  ['has answered a ping', 0, (link) => link.onPing()],
  ['has sent and received frames', 0, (link) => [link.send(noBytes), link.onMessage(noBytes)]],
  ['has only sent frames', 1, (link) => link.send(noBytes)],
  ['has only received frames', 1, (link) => link.onMessage(noBytes)],
  ['has only received a pong', 1, (link) => link.onPong()],
])('a link that %s sends %i pings', (_, count, act) => {
  const { link, wire } = openLink();
  act(link);
  link.checkLiveness();
  expect(wire.ping).toHaveBeenCalledTimes(count);
});

test('a link that needed no ping is closed after three silent intervals', () => {
  const { link, wire } = openLink();
  link.onPing();
  for (let i = 0; i < 3; i++) link.checkLiveness();
  expect([wire.ping.mock.calls.length, wire.destroy.mock.calls.length]).toEqual([2, 0]);
  link.checkLiveness();
  expect(wire.destroy).toHaveBeenCalledOnce();
});
