import { expect, test } from 'vitest';
import { ScriptedCluster } from '../../sim/by-hand.ts';

test.each([
  ['follower', 'B', 'AC'],
  ['leader', 'A', 'BC'],
])(
  'a paused %s does not treat messages queued during the pause as fresh',
  async (_, own, others) => {
    const hand = await ScriptedCluster.of(3);
    await hand.write('w');
    expect(hand.leader).toBe('A');
    const machine = hand.cluster.machines.find(({ name }) => name === own);
    const ageMs = () => machine?.node?.ageMs() ?? Number.POSITIVE_INFINITY;
    await hand.until(() => ageMs() < 1000);
    machine?.pause(false);
    // Heartbeats from the other nodes arrive but are not read.
    await hand.pass(100);
    hand.cut(own, others);
    await hand.pass(10_000);
    machine?.resume();
    for (let ms = 0; ms < 100; ms += 5) {
      await hand.pass(5);
      expect(ageMs()).toBeGreaterThan(10_000);
    }
  },
);
