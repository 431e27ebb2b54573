// @slow
// Members and clients behind links with little bandwidth.
import { expect, test } from 'vitest';
import { proposeWrites } from '../../sim/faults/cut-off.ts';
import { checkSlowLink } from '../../sim/faults/slow-links.ts';
import { calmSettings, clientsAddress } from '../../sim/net/network.ts';
import { limits } from '../../src/base/index.ts';
import { pickColumns } from '../support/scale.ts';
import { ScriptedCluster } from './by-hand.ts';

const rate = 32 * 1024;
/** A value of this size takes eight seconds to send at `rate`. */
const size = 256 * 1024;
const large = new Uint8Array(size);

const getTerm = (script: ScriptedCluster) => script.cluster.findLeader()?.node?.status().raft.term;
const getRoute = (script: ScriptedCluster, from: string, to: string) =>
  script.cluster.net.getRoute(script.machine(from).address, script.machine(to).address);
const throttle = (script: ScriptedCluster, name: string, bytesPerSecond = rate) =>
  script.cluster.net.throttle(script.machine(name).address, bytesPerSecond);

test.each(pickColumns([2, 3], 0))(
  'in a cluster of %i voters, a voter behind a slow link catches up and is not removed',
  async (voters) => {
    const script = await ScriptedCluster.of(voters, { silenceMs: 1500 });
    await script.done(checkSlowLink(script.cluster, script.cluster.machines));
    expect(script.cluster.coverageCounts.slowLinkChecks).toBe(1);
    expect(script.votes('B')).toBe(true);
  },
);

test.each([
  ['the log', false],
  ['a snapshot', true],
])('a voter that restarts behind a slow link is sent %s only once', async (_, smallLogs) => {
  const script = await ScriptedCluster.of(3, { smallLogs });
  const term = getTerm(script);
  script.stop('C');
  // Overwrites make a snapshot cheaper than the log.
  for (let i = 0; i < (smallLogs ? 8 : 1); i++) await script.done(script.client.set('/a', large));
  await script.done(script.client.set('/b', large));
  await script.write('after', 3);
  await script.pass(2000);
  throttle(script, 'C');
  // Heartbeat replies are then in flight when the leader sends its probe.
  script.cluster.net.settings = { ...calmSettings, delayMs: 80 };
  const before = getRoute(script, 'A', 'C').sentBytes;
  script.start('C');
  await script.until(() => script.machine('C').isUp && script.haveCaughtUp(), 22_000);
  expect(getRoute(script, 'A', 'C').sentBytes - before).toBeLessThan(2.5 * size);
  expect(script.machine('C').node?.counts().snapshotsInstalled).toBe(smallLogs ? 1 : 0);
  expect(getTerm(script)).toBe(term);
});

test('a large write through a slow follower is forwarded once, and succeeds', async () => {
  const script = await ScriptedCluster.of(3);
  throttle(script, 'C');
  const before = getRoute(script, 'C', 'A').sentBytes;
  proposeWrites(script.cluster, script.machine('C'), 1, size);
  const counts = () => script.machine('C').node?.counts();
  await script.until(() => counts()?.proposalsWaiting === 0, 20_000);
  expect(counts()?.proposalsFailed).toBe(0);
  expect(getRoute(script, 'C', 'A').sentBytes - before).toBeLessThan(1.2 * size);
});

test('closes a link that stalls or trickles in the middle of a message', async () => {
  for (const trickles of [false, true]) {
    const script = await ScriptedCluster.of(3);
    throttle(script, 'C', trickles ? 500 : rate);
    proposeWrites(script.cluster, script.machine('A'), 1, size);
    await script.pass(200);
    if (!trickles) script.cut('AB', 'C');
    const from = script.lines.length;
    await script.pass((limits.peerIdleIntervalsMax + 1) * limits.peerIdleMs);
    expect(script.lines.slice(from).join('\n')).toMatch(/C info link down.*no response to/);
  }
});

test('a client writes and reads a large value over a slow link', async () => {
  const script = await ScriptedCluster.of(1);
  script.cluster.net.throttle(clientsAddress, rate);
  await script.done(script.client.set('/a', large));
  expect((await script.done(script.client.get('/a')))?.body.length).toBe(size);
  expect(
    script.cluster.net.getRoute(clientsAddress, script.machine('A').address).sentBytes,
  ).toBeLessThan(1.1 * size);
});

test('the timeout that a caller gives for one request is a fixed deadline', async () => {
  const script = await ScriptedCluster.of(1);
  await script.done(script.client.set('/a', large));
  script.cluster.net.throttle(clientsAddress, rate);
  const startMs = script.world.nowMs;
  const response = script.done(script.client.get('/a', { timeoutMs: 2000 }));
  await expect(response).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
  expect(script.world.nowMs - startMs).toBeCloseTo(2000, 0);
});

test('the log feed delivers a large entry over a slow link', async () => {
  const script = await ScriptedCluster.of(1);
  const { lineage, raft } = script.machine('A').node.status();
  await script.done(script.client.set('/a', large));
  script.cluster.net.throttle(clientsAddress, rate);
  const after = { epochId: lineage.epochId, ...raft.lastPosition };
  let entries = [];
  // A response ends where the commit times differ, so read until the large entry arrives.
  while (!entries.some(({ length }) => length > size)) {
    const response = await script.done(script.client.admin.entries(after));
    entries = response.entries;
    after.index += entries.length;
    expect(entries.length).toBeGreaterThan(0);
  }
});
