// Nodes whose only seed stands for all of them. The simulator's checkers reject a second cluster.
import { describe, expect, test } from 'vitest';
import { evaluateVotes } from '../../../../src/server/lifecycle/bootstrap/seeds/counted.ts';
import { ScriptedFleet } from '../../../sim/scripted-fleet.ts';
import { pickColumns } from '../../../support/scale.ts';

const kinds = ['complete', 'partial', 'dualStack', 'balancer'];
const isRunning = ({ state }) => state !== 'down';

async function expectWait(script, reason, forMs = 10_000) {
  await script.pass(forMs);
  expect(script.fleet.leader?.name).toBeUndefined();
  expect(script.log).toMatch(reason);
}

describe('without a count', () => {
  test.each(pickColumns(kinds, 1))(
    'three nodes behind a %s name wait, and ask for it @slow',
    async (kind) => {
      const script = new ScriptedFleet(kind);
      script.start(3);
      await expectWait(script, /operator action required.*set --seed-count/);
    },
  );

  test.each(pickColumns(kinds, 2))(
    'the first node behind a %s name waits, even once it is listed alone @slow',
    async (kind) => {
      const script = new ScriptedFleet(kind);
      script.fleet.add();
      script.start(1);
      await script.pass(3000);
      script.fleet.isListed = isRunning;
      await expectWait(script, /set --seed-count/);
    },
  );

  test.each(['complete', 'dualStack'])(
    'a %s name for one machine starts it alone',
    async (kind) => {
      const script = new ScriptedFleet(kind);
      script.start(1);
      await script.untilMembers(1);
      expect(script.fleet.leader.node.status().missingVoterCount).toBe(0);
    },
  );

  test('a sole node behind a balancer waits, and starts with the count that it advises', async () => {
    const script = new ScriptedFleet('balancer');
    const [machine] = script.start(1);
    await expectWait(script, /use --seed-count 1 only if this node is meant to be the whole/);
    machine.kill();
    script.fleet.options = { ...script.fleet.options, seedCount: 1 };
    machine.start([]);
    await script.untilMembers(1);
  });

  test('a node does not trust a first answer that lists only itself @slow', async () => {
    const script = new ScriptedFleet('complete');
    script.fleet.isListed = ({ address }, caller) =>
      address === caller || script.world.nowMs > 1000;
    script.start(2);
    await expectWait(script, /leads to several nodes/);
    expect(script.log).not.toContain('--seed-count 1');
  });
});

describe('with a count @slow', () => {
  test.each(pickColumns(kinds, 3))(
    'nodes behind a %s name form one cluster, which others join without it',
    async (kind) => {
      const script = new ScriptedFleet(kind, { seedCount: 3 });
      script.start(4);
      await script.untilMembers(3, 1);
      script.fleet.options = { ...script.fleet.options, seedCount: undefined };
      script.start(1);
      await script.untilMembers(3, 2);
      expect(script.log.match(/cluster bootstrapped/g)).toHaveLength(1);
    },
  );

  test.each(pickColumns(['complete', 'dualStack'], 1))(
    'too few nodes behind a %s name wait',
    async (kind) => {
      const script = new ScriptedFleet(kind, { seedCount: 3 });
      script.start(2);
      await expectWait(script, /--seed-count is 3, but this node has found only a:1, b:1/);
    },
  );

  test.each(pickColumns(['complete', 'dualStack'], 0))(
    'enough nodes wait while a %s name lists a silent one',
    async (kind) => {
      const script = new ScriptedFleet(kind, { seedCount: 2 });
      const silent = script.fleet.add();
      script.start(2);
      await expectWait(script, /waiting.*a:1 \(/, 30_000);
      script.fleet.retire(silent);
      await script.untilMembers(2);
    },
  );

  test.each(pickColumns([3, undefined], 0))(
    'nodes with the counts 2 and %s report that they differ',
    async (seedCount) => {
      const script = new ScriptedFleet('complete', { seedCount: 2 });
      script.start(2);
      script.fleet.options = { ...script.fleet.options, seedCount };
      script.start(1);
      await expectWait(script, /the seed counts differ: this node was given --seed-count 2, c:1/);
    },
  );

  test('two groups whose answers share one node form one cluster', async () => {
    const script = new ScriptedFleet('complete', { seedCount: 2 });
    script.fleet.isListed = ({ address }, caller) =>
      [address, caller].includes('c:1') || address < 'c' === caller < 'c';
    script.start(5);
    await script.untilMembers(2, 3);
    expect(script.log.match(/cluster bootstrapped/g)).toHaveLength(1);
  });

  test('restarted nodes wait for the node that they chose, although the name has dropped it', async () => {
    const script = new ScriptedFleet('complete', { seedCount: 3 });
    const { fleet } = script;
    fleet.isListed = isRunning;
    script.start(3);
    await script.until(() => fleet.leader !== null);
    const founder = fleet.leader;
    for (const machine of fleet.machines) machine.cutPower();
    for (const machine of fleet.machines) if (machine !== founder) machine.start([]);
    script.start(1);
    await expectWait(script, /it was chosen to bootstrap the cluster/, 50_000);
    founder.start([]);
    await script.untilMembers(3, 1);
  });

  test('nodes that have seen a member wait for it, although the name has dropped it', async () => {
    const script = await ScriptedFleet.of(2);
    const [first, second] = script.fleet.machines;
    script.fleet.isListed = isRunning;
    first.kill();
    await script.pass(3000);
    const fresh = script.start(2);
    await script.pass(3000);
    for (const machine of [second, ...fresh]) machine.kill();
    for (const machine of fresh) machine.start([]);
    await expectWait(script, /it belonged to the cluster/, 50_000);
  });

  test('a node changes its vote only after its earlier candidate has voted', () => {
    const plan = { nodeId: 'C', vote: { nodeId: 'B', address: 'b:1' } };
    const decide = (vote) =>
      evaluateVotes(plan, [{ nodeId: 'A' }, { nodeId: 'B', vote }, { nodeId: 'C' }]);
    expect(decide(null).kind).toBe('wait');
    expect(decide('A')).toEqual({ kind: 'vote', candidate: { nodeId: 'A' } });
  });
});

test('members that have all moved find each other through the name @slow', async () => {
  const script = await ScriptedFleet.of(5, 0, { silenceMs: 0 });
  for (const machine of script.fleet.machines) {
    machine.kill();
    machine.address = `new-${machine.address}`;
    machine.start([]);
  }
  await expect(script.untilMembers(5, 0, 10_000)).resolves.toBeUndefined();
});
