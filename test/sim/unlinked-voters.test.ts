// @slow
import { expect, test } from 'vitest';
import { summariseCluster } from '../../src/operations/status/cluster-status.ts';
import { pickColumns } from '../support/scale.ts';
import { ScriptedFleet } from './scripted-fleet.ts';

async function readStatus(script) {
  const { fleet } = script;
  const responsesByAddress = new Map();
  for (const machine of fleet.voters) {
    const health = await script.done(fleet.createClient([machine]).admin.health());
    responsesByAddress.set(machine.address, { kind: 'health', health, clockOffset: null });
  }
  const freshestHealth = responsesByAddress.get(fleet.leader.address).health;
  return summariseCluster({ freshestHealth, responsesByAddress });
}

test.each(
  pickColumns(
    [
      [3, 0],
      [5, 1],
    ],
    0,
  ),
)('%i voters are degraded while two followers have no link', async (count, failureTolerance) => {
  const script = await ScriptedFleet.of(count);
  const { leader, net, voters } = script.fleet;
  const [a, b] = voters.filter((voter) => voter !== leader);
  net.block(a.address, b.address);
  await script.pass(20_000);
  const status = await readStatus(script);
  expect(status).toMatchObject({
    verdict: 'degraded',
    failureTolerance,
    problems: [{ name: 'voters-unlinked' }],
  });
  for (const { address, nodeId } of [a, b])
    expect(status.why[0]).toContain(`${nodeId} at ${address}`);
  net.healAll();
  await script.pass(2500);
  expect(await readStatus(script)).toMatchObject({
    verdict: 'healthy',
    failureTolerance: count >> 1,
  });
});

test('a dead voter is reported as unresponsive, and not as unlinked', async () => {
  const script = await ScriptedFleet.of(3, 0, { silenceMs: 0 });
  const { leader, voters } = script.fleet;
  voters.find((voter) => voter !== leader).kill();
  const names = new Set();
  for (let i = 0; i < 60; i++) {
    await script.pass(100);
    for (const { name } of leader.evaluateClusterHealth().alarms) names.add(name);
  }
  expect([...names]).toEqual(['voter-silent']);
});

test('a dead voter is replaced by a spare that reaches the other voters', async () => {
  const script = await ScriptedFleet.of(3, 1);
  const { leader, net, spares, voters } = script.fleet;
  const [dead, follower] = voters.filter((voter) => voter !== leader);
  const [linked] = script.start(1);
  net.block(spares[0].address, follower.address);
  await script.pass(6000);
  dead.kill();
  await script.untilMembers(3, 1);
  expect(script.fleet.voters.map(({ name }) => name)).toContain(linked.name);
});
