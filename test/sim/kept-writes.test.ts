// @slow
// After a revert, each acknowledged write is in the cluster, or in a copy that raises the alarm.
import { afterEach, describe, expect, test, vi } from 'vitest';
import { proposeWrites } from '../../sim/faults/cut-off.ts';
import { limits } from '../../src/base/index.ts';
import { Node } from '../../src/server/node/index.ts';
import { RevertGuard } from '../../src/server/node/reverts/revert-guard.ts';
import { pickShare } from '../support/scale.ts';
import { ScriptedCluster } from './by-hand.ts';

afterEach(() => vi.restoreAllMocks());

const start = (script, names) => {
  for (const name of names) script.start(name);
};

async function copyAndRestart(script, name) {
  script.stop(name);
  const copy = script.copy(name);
  script.start(name);
  await script.until(() => script.machine(name).isUp && script.haveCaughtUp());
  return copy;
}

async function settle(script, names) {
  await script.pass(15_000);
  await script.until(() => [...names].every((name) => script.votes(name)) && script.haveCaughtUp());
}

/** Writes until the logs have been compacted, so that a node from before needs a snapshot. */
async function compact(script, prefix) {
  await script.write(prefix);
  for (let i = 0; i < 40; i++)
    await script.done(script.client.set(`/${prefix}/filler`, new Uint8Array(8000)));
  await script.pass(2000);
}

/** Returns, for each prefix, whether it is in the cluster or only in a copy that raises the alarm. */
async function locate(script, ...prefixes) {
  const aside = Object.values(await script.unmerged()).flat();
  const places = [];
  for (const prefix of prefixes)
    places.push(
      (await script.read(prefix)) ? 'cluster' : aside.includes(prefix) ? 'aside' : 'lost',
    );
  return places;
}

describe('a reverted voter has formed a quorum with one that was absent', () => {
  async function fork(seed, { isCompacted = false, isRestarted = false, voters = 3 } = {}) {
    const script = await ScriptedCluster.of(voters, { smallLogs: isCompacted }, seed);
    const [absent, holders] = voters === 3 ? ['B', 'C'] : ['BD', 'CE'];
    script.stop(...absent);
    const copy = await copyAndRestart(script, 'A');
    await (isCompacted ? compact(script, 'first') : script.write('first'));
    script.cutPower('A', ...holders);
    script.putBack('A', copy);
    start(script, `A${absent}`);
    await script.until(() => script.leader !== null);
    await (isCompacted ? compact(script, 'second') : script.write('second'));
    if (isRestarted) {
      script.stop('A', ...absent);
      start(script, `A${absent}`);
    }
    start(script, holders);
    await settle(script, `A${absent}${holders}`);
    return script;
  }

  const variants = [
    {},
    { isRestarted: true },
    { isCompacted: true, isRestarted: true },
    { isCompacted: true, voters: 5 },
  ];

  // Only the first case meets a snapshot with a contested log, so it is not sampled.
  test.each([{ isCompacted: true }, ...pickShare(variants, 4)])(
    'the cluster serves one history, and keeps the other (%j)',
    async (options) => {
      const winners = new Set();
      // The terms of the two histories are random, and decide which one wins.
      for (let seed = 1; winners.size < 2; seed++) {
        expect(seed).toBeLessThan(20);
        const script = await fork(seed, options);
        const places = await locate(script, 'first', 'second');
        expect(places.toSorted()).toEqual(['aside', 'cluster']);
        await script.write('after');
        winners.add(places[0]);
      }
    },
  );

  test('an ordinary catching up sets nothing aside once the nodes have settled', async () => {
    const script = await fork(1, { isCompacted: true });
    await script.pass(limits.revertSettleMs + 5000);
    const before = await script.unmerged();
    const name = ['A', 'B', 'C'].find((each) => each !== script.leader);
    script.stop(name);
    await compact(script, 'later');
    const from = script.lines.length;
    script.start(name);
    await settle(script, 'ABC');
    expect(script.lines.slice(from).join('\n')).toContain(`${name} info snapshot installed`);
    expect(await script.unmerged()).toEqual(before);
  });
});

test.each([false, true])(
  'a spare keeps the writes that reverted voters have abandoned in its absence (compacted: %s)',
  async (isCompacted) => {
    const script = await ScriptedCluster.of(2, { smallLogs: isCompacted });
    script.cluster.addMachine()?.start(['a:1']);
    await script.until(() => script.machine('C').isUp && script.haveCaughtUp());
    const ofA = await copyAndRestart(script, 'A');
    const ofB = await copyAndRestart(script, 'B');
    await script.write('w');
    await script.until(() => script.haveCaughtUp());
    script.cutPower('A', 'B', 'C');
    script.putBack('A', ofA);
    script.putBack('B', ofB);
    start(script, 'AB');
    await script.until(() => script.leader !== null);
    await (isCompacted ? compact(script, 'next') : script.write('next'));
    await script.pass(limits.revertSettleMs + 5000);
    script.start('C');
    await settle(script, 'AB');
    expect(await locate(script, 'w', 'next')).toEqual(['aside', 'cluster']);
  },
);

test('voters without a leader keep their writes if a directory of a copied cluster overrules them', async () => {
  const script = await ScriptedCluster.of(3);
  const run = async (names, copies, prefix) => {
    for (const name of names) script.putBack(name, copies[name]);
    start(script, names);
    await script.write(prefix);
    await script.pass(1000);
    script.stop(...names);
    return {
      ...copies,
      ...Object.fromEntries([...names].map((name) => [name, script.copy(name)])),
    };
  };
  script.stop('A', 'B', 'C');
  const images = { A: script.copy('A'), B: script.copy('B'), C: script.copy('C') };
  const real = await run('AB', images, 'real');
  let copies = await run('ABC', images, 'copy');
  for (let i = 0; i < 4; i++) copies = await run('BC', copies, 'copy');
  for (const [name, copy] of Object.entries({ ...real, C: copies.C })) script.putBack(name, copy);
  start(script, 'CAB');
  await settle(script, 'ABC');
  expect((await locate(script, 'real', 'copy')).toSorted()).toEqual(['aside', 'cluster']);
});

describe('no alarm is raised', () => {
  test.each(['C', 'BC'])(
    'for directories that are merely behind a compacted log (%s)',
    async (names) => {
      const script = await ScriptedCluster.of(3, { smallLogs: true });
      const copies = [];
      for (const name of names) copies.push([name, await copyAndRestart(script, name)]);
      await compact(script, 'w');
      script.stop(...names);
      for (const [name, copy] of copies) script.putBack(name, copy);
      start(script, names);
      await settle(script, 'ABC');
      expect([await script.read('w'), await script.unmerged()]).toEqual(['w', {}]);
    },
  );

  test.each(['overwritten', 'removed'])(
    'for a former leader whose unacknowledged entries are %s',
    async (fate) => {
      const script = await ScriptedCluster.of(3);
      const name = script.leader;
      const last = () => script.machine(name).node.status().raft.lastPosition.index;
      await script.write('w');
      const committed = last();
      script.cut(name, 'ABC'.replace(name, ''));
      proposeWrites(script.cluster, script.machine(name), 3);
      await script.until(() => last() > committed && ![null, name].includes(script.leader));
      script.stop(name);
      if (fate === 'removed') await script.remove(name);
      await script.write('next');
      script.heal();
      script.start(name);
      await settle(script, 'ABC');
      expect(await script.unmerged()).toEqual({});
      expect(script.machine(name).disk.directoryTree.find('aside') !== null).toBe(
        fate === 'removed',
      );
    },
  );
});

test('an intact voter whose entries conflict after a revert may leave below the minimum of voters', async () => {
  const script = await ScriptedCluster.of(3, { silenceMs: 60_000, minVoters: 3 });
  const [name, reverted] = [...'ABC'].filter((each) => each !== script.leader);
  const revertedId = script.id(reverted);
  const copy = await copyAndRestart(script, reverted);
  script.stop(reverted);
  script.putBack(reverted, copy);
  script.start(reverted);
  await script.until(() => script.votes(reverted) && script.id(reverted) !== revertedId);
  const id = script.id(name);
  const { heartbeatAndTryActivate } = RevertGuard.prototype;
  vi.spyOn(RevertGuard.prototype, 'heartbeatAndTryActivate').mockImplementation(function (nowMs) {
    // A node knows the addresses of all members except its own.
    const isIntact = !this.otherMemberAddresses().includes(script.machine(name).address);
    if (isIntact && script.id(name) === id) this.onConflict('contested');
    return heartbeatAndTryActivate.call(this, nowMs);
  });
  await script.until(() => script.votes(name) && script.id(name) !== id);
  expect([...'ABC'].every((each) => script.votes(each))).toBe(true);
});

test('a node does not leave while its request to attach may still add it', async () => {
  const script = await ScriptedCluster.of(3);
  script.cluster.addMachine()?.start(['a:1']);
  await script.until(() => script.machine('D').isUp && script.haveCaughtUp());
  const copy = await copyAndRestart(script, 'D');
  const id = script.id('D');
  script.stop('D');
  await script.remove('D');
  script.putBack('D', copy);
  // The node reaches no peer, and asks to attach again. The leader is slow to add it.
  const { changeMembership } = Node.prototype;
  let isAsking = false;
  vi.spyOn(Node.prototype, 'changeMembership').mockImplementation(async function (change, at) {
    if (change.kind === 'add' && change.id === id) {
      isAsking = true;
      // The handshakes resume at once, instead of after their backoff.
      detectorOfD.onConflict('contested');
    }
    if (change.kind === 'add') await new Promise((resolve) => script.world.after(2500, resolve));
    return changeMembership.call(this, change, at);
  });
  const { onReport } = RevertGuard.prototype;
  vi.spyOn(RevertGuard.prototype, 'onReport').mockImplementation(function (peer, ...rest) {
    const isOfD = peer === id || this === detectorOfD;
    return isOfD && !isAsking ? 'not yet' : onReport.call(this, peer, ...rest);
  });
  let detectorOfD;
  const { encodeReport } = RevertGuard.prototype;
  vi.spyOn(RevertGuard.prototype, 'encodeReport').mockImplementation(function (...args) {
    const bytes = encodeReport.apply(this, args);
    if (this.awaitedConfirmers !== null) detectorOfD = this;
    return bytes;
  });
  script.start('D');
  await script.until(() => isAsking);
  await script.pass(15_000);
  expect(script.id('D')).not.toBe(id);
  expect(script.cluster.findLeader().node.status().raft.membership.addresses.has(id)).toBe(false);
});
