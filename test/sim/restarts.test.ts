// Scripted clusters whose members restart on their own data directories.
import { expect, test } from 'vitest';
import { ByHand } from './by-hand.ts';

test('an unreplicated promotion of a node that is down does not block the next election', async () => {
  const hand = await ByHand.of(3);
  hand.cluster.addMachine();
  hand.start('D');
  await hand.until(() => hand.machine('D').isUp && hand.areLevel());
  // The leader promotes only a node that keeps up.
  await hand.write('before');
  const { name, node } = hand.cluster.leader() ?? expect.unreachable();
  hand.cut(name, 'ABCD'.replace(name, ''));
  const promoted = node?.changeMembership({ kind: 'promote', id: hand.id('D') }, null);
  promoted?.catch(() => {});
  await hand.until(() => node?.status().raft.membership.outgoing !== null);
  await hand.until(() => hand.leader !== name && hand.areLevel());
  const next = hand.leader ?? expect.unreachable();
  hand.stop('A', 'B', 'C', 'D');
  hand.heal();
  hand.start(name);
  hand.start(next);
  await hand.write('after');
  expect(hand.leader).toBe(next);
});
