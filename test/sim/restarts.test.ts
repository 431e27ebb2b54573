// Scripted clusters whose members restart on their own data directories.
import { expect, test } from 'vitest';
import { ScriptedCluster } from './by-hand.ts';

test('an unreplicated promotion of a node that is down does not block the next election', async () => {
  const script = await ScriptedCluster.of(3);
  script.cluster.addMachine();
  script.start('D');
  await script.until(() => script.machine('D').isUp && script.haveCaughtUp());
  // The leader promotes only a node that keeps up.
  await script.write('before');
  const { name, node } = script.cluster.findLeader() ?? expect.unreachable();
  script.cut(name, 'ABCD'.replace(name, ''));
  const promoted = node?.changeMembership({ kind: 'promote', id: script.id('D') }, null);
  promoted?.catch(() => {});
  await script.until(() => node?.status().raft.membership.outgoing !== null);
  await script.until(() => script.leader !== null && script.leader !== name);
  // The next leader must have a durable entry of its own term.
  await script.until(
    () => script.cluster.findLeader()?.node?.status().raft.isEstablishedLeader === true,
  );
  const next = script.leader ?? expect.unreachable();
  script.stop('A', 'B', 'C', 'D');
  script.heal();
  script.start(name);
  script.start(next);
  await script.write('after');
  expect(script.leader).toBe(next);
});
