// @slow
import { expect, test } from 'vitest';
import { ScriptedFleet } from '../../sim/scripted-fleet.ts';
import { scale } from '../../support/scale.ts';

const options = { handsOverSlot: true, silenceMs: 0, minVoters: 1 };
const names = (machines) => machines.map(({ name }) => name);

async function stop(script, machines) {
  for (const machine of machines) machine.terminate();
  await script.until(() => machines.every(({ state }) => state === 'down'), 6000);
}

test.each([1, 3, 2, 5].slice(0, scale(4, 2)))(
  'all of %i voters hand over when they are stopped at once',
  async (count) => {
    const script = await ScriptedFleet.of(count, count, options);
    const { spares, voters } = script.fleet;
    await stop(script, voters);
    expect(names(script.fleet.voters)).toEqual(names(spares));
    expect(script.fleet.checkers.membership.voters).toHaveLength(count);
    expect(script.log.match(/slot handed over/g)).toHaveLength(count);
  },
);

test('one spare is enough for a rolling restart, after which no node is parked or new', async () => {
  const script = await ScriptedFleet.of(3, 1, options);
  const { fleet } = script;
  for (const voter of fleet.voters) {
    await stop(script, [voter]);
    expect(fleet.voters).toHaveLength(3);
    voter.start([]);
    await script.untilMembers(3, 1);
    expect(voter.everHostedNodeIds.size).toBe(1);
  }
  expect(fleet.checkers.membership.parked).toEqual([]);
});

test.each([
  ['there is no spare', 0, () => {}, /the cluster has no spare/],
  ['the spare has just died', 1, ({ spares }) => spares[0].cutPower(), /no spare is ready/],
  ['the spare is stopping', 1, ({ spares }) => spares[0].node.drain(), /no spare is ready/],
])('a voter keeps its slot if %s', async (_, spares, prepare, reason) => {
  const script = await ScriptedFleet.of(3, spares, options);
  const { voters } = script.fleet.checkers.membership;
  prepare(script.fleet);
  await stop(script, [script.fleet.leader]);
  expect(script.fleet.checkers.membership.voters).toEqual(voters);
  expect(script.log).toMatch(reason);
});

test('a spare that cannot reach a remaining voter gets no slot', async () => {
  const script = await ScriptedFleet.of(3, 1, options);
  const { leader, net, spares, voters } = script.fleet;
  const [leaving, staying] = voters.filter((voter) => voter !== leader);
  net.block(spares[0].address, staying.address);
  await script.pass(6000);
  await stop(script, [leaving]);
  expect(names(script.fleet.spares)).toEqual(names(spares));
});

test('without the option, a voter keeps its slot beside a spare', async () => {
  const script = await ScriptedFleet.of(3, 1);
  await stop(script, [script.fleet.leader]);
  expect(script.fleet.checkers.counts.replacements).toBe(0);
});
