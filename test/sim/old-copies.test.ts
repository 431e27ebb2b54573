// @slow
// Tests members that are rolled back to an outdated copy of their data directory.
import { describe, expect, test, vi } from 'vitest';
import type { OldCopy } from '../../sim/cluster.ts';
import { limits, type NodeId } from '../../src/base/index.ts';
import { ScriptedCluster } from './by-hand.ts';

/**
 * Stops a node, copies its data directory and restarts it, so that the running peers know of a
 * start that the copy does not record.
 */
async function copyAndRestart(script: ScriptedCluster, name: string) {
  script.stop(name);
  const copy = script.copy(name);
  script.start(name);
  await script.until(() => script.machine(name).isUp && script.haveCaughtUp());
  return copy;
}

/** Stops a node and restarts it on an earlier copy of its data directory. */
function restartOnCopy(script: ScriptedCluster, name: string, copy: OldCopy) {
  script.stop(name);
  script.putBack(name, copy);
  script.start(name);
}

const votesUnderNewId = (script: ScriptedCluster, name: string, id: NodeId) =>
  script.votes(name) && script.id(name) !== id;

test('a voter that has started more often than its boot history records keeps its id, and a rollback is still detected', async () => {
  const script = await ScriptedCluster.of(3);
  const id = script.id('C');
  let copy: OldCopy;
  for (let i = 0; i < limits.startsKept + 2; i++) copy = await copyAndRestart(script, 'C');
  script.stop('B');
  await script.write('w');
  expect(script.id('C')).toBe(id);
  script.start('B');
  await script.until(() => script.machine('B').isUp && script.haveCaughtUp());
  restartOnCopy(script, 'C', copy);
  await script.until(() => votesUnderNewId(script, 'C', id));
});

describe('a voter on an outdated copy of its data directory', () => {
  test('rejoins under a new id and counts towards the quorum', async () => {
    const script = await ScriptedCluster.of(3);
    const copy = await copyAndRestart(script, 'C');
    const id = script.id('C');
    await script.write('w', 100);
    restartOnCopy(script, 'C', copy);
    await script.until(() => votesUnderNewId(script, 'C', id));
    script.stop('B');
    await script.write('after');
    expect(await script.read('w', 99)).toBe('w');
    expect(script.cluster.rollbackChecker.permanentLossReason).toBe(null);
    expect(await script.unmerged()).toEqual({});
  });

  test('does not form a quorum with a peer that detects the rollback', async () => {
    const script = await ScriptedCluster.of(3);
    const copy = await copyAndRestart(script, 'C');
    script.cut('B', 'AC');
    await script.write('w');
    script.stop('A', 'C');
    script.heal();
    restartOnCopy(script, 'C', copy);
    await script.pass(4000);
    expect(script.leader).toBe(null);
    script.start('A');
    expect(await script.read('w')).toBe('w');
    expect(script.cluster.rollbackChecker.permanentLossReason).toBe(null);
    expect(await script.unmerged()).toEqual({});
  });

  test('forms a quorum with a peer that cannot detect the rollback, which loses later writes', async () => {
    const script = await ScriptedCluster.of(3);
    script.stop('B');
    const copy = await copyAndRestart(script, 'C');
    await script.write('w');
    script.stop('A');
    restartOnCopy(script, 'C', copy);
    script.start('B');
    await script.until(() => script.leader !== null);
    await script.write('next');
    expect(await script.read('w')).toBe(null);
    script.start('A');
    await script.until(
      () => ['A', 'B', 'C'].every((name) => script.votes(name)) && script.haveCaughtUp(),
    );
    expect(await script.read('next')).toBe('next');
  });

  test('becomes leader without entries that a peer has committed, and that peer rejoins under a new id', async () => {
    const script = await ScriptedCluster.of(3);
    const copies = ['A', 'B'].map((name) => script.copy(name));
    const id = script.id('C');
    await script.write('w');
    await script.until(() => script.haveCaughtUp());
    script.stop('A', 'B');
    script.cut('C', 'AB');
    script.putBack('A', copies[0]);
    script.putBack('B', copies[1]);
    script.start('A');
    script.start('B');
    await script.until(() => ['A', 'B'].includes(script.leader));
    await script.write('next', 20);
    script.heal();
    await script.until(() => votesUnderNewId(script, 'C', id));
    expect(await script.read('next')).toBe('next');
    expect(await script.unmerged()).toEqual({ C: ['w'] });
  });

  test('is detected as outdated even after it has restarted so often that its boot number exceeds the one that its peers know', async () => {
    const script = await ScriptedCluster.of(5);
    script.stop('B');
    const copy = await copyAndRestart(script, 'C');
    const id = script.id('C');
    await script.write('w');
    script.stop('A', 'D', 'E');
    script.start('B');
    for (let i = 0; i < 3; i++) {
      restartOnCopy(script, 'C', i === 0 ? copy : script.copy('C'));
      await script.pass(1500);
    }
    for (const name of ['A', 'D', 'E']) script.start(name);
    await script.until(() => votesUnderNewId(script, 'C', id));
    expect(await script.read('w')).toBe('w');
    expect(script.cluster.rollbackChecker.permanentLossReason).toBe(null);
    expect(await script.unmerged()).toEqual({});
  });

  test('is detected as outdated from what its peers have persisted, even if it did not restart after the copy was taken', async () => {
    const script = await ScriptedCluster.of(3);
    const copy = script.copy('C');
    const id = script.id('C');
    for (let i = 0; i < 3; i++) {
      await script.write(`w${i}`, 20);
      await script.pass(10_000);
    }
    script.cutPower('A', 'B', 'C');
    script.putBack('C', copy);
    for (const name of ['A', 'B', 'C']) script.start(name);
    await script.until(() => votesUnderNewId(script, 'C', id));
    expect(await script.read('w2', 19)).toBe('w2');
    expect(script.cluster.rollbackChecker.permanentLossReason).toBe(null);
    expect(await script.unmerged()).toEqual({});
  });

  test('keeps its vote but reports possible data loss if the only other voter needs it for a quorum', async () => {
    const script = await ScriptedCluster.of(2);
    const copy = await copyAndRestart(script, 'B');
    const id = script.id('B');
    await script.write('w', 20);
    restartOnCopy(script, 'B', copy);
    await script.write('after');
    expect(script.leader).toBe('A');
    expect(script.id('B')).toBe(id);
    expect(await script.read('w', 19)).toBe('w');
    expect(script.cluster.rollbackChecker.permanentLossReason).toBe(null);
    expect(await script.unmerged()).toEqual({});
  });

  test('waits for all voters if all were rolled back, and the longest log wins', async () => {
    const script = await ScriptedCluster.of(3);
    const copies: [string, OldCopy][] = [];
    for (const name of ['A', 'B', 'C']) {
      await script.write(`before${name}`);
      await script.until(() => script.haveCaughtUp());
      copies.push([name, script.copy(name)]);
      await script.pass(25_000);
    }
    await script.write('w');
    script.stop('A', 'B', 'C');
    const id = script.id('C');
    for (const [name, copy] of copies) script.putBack(name, copy);
    script.start('A');
    script.start('B');
    const from = script.lines.length;
    await script.pass(4000);
    expect(script.leader).toBe(null);
    expect(script.lines.slice(from).some((line) => line.includes(id) && /wait/i.test(line))).toBe(
      true,
    );
    script.start('C');
    await script.until(() => script.leader !== null);
    expect(script.leader).toBe('C');
    expect(await script.read('beforeC')).toBe('beforeC');
    expect(await script.read('w')).toBe(null);
  });

  test('is detected as outdated by a single peer in a cluster of five, even a peer that it connects to late', async () => {
    const script = await ScriptedCluster.of(5);
    script.stop('B', 'E');
    const copy = await copyAndRestart(script, 'C');
    const id = script.id('C');
    await script.write('w');
    script.stop('A', 'C');
    script.start('B');
    script.start('E');
    await script.until(() => script.haveCaughtUp());
    script.cut('C', 'D');
    restartOnCopy(script, 'C', copy);
    await script.pass(3000);
    expect(script.leader).not.toBe('C');
    script.heal();
    await script.until(() => votesUnderNewId(script, 'C', id));
    expect(await script.read('w')).toBe('w');
  });

  test('first contacts its attach addresses if the copy dates from when it was the sole member', async () => {
    const script = await ScriptedCluster.of(1);
    await script.pass(100);
    const copy = await copyAndRestart(script, 'A');
    const id = script.id('A');
    await script.join();
    await script.join();
    await script.write('w');
    restartOnCopy(script, 'A', copy);
    await script.until(() => votesUnderNewId(script, 'A', id));
    expect(await script.read('w')).toBe('w');
    expect(script.cluster.rollbackChecker.permanentLossReason).toBe(null);
    expect(await script.unmerged()).toEqual({});
  });

  test('finds its peers through its attach addresses if it was the sole member and has moved', async () => {
    const script = await ScriptedCluster.of(1);
    await script.pass(100);
    const copy = await copyAndRestart(script, 'A');
    await script.join();
    await script.write('w');
    script.cluster.killAndChangeAddresses([script.machine('A')]);
    script.putBack('A', copy);
    script.start('A');
    await script.until(
      () => script.machine('A').isUp && script.leader !== null && script.haveCaughtUp(),
    );
    expect(await script.read('w')).toBe('w');
    expect(script.cluster.rollbackChecker.permanentLossReason).toBe(null);
    expect(await script.unmerged()).toEqual({});
  });

  test('gets a new id if it was the sole member and the original is still running', async () => {
    const script = await ScriptedCluster.of(1);
    await script.pass(100);
    const id = script.id('A');
    const copy = script.copy('A');
    await script.join();
    script.cluster.addMachine();
    script.putBack('C', copy);
    script.start('C');
    await script.until(
      () => script.machine('C').isUp && script.id('C') !== id && script.haveCaughtUp(),
    );
    expect(script.machine('A').node.status().raft.membership.addresses.get(id)).toBe('a:1');
  });

  test('looks for a spare that has moved before becoming leader as the sole voter', async () => {
    const script = await ScriptedCluster.of(1);
    script.cluster.addMachine()?.start(['a:1']);
    await script.until(() => script.machine('B').isUp && script.haveCaughtUp());
    const copy = await copyAndRestart(script, 'A');
    await script.write('w');
    await script.until(() => script.haveCaughtUp());
    script.stop('A', 'B');
    script.cluster.killAndChangeAddresses([script.machine('A'), script.machine('B')]);
    script.putBack('A', copy);
    script.start('B');
    script.start('A');
    await script.until(() =>
      script.lines.some((line) => / A error this data directory is/.test(line)),
    );
    expect(script.leader).toBe(null);
    expect(script.cluster.rollbackChecker.permanentLossReason).toBe(null);
    expect(await script.unmerged()).toEqual({});
  });

  test.each([1, 7, 8, 12])(
    'yields to the newer original when both start at the same time (seed %i)',
    async (seed) => {
      const script = await ScriptedCluster.of(1, {}, seed);
      await script.pass(100);
      const id = script.id('A');
      const copy = script.copy('A');
      await script.write('w');
      script.stop('A');
      script.start('A');
      await script.write('x');
      script.stop('A');
      script.cluster.addMachine();
      script.putBack('B', copy);
      script.start('B', ['a:1']);
      script.start('A', ['b:1']);
      await script.until(
        () => script.machine('B').isUp && script.id('B') !== id && script.leader === 'A',
      );
      expect(await script.read('x')).toBe('x');
      expect(script.cluster.rollbackChecker.permanentLossReason).toBe(null);
      expect(await script.unmerged()).toEqual({});
    },
  );

  test('rejoins under a new id during a membership change, and again after its removal', async () => {
    // Its latest id is lost with the data directory, and is removed like any unresponsive node.
    const script = await ScriptedCluster.of(4, { silenceMs: 1500 });
    const copy = await copyAndRestart(script, 'C');
    const id = script.id('C');
    await script.write('w');
    const removed = script.remove('D');
    restartOnCopy(script, 'C', copy);
    await removed;
    await script.until(() => votesUnderNewId(script, 'C', id));
    const next = script.id('C');
    await script.remove('C');
    await script.until(() => votesUnderNewId(script, 'C', next));
    restartOnCopy(script, 'C', copy);
    await script.until(() => votesUnderNewId(script, 'C', id));
    expect(await script.read('w')).toBe('w');
    expect(script.cluster.rollbackChecker.permanentLossReason).toBe(null);
    expect(await script.unmerged()).toEqual({});
  });

  test('gets a new id on another machine while the running original keeps its vote', async () => {
    const script = await ScriptedCluster.of(3);
    const id = script.id('A');
    const copy = script.copy('A');
    await script.write('w');
    script.cluster.addMachine();
    script.putBack('D', copy);
    script.start('D');
    await script.until(
      () => script.machine('D').isUp && script.id('D') !== id && script.haveCaughtUp(),
    );
    expect(script.votes('A')).toBe(true);
    expect(script.id('A')).toBe(id);
    expect(await script.read('w')).toBe('w');
    expect(script.cluster.rollbackChecker.permanentLossReason).toBe(null);
    expect(await script.unmerged()).toEqual({});
  });

  test('does not block the cluster if the copy starts on another machine before the original node starts', async () => {
    const script = await ScriptedCluster.of(3);
    script.stop('A', 'B', 'C');
    script.cluster.addMachine();
    script.putBack('D', script.copy('A'));
    script.start('B');
    script.start('D');
    await script.until(() => script.lines.some((line) => / D info link up/.test(line)));
    script.start('A');
    await script.write('after');
  });
});

describe('a directory of a copied cluster that has run on its own', () => {
  const stopAndCopy = (script, names) => {
    script.stop(...names);
    return Object.fromEntries([...names].map((name) => [name, script.copy(name)]));
  };
  const startOn = (script, names, copies) => {
    for (const name of names) script.putBack(name, copies[name]);
    for (const name of names) script.start(name);
  };
  const run = async (script, names, copies, path) => {
    startOn(script, names, copies);
    await script.write(path);
    await script.pass(1000);
    return stopAndCopy(script, names);
  };

  test.each([
    ['BC', 'running'],
    ['BC', 'starting'],
    ['ABC', 'running'],
    ['ABC', 'starting'],
  ])('yields to the other voters (copies of %s, the others %s)', async (copied, others) => {
    const script = await ScriptedCluster.of(3);
    const id = script.id('C');
    const images = stopAndCopy(script, 'ABC');
    const real = await run(script, 'ABC', images, 'real');
    let copies = images;
    // The copy's log gets the higher term, so it would win an election.
    for (const names of ['BC', 'BC', 'BC', 'BC', copied])
      copies = { ...copies, ...(await run(script, names, copies, 'copy')) };
    startOn(script, 'AB', real);
    if (others === 'running') await script.write('later');
    startOn(script, 'C', copies);
    await script.until(() => votesUnderNewId(script, 'C', id));
    expect([await script.read('real'), await script.read('copy')]).toEqual(['real', null]);
    expect(await script.unmerged()).toEqual({ C: ['copy'] });
  });

  test('yields to serving voters that have not seen its node since the copy', async () => {
    const script = await ScriptedCluster.of(3);
    const id = script.id('C');
    const images = stopAndCopy(script, 'ABC');
    let copies = await run(script, 'ABC', images, 'copy');
    for (const names of ['BC', 'BC', 'BC', 'BC'])
      copies = { ...copies, ...(await run(script, names, copies, 'copy')) };
    startOn(script, 'AB', images);
    await script.write('real');
    startOn(script, 'C', copies);
    await script.until(() => votesUnderNewId(script, 'C', id));
    expect([await script.read('real'), await script.read('copy')]).toEqual(['real', null]);
    expect(await script.unmerged()).toEqual({ C: ['copy'] });
  });

  test('makes a running voter rejoin once it runs on a majority', async () => {
    const script = await ScriptedCluster.of(3);
    const id = script.id('A');
    const images = stopAndCopy(script, 'ABC');
    const copies = await run(script, 'ABC', images, 'copy');
    startOn(script, 'ABC', images);
    await script.write('real');
    await script.pass(1000);
    script.stop('B', 'C');
    startOn(script, 'BC', copies);
    await script.until(() => votesUnderNewId(script, 'A', id) && script.haveCaughtUp());
    expect([await script.read('real'), await script.read('copy')]).toEqual([null, 'copy']);
    expect(await script.unmerged()).toEqual({ A: ['real'] });
  });

  test('does not overrule a running spare as the only voter', async () => {
    const script = await ScriptedCluster.of(1);
    script.cluster.addMachine()?.start(['a:1']);
    await script.until(() => script.machine('B').isUp && script.haveCaughtUp());
    // The client's session must exist in both histories.
    await script.write('shared');
    const images = stopAndCopy(script, 'AB');
    const copies = await run(script, 'AB', images, 'copy');
    startOn(script, 'AB', images);
    await script.write('real');
    await script.until(() => script.machine('B').isUp && script.haveCaughtUp());
    const id = script.id('B');
    const real = stopAndCopy(script, 'A');
    startOn(script, 'A', copies);
    await script.pass(20_000);
    expect(script.leader).toBe(null);
    script.stop('A');
    startOn(script, 'A', real);
    await script.until(() => script.machine('A').isUp && script.haveCaughtUp());
    expect([await script.read('real'), script.id('B')]).toEqual(['real', id]);
  });
});

test('the checkers observe no frames from a node that has no peer links', async () => {
  const script = await ScriptedCluster.of(2);
  const sent = vi.spyOn(script.cluster.rollbackChecker, 'onSent');
  await script.write('w');
  expect(sent).toHaveBeenCalled();
  script.stop('B');
  await script.pass(100);
  sent.mockClear();
  await script.pass(3000);
  expect(script.machine('A').isUp).toBe(true);
  expect(sent).not.toHaveBeenCalled();
});
