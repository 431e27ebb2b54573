// Tests the membership controller in a cluster, where the voter slots in /ctl/cal and unresponsive
// members drive membership changes.
import { expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { createRosterWrite } from '../../../src/core/roster/index.ts';
import { Cluster, idOf } from '../../support/cluster.ts';

test('a spare fills an empty slot once it has been caught up for long enough', async () => {
  const cluster = await Cluster.of('AB');
  await cluster.attach('C');
  await cluster.run(1000);
  expect(cluster.voters()).toBe('AB');
  await cluster.write('B', '/ctl/cal/2', '');
  await cluster.until(() => cluster.voters() === 'ABC', 'C votes', 500);
  expect(cluster.slots()).toEqual({ 0: 'A', 1: 'B', 2: 'C' });
});

test('removes an unresponsive voter, empties its slot, deletes its files, and notifies it when it returns', async () => {
  const cluster = await Cluster.of('ABC');
  await cluster.write('C', '/ctl/node/CCCCCCCCCCCCCCCC/addr', 'C:8046');
  await cluster.run(3000);
  expect(cluster.voters()).toBe('ABC');
  cluster.isolate('C');
  await cluster.run(1500);
  expect(cluster.voters()).toBe('ABC');
  await cluster.until(() => cluster.voters() === 'AB', 'C is removed', 3000);
  expect(cluster.slots()).toEqual({ 0: 'A', 1: 'B', 2: '' });
  expect(cluster.body('A', '/ctl/node/CCCCCCCCCCCCCCCC/addr')).toBe(null);
  expect((await cluster.write('B', '/x', '1')).value?.kind).toBe('applied');
  const alarms = 'AB'.split('').flatMap((letter) => cluster.life(letter).logged);
  expect(alarms.some((line) => line.startsWith('error a voter was removed'))).toBe(true);
  cluster.board.heal();
  await cluster.until(() => cluster.life('C').toldRemovedBy.length > 0, 'C is notified');
  await cluster.run(2000);
  expect(cluster.voters()).toBe('AB');
});

test('removes a failed voter, but only marks a second failed voter as down once the cluster is at -min-voters @slow', async () => {
  const cluster = await Cluster.of('ABCDE', { controller: { minVoters: 4 } });
  const leader = await cluster.newLeader();
  const [one = '', two = ''] = 'ABCDE'.replace(leader, '').split('');
  await cluster.run(3000);
  cluster.isolate(one);
  await cluster.until(() => cluster.voters().length === 4, 'the first is removed', 5000);
  cluster.isolate(two);
  const state = `/ctl/node/${idOf(two)}/state`;
  await cluster.until(() => cluster.body(leader, state) !== null, 'it is marked', 5000);
  expect(cluster.body(leader, state)).toMatch(/^down: silent for 2 s$/);
  await cluster.run(3000);
  expect(cluster.voters().length).toBe(4);
  cluster.board.heal();
  await cluster.until(() => cluster.body(leader, state) === null, 'the mark is cleared', 5000);
  expect(cluster.voters()).toContain(two);
});

test('does not keep trying to mark a voter as down if a client has blocked the path of its state file', async () => {
  const cluster = await Cluster.of('ABC', { controller: { minVoters: 3 } });
  const leader = await cluster.newLeader();
  const silent = leader === 'C' ? 'B' : 'C';
  await cluster.write('A', `/ctl/node/${idOf(silent)}/state/taken`, 'mine');
  await cluster.run(3000);
  cluster.isolate(silent);
  await cluster.run(3000);
  const { lastPosition } = cluster.status(leader).raft;
  await cluster.run(3000);
  expect(cluster.status(leader).raft.lastPosition).toEqual(lastPosition);
  const alarms = cluster.life(leader).logged.filter((line) => line.includes('voter is down'));
  expect(alarms.length).toBe(1);
});

test('ignores all voter slots while there are too many of them', async () => {
  const cluster = await Cluster.of('AB');
  await cluster.attach('C');
  const slots = Array.from({ length: limits.slotsMax - 1 }, (_, i) => `/ctl/cal/${i + 2}`);
  for (const slot of slots) cluster.set('A', slot, '');
  await cluster.converge();
  await cluster.run(1000);
  expect(cluster.voters()).toBe('AB');
  await cluster.remove('A', slots[0] ?? '');
  await cluster.until(() => cluster.voters() === 'ABC', 'C votes', 500);
});

test('client writes to node files do not affect the membership', async () => {
  const cluster = await Cluster.of('AB');
  const state = `/ctl/node/${idOf('B')}/state`;
  await cluster.write('A', state, 'mine');
  await cluster.write('A', `/ctl/node/${idOf('B')}/writable`, 'no');
  await cluster.run(3000);
  expect(cluster.body('A', state)).toBe('mine');
  expect(cluster.voters()).toBe('AB');
});

test('a voter whose slot is emptied becomes a spare, and is promoted again when a slot names it', async () => {
  const cluster = await Cluster.of('ABC');
  const leader = await cluster.newLeader();
  const out = leader === 'C' ? 'B' : 'C';
  const slot = `/ctl/cal/${'ABC'.indexOf(out)}`;
  await cluster.write('A', slot, '');
  await cluster.until(() => cluster.learners() === out, `${out} is a spare`);
  await cluster.run(3000);
  expect(cluster.learners()).toBe(out);
  expect(cluster.body(leader, slot)).toBe('');
  await cluster.write('A', slot, idOf(out));
  await cluster.until(() => cluster.voters().length === 3, `${out} votes again`);
});

test('reassigning the slot of a sole voter moves the cluster to the spare', async () => {
  const cluster = await Cluster.of('A');
  await cluster.attach('B');
  await cluster.write('A', '/ctl/cal/0', idOf('B'));
  await cluster.until(
    () => cluster.voters() === 'B' && cluster.learners() === 'A',
    'B is the only voter',
  );
  expect(cluster.slots()).toEqual({ 0: 'B' });
});

test('removes a dead spare, but gives a new one the full timeout to connect', async () => {
  const cluster = await Cluster.of('AB');
  await cluster.run(5000);
  // The spare is added long after the election, and never connects.
  await cluster.change({ kind: 'add', id: idOf('X'), address: 'X:8046' });
  await cluster.run(1500);
  expect(cluster.learners()).toBe('X');
  await cluster.until(() => cluster.learners() === '', 'X is dropped', 3000);
  await cluster.attach('C');
  cluster.isolate('C');
  await cluster.until(() => cluster.learners() === '', 'C is dropped', 5000);
  expect(cluster.voters()).toBe('AB');
});

test('a member that announces its old address again has time to respond before it is moved back', async () => {
  const cluster = await Cluster.of('AB', { controller: { silenceMs: 0 } });
  await cluster.attach('C');
  const id = idOf('C');
  const getAddress = () => cluster.status('A').membership.addresses.get(id);
  const address = getAddress();
  const peerUrls = ['http://mistyped:1'];
  const entries = [
    { memberId: 7n, peerUrls, addedAs: null, nodeId: id, addressWhenListed: address.toLowerCase() },
  ];
  const roster = { entries, removedNodeIds: [], removedAddresses: [] };
  cluster.propose('A', createRosterWrite(cluster.node('A').view(), roster));
  cluster.isolate('C');
  await cluster.until(() => getAddress() === 'mistyped:1', 'C is dialled at its listed address');
  await cluster.change({ kind: 'setAddress', id, address });
  await cluster.run(limits.memberUnresponsiveMs / 2);
  expect(getAddress()).toBe(address);
  await cluster.until(() => getAddress() === 'mistyped:1', 'C is moved back');
});
