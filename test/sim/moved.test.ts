// @slow
// Scripted clusters whose machines restart at different addresses.
import { expect, test } from 'vitest';
import { decodeUtf8 } from '../../src/base/index.ts';
import { pickColumns } from '../support/scale.ts';
import { ScriptedCluster } from './by-hand.ts';

const orders = ['ABC', 'BCA', 'CAB'];

/** Waits until all machines are voters and their new addresses are published. */
async function expectRecovered(script: ScriptedCluster): Promise<void> {
  const { machines } = script.cluster;
  const areAddressesKnown = () =>
    machines.every(({ name, nodeId, address }) => {
      const membership = script.cluster.findLeader()?.node?.status().raft.membership;
      return script.votes(name) && membership?.addresses.get(nodeId) === address;
    });
  const startMs = script.world.nowMs;
  await script.until(areAddressesKnown);
  expect(script.world.nowMs - startMs).toBeLessThan(6000);
  for (const { nodeId: id, address } of machines) {
    const path = `/ctl/node/${id}/addr`;
    const readAddress = async () =>
      decodeUtf8((await script.done(script.client.get(path)))?.body ?? new Uint8Array());
    while ((await readAddress()) !== address) await script.pass(100);
  }
}

test.each(pickColumns(orders, 0))(
  'recovers when all nodes move and restart in the order %s',
  async (order) => {
    const script = await ScriptedCluster.of(3);
    await script.write('before', 5);
    script.cluster.killAndChangeAddresses(script.cluster.machines);
    for (const name of order) {
      script.start(name);
      await script.pass(700);
    }
    await expectRecovered(script);
    expect(await script.read('before', 4)).toBe('before');
  },
);

test.each(pickColumns(orders, 1))(
  '%s: recovers when the first node was down while the others moved',
  async (order) => {
    const script = await ScriptedCluster.of(3);
    const [off, ...others] = order;
    script.stop(off);
    await script.write('meanwhile');
    script.cluster.killAndChangeAddresses([script.machine(others[0])]);
    script.start(others[0]);
    script.cluster.killAndChangeAddresses([script.machine(others[1])]);
    script.start(others[1]);
    await script.until(() => script.leader !== null);
    script.cluster.killAndChangeAddresses([script.machine(off)]);
    script.start(off);
    await expectRecovered(script);
    expect(await script.read('meanwhile')).toBe('meanwhile');
  },
);

test('a node that moved after a power cut keeps its id through an outage of its peers', async () => {
  const script = await ScriptedCluster.of(3);
  const id = script.id('A');
  script.cutPower('A');
  script.cluster.killAndChangeAddresses([script.machine('A')]);
  script.start('A');
  await script.pass(500);
  script.stop('B', 'C');
  await script.pass(8000);
  script.start('B');
  script.start('C');
  await expectRecovered(script);
  expect(script.id('A')).toBe(id);
});

test('a moved node rejoins after all the members that it knew were replaced', async () => {
  const script = await ScriptedCluster.of(3);
  const id = script.id('C');
  script.stop('C');
  await script.join();
  await script.join();
  script.stop('A');
  await script.remove('A');
  await script.remove('B');
  script.stop('B');
  script.cluster.killAndChangeAddresses([script.machine('C')]);
  script.start('C', [script.machine('D').address]);
  await script.until(() => script.machine('C').node?.status().raft.leader != null);
  expect(script.id('C')).toBe(id);
});

test.each(pickColumns(orders, 2))(
  '%s: recovers when the first two nodes swap addresses while the third is down',
  async (order) => {
    const script = await ScriptedCluster.of(3);
    const [a, b, off] = order;
    await script.write('before');
    script.stop(off);
    script.cluster.killAndChangeAddresses([script.machine(a), script.machine(b)]);
    // Start them without attach addresses.
    script.start(a, []);
    script.start(b, []);
    await script.until(() => script.leader !== null);
    script.start(off, []);
    await expectRecovered(script);
    expect(await script.read('before')).toBe('before');
  },
);

test('a spare that was removed before receiving any data finds the sole voter at its new address', async () => {
  const script = await ScriptedCluster.of(1);
  const spare = script.cluster.addMachine();
  script.start('B');
  await script.until(() => script.lines.some((line) => line.includes('B info attached')));
  script.cut('A', 'B');
  await script.remove('B');
  script.stop('A');
  script.heal();
  script.cluster.killAndChangeAddresses([script.machine('A')]);
  script.start('A', [spare.address]);
  const members = () => script.cluster.findLeader()?.node?.status().raft.membership.addresses;
  await script.until(() => members()?.has(script.id('B')) === true && script.haveCaughtUp());
});

test('a removed voter rejoins under a new id after all the members that it knew were replaced', async () => {
  const script = await ScriptedCluster.of(3);
  const id = script.id('C');
  script.stop('C');
  for (const name of 'CAB') {
    await script.join();
    script.stop(name);
    await script.remove(name);
  }
  script.start('C', [script.machine('D').address]);
  const members = () => script.cluster.findLeader()?.node?.status().raft.membership.addresses;
  await script.until(() => members()?.has(script.id('C')) === true);
  expect(script.id('C')).not.toBe(id);
});
