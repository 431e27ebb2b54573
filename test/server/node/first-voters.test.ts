import { expect, test } from 'vitest';
import { soleMembership } from '../../../src/base/index.ts';
import { nextEpoch } from '../../../src/server/lifecycle/index.ts';
import { countMissingVoters } from '../../../src/server/node/writes/first-voters.ts';
import { idOf } from '../../support/cluster.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { FakeLogCluster } from '../backup/fake-log-cluster.ts';

test.each([
  { seeds: 3, slots: 3, awaitsSeeds: true, missing: 1 },
  { seeds: 5, slots: 5, awaitsSeeds: true, missing: 2 },
  { seeds: 5, slots: 2, awaitsSeeds: true, missing: 1 },
  { seeds: 3, slots: 1, awaitsSeeds: true, missing: 0 },
  { seeds: 1, slots: 3, awaitsSeeds: true, missing: 0 },
  { seeds: 3, slots: 3, awaitsSeeds: false, missing: 0 },
])(
  'a new epoch with $seeds seeds and $slots slots lacks $missing voters (awaitsSeeds: $awaitsSeeds)',
  ({ seeds, slots, awaitsSeeds, missing }) => {
    const lost = new FakeLogCluster(new FakeClock());
    for (let slot = 0; slot < slots; slot++) lost.set(`/ctl/cal/${slot}`, '');
    const state = nextEpoch(lost.state, {
      term: lost.state.appliedTerm,
      membership: soleMembership(idOf('B'), 'b:1'),
      lineage: { ...lost.lineage, epoch: 2 },
      keySpaces: [],
      awaitsSeeds,
    });
    expect(countMissingVoters(state, seeds)).toBe(missing);
  },
);

test('a forced epoch does not wait for the seeds that its only voter was still awaiting', () => {
  const lost = new FakeLogCluster(new FakeClock());
  for (let slot = 0; slot < 3; slot++) lost.set(`/ctl/cal/${slot}`, '');
  const options = { term: 1, membership: soleMembership(idOf('B'), 'b:1'), keySpaces: [] };
  const lineage = (epoch) => ({ ...lost.lineage, epoch });
  const awaiting = nextEpoch(lost.state, { ...options, lineage: lineage(2), awaitsSeeds: true });
  expect(countMissingVoters(awaiting, 3)).toBe(1);
  expect(countMissingVoters(nextEpoch(awaiting, { ...options, lineage: lineage(3) }), 3)).toBe(0);
});
