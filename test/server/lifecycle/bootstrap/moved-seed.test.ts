// @slow
import { describe, expect, test } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import type { InstanceOptions } from '../../../../src/server/lifecycle/index.ts';
import { addressAt, Site } from '../../data-directory/site.ts';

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
    totalBytes: 0,
    revision: 5,
    leases: [],
    readChunks: () => [],
  },
};

const moments: Record<string, (site: Site) => boolean> = {
  'after the vote': (site) => site.hasVoted(site.machines[1]),
  'after the bootstrap': (site) => Boolean(site.machines[0].node?.view().lineage),
};

/** Starts the first two seeds, and kills the first to give it another address. */
async function interrupt(options: Partial<InstanceOptions>, moment: string) {
  const site = new Site();
  for (const machine of [site.addMachine(options), site.addMachine(options)]) site.launch(machine);
  await site.until(() => moments[moment](site));
  const moved = site.machines[0];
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
  ['restored', restored],
  ['empty', empty],
])('if the chosen one of the %s seeds moves', (_, options) => {
  test.each(Object.keys(moments))(
    '%s, the others name its address, where it then starts the cluster',
    async (moment) => {
      const { site, moved } = await interrupt(options, moment);
      site.launch(moved);
      site.launch(site.addMachine(options));
      await site.pass(3 * limits.seedStartWaitMs);
      const advice = `for ${seeds[0]}, which was chosen to bootstrap the cluster; start it with that address`;
      expect(site.lines.filter((line) => line.includes(advice))).not.toEqual([]);
      moved.kill();
      moved.address = seeds[0];
      site.launch(moved);
      await expectServing(site);
    },
  );
});

test('a leftover directory of a silent seed starts no second cluster from another address', async () => {
  const site = new Site();
  const [leftover, , late] = [
    site.addMachine(empty),
    site.addMachine(empty),
    site.addMachine(empty),
  ];
  site.launch(leftover);
  await site.pass(1000);
  leftover.kill();
  leftover.address = elsewhere;
  for (const machine of [leftover, late]) site.launch(machine);
  await site.pass(3 * limits.seedStartWaitMs);
  expect([leftover, late].map(({ node }) => node.view().lineage)).toEqual([null, null]);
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
