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

// The pong is the last sign of life before a stall. Without it, that sign could be a whole interval
// older, and a peer that stalled for two intervals could lose its link.
test('a busy link is pinged too, and closed only after three unanswered pings', () => {
  const { link, wire } = openLink();
  link.send(noBytes);
  link.onMessage(noBytes);
  for (let i = 0; i < 3; i++) link.checkLiveness();
  expect([wire.ping.mock.calls.length, wire.destroy.mock.calls.length]).toEqual([3, 0]);
  link.checkLiveness();
  expect(wire.destroy).toHaveBeenCalledOnce();
});
