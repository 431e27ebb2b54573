// @slow
import { expect, onTestFinished, test, vi } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import type { PeerTransportOptions } from '../../../../src/server/peer/websocket/index.ts';
import { until } from '../../../support/until.ts';
import { nodeA, nodeB, peersOf, TestPeer } from './support.ts';

type Secrets = Pick<PeerTransportOptions, 'secret' | 'oldSecret'>;

const before: Secrets = { secret: 'old' };
const both: Secrets = { secret: 'new', oldSecret: 'old' };
const after: Secrets = { secret: 'new' };

const cases: [string, Secrets, Secrets, isOld: boolean][] = [
  ['a node with both secrets dials a node with the old one', both, before, true],
  ['a node with the old secret dials a node with both', before, both, true],
  ['both nodes have both secrets', both, both, false],
  ['a node with both secrets dials a node with the new one', both, after, false],
  ['a node with the new secret dials a node with both', after, both, false],
];

test.each(cases)('connects when %s', async (_, dialling, dialled, isOld) => {
  const a = await new TestPeer(nodeA, dialling).start();
  const b = await new TestPeer(nodeB, dialled).start();
  a.links.setPeers(peersOf(b));
  await until(
    () => a.links.connectedPeers().includes(nodeB) && b.links.connectedPeers().includes(nodeA),
  );
  // Only a node with both secrets can detect that its peer uses the old one.
  const reported = [a, b].flatMap(({ links }) => links.listOldSecretPeers().map(({ id }) => id));
  expect(reported).toEqual(isOld ? [dialling === both ? nodeB : nodeA] : []);
  expect(a.log.filter((line) => line.includes('link down'))).toEqual([]);
});

test('stops reporting a peer as using the old secret once it restarts with the new one', async () => {
  const a = await new TestPeer(nodeA, both).start();
  const b = await new TestPeer(nodeB, before).start();
  a.links.setPeers(peersOf(b));
  // `b` has rejected the new secret, so `a` uses the old one on its next attempt, even if `b` has
  // restarted by then.
  await until(() => b.log.some((line) => line.includes('secret: peer has a different secret')));
  await b.stop();
  const again = await new TestPeer(nodeB, both).start(b.port);
  again.links.setPeers(peersOf(a));
  await until(
    () => again.links.connectedPeers().includes(nodeA) && a.links.connectedPeers().includes(nodeB),
  );
  await until(() => [a, again].every(({ links }) => links.listOldSecretPeers().length === 0));
});

test('falls back to the old secret although its list of failed addresses is full', async () => {
  const spy = vi.spyOn(limits, 'peerAddressesMax', 'get').mockReturnValue(1);
  onTestFinished(() => spy.mockRestore());
  const a = await new TestPeer(nodeA, both).start();
  const gone = await new TestPeer(nodeB, before).start();
  const b = await new TestPeer(nodeB, before).start();
  a.links.setPeers(peersOf(gone));
  await until(() => gone.log.some((line) => line.includes('secret: peer has a different secret')));
  await gone.stop();
  a.links.setPeers(peersOf(b));
  await until(() => b.links.connectedPeers().includes(nodeA));
});

test('rejects a node with neither secret, and sends it the reason', async () => {
  const a = await new TestPeer(nodeA, { secret: 'other', oldSecret: 'another' }).start();
  const b = await new TestPeer(nodeB, both).start();
  a.links.setPeers(peersOf(b));
  await until(() => a.log.some((line) => line.includes('secret: peer has a different secret')));
  expect([...a.links.connectedPeers(), ...b.links.connectedPeers()]).toEqual([]);
  expect(a.links.lastErrorFor(nodeB)).toContain('secret: peer has a different secret');
});

test.each([
  ['no secret', ''],
  ['another secret', 'other'],
])('does not dial a peer with %s anonymously once its own is required', async (_, secret) => {
  // The secret is optional until just after the first rejection.
  const acceptsAnonymous = vi.fn(() => false).mockReturnValueOnce(true);
  const a = await new TestPeer(nodeA, { secret: 'new', acceptsAnonymous }).start();
  const b = await new TestPeer(nodeB, { secret, acceptsAnonymous: () => true }).start();
  a.links.setPeers(peersOf(b));
  await until(() => acceptsAnonymous.mock.calls.length > 2 || a.links.connectedPeers().length > 0);
  expect([...a.links.connectedPeers(), ...b.links.connectedPeers()]).toEqual([]);
});
