import { expect, test } from 'vitest';
import { limits, soleMembership, utf8 } from '../../../src/base/index.ts';
import { createRosterWrite, listEtcdMembers, readRoster } from '../../../src/core/roster/index.ts';
import { emptyTree } from '../../../src/core/tree/index.ts';
import { decideRosterStep } from '../../../src/server/autopilot/roster-policy.ts';
import { canGrowTree } from '../../../src/server/node/refusals.ts';
import { idOf } from '../../support/cluster.ts';
import { Driver } from '../tree/driver.ts';

const [a, b] = [idOf('A'), idOf('B')];
const reservation = { memberId: 'ff', peerUrls: ['http://B:1'], addedAs: 'learner', nodeId: null };

/** Returns a state with the voter A, the learner B, and this roster. */
function stateWith(roster: object | string, addressOfB = 'b:1') {
  const text = typeof roster === 'string' ? roster : JSON.stringify({ epoch: 1, ...roster });
  const addresses = new Map([
    [a, 'a:1'],
    [b, addressOfB],
  ]);
  return {
    ...emptyTree(),
    lineage: { epoch: 1 },
    membership: { ...soleMembership(a, 'a:1'), learners: [b], addresses },
    files: new Map([
      ['/ctl/roster', { body: utf8(text) }],
      [`/ctl/node/${b}/etcd`, { body: utf8('http://b:2') }],
    ]),
  };
}

test('gives a reservation to the learner at its address, unless that node was removed', () => {
  const entries = [reservation];
  expect(listEtcdMembers(stateWith({ entries }))).toMatchObject([{ id: 255n, nodeId: b }]);
  expect(listEtcdMembers(stateWith({ entries, removedNodeIds: [b] }))).toMatchObject([
    { id: 255n, nodeId: null },
  ]);
});

test('drops reservations and removals in a new epoch, but keeps member ids', () => {
  const entries = [reservation, { ...reservation, memberId: '1', nodeId: a }];
  const state = stateWith({ epoch: 0, entries, removedNodeIds: [a], removedAddresses: ['a:1'] });
  expect(readRoster(state)).toMatchObject({
    entries: [{ memberId: 1n }],
    removedNodeIds: [],
    removedAddresses: [],
  });
});

test('dials an updated URL once the member is unresponsive, and lists it until the node moves elsewhere', () => {
  const entries = [
    { memberId: 'ff', nodeId: b, peerUrls: ['http://new:1'], addressWhenListed: 'b:1' },
  ];
  const decide = (silentMs, address, sinceChangeMs = 60_000) =>
    decideRosterStep(
      { voters: [a], learners: [b], otherMembers: new Map([[b, { silentMs }]]), sinceChangeMs },
      stateWith({ entries }, address),
    );
  expect(decide(10, 'b:1')).toBeNull();
  expect(decide(limits.memberUnresponsiveMs, 'b:1', 10)).toBeNull();
  expect(decide(limits.memberUnresponsiveMs, 'b:1').change).toEqual({
    kind: 'setAddress',
    id: b,
    address: 'new:1',
  });
  expect(decide(limits.memberUnresponsiveMs, 'other:1')).toBeNull();
  const urls = ['b:1', 'other:1'].flatMap(
    (at) => listEtcdMembers(stateWith({ entries }, at))[0].peerUrls,
  );
  expect(urls).toEqual(['http://new:1', 'http://other:1']);
});

test('parks a node that was added as a learner, so that it is not promoted automatically', () => {
  const otherMembers = new Map([[b, { silentMs: 0, caughtUpForMs: 1000 }]]);
  const decide = (parked) =>
    decideRosterStep(
      { voters: [a], learners: [b], parked, otherMembers, sinceChangeMs: 0 },
      stateWith({ entries: [{ ...reservation, nodeId: b }] }),
    );
  expect(decide([])?.change).toEqual({ kind: 'demote', id: b, park: true });
  expect(decide([b])).toBeNull();
});

test('a write of the roster fails if another one came first', () => {
  const driver = new Driver();
  driver.found();
  const roster = readRoster(driver.state);
  const [first, second] = [a, b].map((id) =>
    createRosterWrite(driver.state, { ...roster, removedNodeIds: [id] }),
  );
  expect(driver.command(first).reply).toMatchObject({ succeeded: true });
  expect(driver.command(second).reply).toMatchObject({ succeeded: false });
  expect(readRoster(driver.state).removedNodeIds).toEqual([a]);
});

test.each(['', 'null', { entries: 7 }, { entries: [null, { ...reservation, memberId: 'x' }] }])(
  'ignores the malformed roster %j',
  (roster) => {
    expect(readRoster(stateWith(roster)).entries).toEqual([]);
  },
);

test('can be written in a full cluster', () => {
  const state = stateWith({});
  expect(canGrowTree(createRosterWrite(state, readRoster(state)))).toBe(false);
});

test('E4: never gives one member id to two nodes', () => {
  const state = stateWith({ entries: [reservation, { ...reservation, nodeId: a }] });
  const roster = readRoster(state);
  expect(roster.entries).toHaveLength(1);
  const entries = [...roster.entries, { ...roster.entries[0], nodeId: a }];
  expect(() => createRosterWrite(state, { ...roster, entries })).toThrow('E4');
});
