// @slow
import { expect, test } from 'vitest';
import { ScriptedCluster } from '../../sim/by-hand.ts';

test.each([
  ['follower', 'B', 'AC'],
  ['leader', 'A', 'BC'],
])(
  'a paused %s does not treat messages queued during the pause as fresh',
  async (_, own, others) => {
    const scripted = await ScriptedCluster.of(3);
    await scripted.write('w');
    expect(scripted.leader).toBe('A');
    const machine = scripted.cluster.machines.find(({ name }) => name === own);
    const ageMs = () => machine?.node?.stateAgeMs() ?? Number.POSITIVE_INFINITY;
    await scripted.until(() => ageMs() < 1000);
    machine?.pause(false);
    // Heartbeats from the other nodes arrive but are not read.
    await scripted.pass(100);
    scripted.cut(own, others);
    await scripted.pass(10_000);
    machine?.resume();
    for (let ms = 0; ms < 100; ms += 5) {
      await scripted.pass(5);
      expect(ageMs()).toBeGreaterThan(10_000);
    }
  },
);
