import { describe, expect, test } from 'vitest';
import { ClusterError, limits } from '../../../src/base/index.ts';
import { readRoster } from '../../../src/core/roster/index.ts';
import { type InstanceOptions, loadingReason } from '../../../src/server/lifecycle/index.ts';
import {
  AnnouncedAddresses,
  resolveMovedSeeds,
} from '../../../src/server/lifecycle/seeds/moved.ts';
import { addressAt, Site } from '../data-directory/site.ts';

const seeds = [0, 1, 2].map(addressAt);
const elsewhere = addressAt(8);
const empty: Partial<InstanceOptions> = {
  seeds,
  seedUrls: new Map(seeds.map((seed) => [seed, `http://${seed}`])),
  followsMemberList: true,
  needsVacantAddress: true,
  silenceMs: 0,
};
const restored: Partial<InstanceOptions> = {
  ...empty,
  initialEtcdData: {
    path: 'db',
    description: 'revision 5, 0 keys',
    digest: 'digest',
    revision: 5,
    leases: [],
    readChunks: () => [],
  },
};

const countMembers = (site: Site, role: 'learners' | 'voters'): number =>
  site.machines[0].node?.status().raft.membership[role].length ?? 0;

const moments: Record<string, (site: Site) => boolean> = {
  'before the vote': (site) => site.world.nowMs > 1000,
  'after the vote': (site) => site.hasVoted(site.machines[1]),
  'after the bootstrap': (site) => Boolean(site.machines[0].node?.view().lineage),
  'after the first join': (site) => countMembers(site, 'learners') === 1,
  'during the promotion': (site) => countMembers(site, 'voters') === 2,
};

/** Starts the first two seeds, and kills one of them to give it another address. */
async function interrupt(options: Partial<InstanceOptions>, victim: number, moment: string) {
  const site = new Site();
  for (const machine of [site.addMachine(options), site.addMachine(options)]) site.launch(machine);
  await site.until(() => moments[moment](site));
  const moved = site.machines[victim];
  moved.kill();
  moved.address = elsewhere;
  return { site, moved };
}

async function expectServing(site: Site): Promise<void> {
  await site.untilHealthy();
  await site.write(1);
  for (const machine of site.machines) expect(await site.listLost(machine)).toEqual([]);
}

describe.each([
  ['the chosen one of the restored seeds', restored, 0],
  ['the chosen one of the empty seeds', empty, 0],
  ['a restored seed that votes', restored, 1],
])('if %s moves', (_, options, victim) => {
  test.each(Object.keys(moments))('%s, two seeds serve, and the third joins', async (moment) => {
    const { site, moved } = await interrupt(options, victim, moment);
    site.launch(moved);
    await expectServing(site);
    site.launch(site.addMachine(options));
    await expectServing(site);
  });

  test.each(Object.keys(moments))(
    '%s, a restart of all three forms one cluster',
    async (moment) => {
      const { site } = await interrupt(options, victim, moment);
      site.launch(site.addMachine(options));
      await site.pass(1000);
      for (const machine of site.machines) if (machine.state !== 'down') machine.kill();
      for (const machine of site.machines) site.launch(machine);
      await expectServing(site);
    },
  );
});

test.each([
  ['serves', (site: Site) => site.machines[1].node?.status().raft.membership.voters.length === 2],
  ['awaits its seeds', (site: Site) => Boolean(site.machines[1].node?.view().lineage)],
])('a moved seed takes its reservation in a cluster that %s', async (_, isReady) => {
  const { site, moved } = await interrupt(restored, 0, 'before the vote');
  // The second seed would vote for the first if one round of queries reached both others.
  await site.until(() =>
    site.lines.some((line) => /B info waiting .*for 10.0.0.1:8046 \(/.test(line)),
  );
  site.launch(site.addMachine(restored));
  await site.until(() => isReady(site));
  const listHolders = () => readRoster(site.machines[1].node.view()).entries.map((it) => it.nodeId);
  expect(listHolders()).toEqual([null]);
  site.launch(moved);
  await expectServing(site);
  await site.until(() => listHolders().join() === moved.nodeId);
});

test('a seed that has joined but received nothing finds the moved member after a restart', async () => {
  const site = new Site();
  const [moved, joiner] = [site.addMachine(empty), site.addMachine(empty)];
  for (const machine of site.machines) site.launch(machine);
  await site.until(() => joiner.isUp);
  expect(joiner.node.status().raft.lastPosition.index).toBe(0);
  for (const machine of site.machines) machine.kill();
  moved.address = elsewhere;
  for (const machine of site.machines) site.launch(machine);
  await expectServing(site);
});

test('a directory that has never run as a seed does not use the votes for one', async () => {
  const { site, moved } = await interrupt(restored, 0, 'after the vote');
  moved.loseDataDirectory();
  site.launch(moved);
  await site.pass(3 * limits.seedStartWaitMs);
  expect(site.machines.map(({ node }) => node.view().lineage)).toEqual([null, null]);
});

describe('resolveMovedSeeds', () => {
  const failure = (code = 'ERR_UNREACHABLE', message = 'refused') => ({
    kind: 'failed',
    error: new ClusterError(code, message),
  });
  const node = (nodeId: string, more = {}) => ({
    kind: 'responded',
    nodeId,
    belongsToCluster: false,
    seeds: ['a', 'b'],
    ...more,
  });
  const formerA = node('A', { formerSeed: 'a' });
  const member = node('A', { belongsToCluster: true });
  const resolve = (address: string, formerSeed: string | null, responses: object) =>
    resolveMovedSeeds(
      { address, nodeId: 'SELF', seeds: ['a', 'b'] },
      formerSeed,
      new Map(Object.entries(responses)),
    );

  test.each([
    ['another node runs', node('TWIN')],
    ['a node is loading', failure('ERR_UNREACHABLE', `503 ${loadingReason}`)],
    ['a node denies access', failure('ERR_ACCESS_DENIED')],
    ['another cluster runs', failure('ERR_WRONG_CLUSTER')],
  ])('replaces no seed at whose address %s', (_, a) => {
    expect(resolve('x', 'a', { a, b: node('B') }).address).toBe('x');
    for (const x of [formerA, member])
      expect([...resolve('b', null, { a, x }).responses]).toEqual([['a', a]]);
  });

  test('replaces a seed only with its sole claimant that has the same list', () => {
    const a = failure();
    const rival = node('TWIN', { formerSeed: 'a' });
    const getA = (others: object) => resolve('b', null, { a, ...others }).responses.get('a');
    expect(getA({ x: formerA })).toBe(formerA);
    expect(getA({ x: formerA, y: formerA })).toBe(formerA);
    expect(getA({ x: formerA, y: rival })).toBe(a);
    expect(getA({ x: { ...formerA, seeds: ['a', 'c'] } })).toBe(a);
    expect(resolve('x', 'a', { a }).address).toBe('a');
    expect(resolve('x', 'a', { a, y: rival }).address).toBe('x');
  });
});

test('a node keeps only the latest valid addresses that were announced', () => {
  const announced = new AnnouncedAddresses();
  const valid = Array.from({ length: limits.votersMax + 1 }, (_, i) => addressAt(i));
  for (const address of [...valid, valid.at(-1), 'no address', '']) announced.add(address);
  expect(announced.all).toEqual(valid.slice(1));
});
