// Scripted clusters whose machines restart at different addresses.
import { expect, test } from 'vitest';
import { textOf } from '../../src/base/index.ts';
import { ByHand } from './by-hand.ts';

const orders = ['ABC', 'BCA', 'CAB'];

/** Waits until all machines are voters and their new addresses are published. */
async function areWhole(hand: ByHand): Promise<void> {
  const { machines } = hand.cluster;
  const isTold = () =>
    machines.every(({ name, id, address }) => {
      const membership = hand.cluster.leader()?.node?.status().raft.membership;
      return hand.votes(name) && membership?.addresses.get(id) === address;
    });
  const startMs = hand.world.nowMs;
  await hand.until(isTold);
  expect(hand.world.nowMs - startMs).toBeLessThan(6000);
  for (const { id, address } of machines) {
    const path = `/ctl/node/${id}/addr`;
    const told = async () =>
      textOf((await hand.done(hand.client.get(path)))?.body ?? new Uint8Array());
    while ((await told()) !== address) await hand.pass(100);
  }
}

test.each(orders)('recovers when all nodes move and restart in the order %s', async (order) => {
  const hand = await ByHand.of(3);
  await hand.write('before', 5);
  hand.cluster.move(hand.cluster.machines);
  for (const name of order) {
    hand.start(name);
    await hand.pass(700);
  }
  await areWhole(hand);
  expect(await hand.read('before', 4)).toBe('before');
});

test.each(orders)(
  '%s: recovers when the first node was down while the others moved',
  async (order) => {
    const hand = await ByHand.of(3);
    const [off, ...others] = order;
    hand.stop(off);
    await hand.write('meanwhile');
    hand.cluster.move([hand.machine(others[0])]);
    hand.start(others[0]);
    hand.cluster.move([hand.machine(others[1])]);
    hand.start(others[1]);
    await hand.until(() => hand.leader !== null);
    hand.cluster.move([hand.machine(off)]);
    hand.start(off);
    await areWhole(hand);
    expect(await hand.read('meanwhile')).toBe('meanwhile');
  },
);

test('a node that moved after a power cut keeps its id through an outage of its peers', async () => {
  const hand = await ByHand.of(3);
  const id = hand.id('A');
  hand.cutPower('A');
  hand.cluster.move([hand.machine('A')]);
  hand.start('A');
  await hand.pass(500);
  hand.stop('B', 'C');
  await hand.pass(8000);
  hand.start('B');
  hand.start('C');
  await areWhole(hand);
  expect(hand.id('A')).toBe(id);
});

test('a moved node rejoins after all the members that it knew were replaced', async () => {
  const hand = await ByHand.of(3);
  const id = hand.id('C');
  hand.stop('C');
  await hand.join();
  await hand.join();
  hand.stop('A');
  await hand.remove('A');
  await hand.remove('B');
  hand.stop('B');
  hand.cluster.move([hand.machine('C')]);
  hand.start('C', [hand.machine('D').address]);
  await hand.until(() => hand.machine('C').node?.status().raft.leader != null);
  expect(hand.id('C')).toBe(id);
});

test.each(orders)(
  '%s: recovers when the first two nodes swap addresses while the third is down',
  async (order) => {
    const hand = await ByHand.of(3);
    const [a, b, off] = order;
    await hand.write('before');
    hand.stop(off);
    hand.cluster.move([hand.machine(a), hand.machine(b)]);
    // Start them without attach addresses.
    hand.start(a, []);
    hand.start(b, []);
    await hand.until(() => hand.leader !== null);
    hand.start(off, []);
    await areWhole(hand);
    expect(await hand.read('before')).toBe('before');
  },
);

test('a spare that was removed before receiving any data finds the sole voter at its new address', async () => {
  const hand = await ByHand.of(1);
  const spare = hand.cluster.addMachine();
  hand.start('B');
  await hand.until(() => hand.lines.some((line) => line.includes('B info attached')));
  hand.cut('A', 'B');
  await hand.remove('B');
  hand.stop('A');
  hand.heal();
  hand.cluster.move([hand.machine('A')]);
  hand.start('A', [spare.address]);
  const members = () => hand.cluster.leader()?.node?.status().raft.membership.addresses;
  await hand.until(() => members()?.has(hand.id('B')) === true && hand.areLevel());
});

test('a removed voter rejoins under a new id after all the members that it knew were replaced', async () => {
  const hand = await ByHand.of(3);
  const id = hand.id('C');
  hand.stop('C');
  for (const name of 'CAB') {
    await hand.join();
    hand.stop(name);
    await hand.remove(name);
  }
  hand.start('C', [hand.machine('D').address]);
  const members = () => hand.cluster.leader()?.node?.status().raft.membership.addresses;
  await hand.until(() => members()?.has(hand.id('C')) === true);
  expect(hand.id('C')).not.toBe(id);
});
