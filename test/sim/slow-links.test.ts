// Members and clients behind links with little bandwidth.
import { expect, test } from 'vitest';
import { limits } from '../../src/base/index.ts';
import { write } from '../../src/sim/faults/cut-off.ts';
import { checkSlowLink } from '../../src/sim/faults/slow-links.ts';
import { calmSettings, clientsWay } from '../../src/sim/net/network.ts';
import { ByHand } from './by-hand.ts';

const rate = 32 * 1024;
/** Eight seconds at that rate. */
const size = 256 * 1024;
const large = new Uint8Array(size);

const termOf = (hand: ByHand) => hand.cluster.leader()?.node?.status().raft.term;
const wayTo = (hand: ByHand, from: string, to: string) =>
  hand.cluster.net.way(hand.machine(from).address, hand.machine(to).address);
const throttle = (hand: ByHand, name: string, bytesPerSecond = rate) =>
  hand.cluster.net.throttle(hand.machine(name).address, bytesPerSecond);

test.each([2, 3])('a slow voter of %i catches up and is not removed', async (voters) => {
  const hand = await ByHand.of(voters, { silenceMs: 1500 });
  await hand.done(checkSlowLink(hand.cluster, hand.cluster.machines));
  expect(hand.cluster.happened.slowLinkChecks).toBe(1);
  expect(hand.votes('B')).toBe(true);
});

test.each([
  ['the log', false],
  ['a snapshot', true],
])('a voter that restarts is sent %s once', async (_, smallLogs) => {
  const hand = await ByHand.of(3, { smallLogs });
  const term = termOf(hand);
  hand.stop('C');
  await hand.done(hand.client.set('/a', large, -1));
  await hand.done(hand.client.set('/b', large, -1));
  await hand.write('after', 3);
  await hand.pass(2000);
  throttle(hand, 'C');
  // Heartbeat replies are then in flight when the leader sends its probe.
  hand.cluster.net.settings = { ...calmSettings, delayMs: 80 };
  const before = wayTo(hand, 'A', 'C').sentBytes;
  hand.start('C');
  await hand.until(() => hand.machine('C').isUp && hand.areLevel(), 22_000);
  expect(wayTo(hand, 'A', 'C').sentBytes - before).toBeLessThan(2.5 * size);
  expect(hand.machine('C').node?.counts().snapshotsInstalled).toBe(smallLogs ? 1 : 0);
  expect(termOf(hand)).toBe(term);
});

test('a large write through a slow follower is forwarded once, and succeeds', async () => {
  const hand = await ByHand.of(3);
  throttle(hand, 'C');
  const before = wayTo(hand, 'C', 'A').sentBytes;
  write(hand.cluster, hand.machine('C'), 1, size);
  const counts = () => hand.machine('C').node?.counts();
  await hand.until(() => counts()?.proposalsWaiting === 0, 20_000);
  expect(counts()?.proposalsFailed).toBe(0);
  expect(wayTo(hand, 'C', 'A').sentBytes - before).toBeLessThan(1.2 * size);
});

test('closes a link that stalls or trickles in the middle of a message', async () => {
  for (const trickles of [false, true]) {
    const hand = await ByHand.of(3);
    throttle(hand, 'C', trickles ? 500 : rate);
    write(hand.cluster, hand.machine('A'), 1, size);
    await hand.pass(200);
    if (!trickles) hand.cut('AB', 'C');
    const from = hand.lines.length;
    await hand.pass((limits.peerQuietTimesMax + 1) * limits.peerQuietMs);
    expect(hand.lines.slice(from).join('\n')).toMatch(/C info link down.*no response to/);
  }
});

test('a client writes and reads a large value over a slow link', async () => {
  const hand = await ByHand.of(1);
  hand.cluster.net.throttle(clientsWay, rate);
  await hand.done(hand.client.set('/a', large, -1));
  expect((await hand.done(hand.client.get('/a')))?.body.length).toBe(size);
  expect(hand.cluster.net.way(clientsWay, hand.machine('A').address).sentBytes).toBeLessThan(
    1.1 * size,
  );
});

test('the timeout that a caller gives for one request is a fixed deadline', async () => {
  const hand = await ByHand.of(1);
  await hand.done(hand.client.set('/a', large, -1));
  hand.cluster.net.throttle(clientsWay, rate);
  const startMs = hand.world.nowMs;
  const answer = hand.done(hand.client.get('/a', { timeoutMs: 2000 }));
  await expect(answer).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
  expect(hand.world.nowMs - startMs).toBeCloseTo(2000, 0);
});

test('the log feed delivers a large entry over a slow link', async () => {
  const hand = await ByHand.of(1);
  const { lineage, raft } = hand.machine('A').node.status();
  await hand.done(hand.client.set('/a', large, -1));
  hand.cluster.net.throttle(clientsWay, rate);
  const after = { epochId: lineage.epochId, ...raft.last };
  let entries = [];
  // A response ends where the commit times differ, so read until the large entry arrives.
  while (!entries.some(({ length }) => length > size)) {
    const answer = await hand.done(hand.client.admin.entries(after));
    entries = answer.entries;
    after.index += entries.length;
    expect(entries.length).toBeGreaterThan(0);
  }
});
