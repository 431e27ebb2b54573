// Tests members that are rolled back to an older copy of their data directory.
import { describe, expect, test, vi } from 'vitest';
import type { NodeId } from '../../src/base/index.ts';
import type { OldCopy } from '../../src/sim/cluster.ts';
import { ByHand } from './by-hand.ts';

/**
 * Stops a node, copies its data directory and restarts it, so that the running peers record a later
 * start.
 */
async function copied(hand: ByHand, name: string) {
  hand.stop(name);
  const copy = hand.copy(name);
  hand.start(name);
  await hand.until(() => hand.machine(name).isUp && hand.areLevel());
  return copy;
}

/** Stops a node and restarts it on the copy. */
function putBack(hand: ByHand, name: string, copy: OldCopy) {
  hand.stop(name);
  hand.putBack(name, copy);
  hand.start(name);
}

const isAnother = (hand: ByHand, name: string, id: NodeId) =>
  hand.votes(name) && hand.id(name) !== id;

describe('a voter on an older copy of its data directory', () => {
  test('rejoins under a new id and counts towards the quorum', async () => {
    const hand = await ByHand.of(3);
    const copy = await copied(hand, 'C');
    const id = hand.id('C');
    await hand.write('w', 100);
    putBack(hand, 'C', copy);
    await hand.until(() => isAnother(hand, 'C', id));
    hand.stop('B');
    await hand.write('after');
    expect(await hand.read('w', 99)).toBe('w');
    expect(hand.cluster.oldCopies.loss).toBe(null);
  });

  test('does not form a quorum with a peer that detects the rollback', async () => {
    const hand = await ByHand.of(3);
    const copy = await copied(hand, 'C');
    hand.cut('B', 'AC');
    await hand.write('w');
    hand.stop('A', 'C');
    hand.heal();
    putBack(hand, 'C', copy);
    await hand.pass(4000);
    expect(hand.leader).toBe(null);
    hand.start('A');
    expect(await hand.read('w')).toBe('w');
    expect(hand.cluster.oldCopies.loss).toBe(null);
  });

  test('forms a quorum with a peer that cannot detect the rollback, which loses later writes', async () => {
    const hand = await ByHand.of(3);
    hand.stop('B');
    const copy = await copied(hand, 'C');
    await hand.write('w');
    hand.stop('A');
    putBack(hand, 'C', copy);
    hand.start('B');
    await hand.until(() => hand.leader !== null);
    await hand.write('next');
    expect(await hand.read('w')).toBe(null);
    hand.start('A');
    await hand.until(() => ['A', 'B', 'C'].every((name) => hand.votes(name)) && hand.areLevel());
    expect(await hand.read('next')).toBe('next');
  });

  test('becomes leader without entries that a peer has committed, and that peer rejoins under a new id', async () => {
    const hand = await ByHand.of(3);
    const copies = ['A', 'B'].map((name) => hand.copy(name));
    const id = hand.id('C');
    await hand.write('w');
    await hand.until(() => hand.areLevel());
    hand.stop('A', 'B');
    hand.cut('C', 'AB');
    hand.putBack('A', copies[0]);
    hand.putBack('B', copies[1]);
    hand.start('A');
    hand.start('B');
    await hand.until(() => ['A', 'B'].includes(hand.leader));
    await hand.write('next', 20);
    hand.heal();
    await hand.until(() => isAnother(hand, 'C', id));
    expect(await hand.read('next')).toBe('next');
  });

  test('is detected even after its boot number has overtaken the one that its peers know', async () => {
    const hand = await ByHand.of(5);
    hand.stop('B');
    const copy = await copied(hand, 'C');
    const id = hand.id('C');
    await hand.write('w');
    hand.stop('A', 'D', 'E');
    hand.start('B');
    for (let i = 0; i < 3; i++) {
      putBack(hand, 'C', i === 0 ? copy : hand.copy('C'));
      await hand.pass(1500);
    }
    for (const name of ['A', 'D', 'E']) hand.start(name);
    await hand.until(() => isAnother(hand, 'C', id));
    expect(await hand.read('w')).toBe('w');
    expect(hand.cluster.oldCopies.loss).toBe(null);
  });

  test('is detected from the disks of its peers even if it did not restart after the copy', async () => {
    const hand = await ByHand.of(3);
    const copy = hand.copy('C');
    const id = hand.id('C');
    for (let i = 0; i < 3; i++) {
      await hand.write(`w${i}`, 20);
      await hand.pass(10_000);
    }
    hand.cutPower('A', 'B', 'C');
    hand.putBack('C', copy);
    for (const name of ['A', 'B', 'C']) hand.start(name);
    await hand.until(() => isAnother(hand, 'C', id));
    expect(await hand.read('w2', 19)).toBe('w2');
    expect(hand.cluster.oldCopies.loss).toBe(null);
  });

  test('continues as suspect if the only other voter needs it for a quorum', async () => {
    const hand = await ByHand.of(2);
    const copy = await copied(hand, 'B');
    const id = hand.id('B');
    await hand.write('w', 20);
    putBack(hand, 'B', copy);
    await hand.write('after');
    expect(hand.leader).toBe('A');
    expect(hand.id('B')).toBe(id);
    expect(await hand.read('w', 19)).toBe('w');
    expect(hand.cluster.oldCopies.loss).toBe(null);
  });

  test('waits for all voters if all were rolled back, and the longest log wins', async () => {
    const hand = await ByHand.of(3);
    const copies: [string, OldCopy][] = [];
    for (const name of ['A', 'B', 'C']) {
      await hand.write(`before${name}`);
      await hand.until(() => hand.areLevel());
      copies.push([name, hand.copy(name)]);
      await hand.pass(25_000);
    }
    await hand.write('w');
    hand.stop('A', 'B', 'C');
    const id = hand.id('C');
    for (const [name, copy] of copies) hand.putBack(name, copy);
    hand.start('A');
    hand.start('B');
    const from = hand.lines.length;
    await hand.pass(4000);
    expect(hand.leader).toBe(null);
    expect(hand.lines.slice(from).some((line) => line.includes(id) && /wait/i.test(line))).toBe(
      true,
    );
    hand.start('C');
    await hand.until(() => hand.leader !== null);
    expect(hand.leader).toBe('C');
    expect(await hand.read('beforeC')).toBe('beforeC');
    expect(await hand.read('w')).toBe(null);
  });

  test('is detected in a cluster of five by a single peer, even one that it meets late', async () => {
    const hand = await ByHand.of(5);
    hand.stop('B', 'E');
    const copy = await copied(hand, 'C');
    const id = hand.id('C');
    await hand.write('w');
    hand.stop('A', 'C');
    hand.start('B');
    hand.start('E');
    await hand.until(() => hand.areLevel());
    hand.cut('C', 'D');
    putBack(hand, 'C', copy);
    await hand.pass(3000);
    expect(hand.leader).not.toBe('C');
    hand.heal();
    await hand.until(() => isAnother(hand, 'C', id));
    expect(await hand.read('w')).toBe('w');
  });

  test('checks with its attach addresses if the copy dates from when it was the sole member', async () => {
    const hand = await ByHand.of(1);
    await hand.pass(100);
    const copy = await copied(hand, 'A');
    const id = hand.id('A');
    await hand.join();
    await hand.join();
    await hand.write('w');
    putBack(hand, 'A', copy);
    await hand.until(() => isAnother(hand, 'A', id));
    expect(await hand.read('w')).toBe('w');
    expect(hand.cluster.oldCopies.loss).toBe(null);
  });

  test('finds its peers through its attach addresses if it was the sole member and has moved', async () => {
    const hand = await ByHand.of(1);
    await hand.pass(100);
    const copy = await copied(hand, 'A');
    await hand.join();
    await hand.write('w');
    hand.cluster.move([hand.machine('A')]);
    hand.putBack('A', copy);
    hand.start('A');
    await hand.until(() => hand.machine('A').isUp && hand.leader !== null && hand.areLevel());
    expect(await hand.read('w')).toBe('w');
    expect(hand.cluster.oldCopies.loss).toBe(null);
  });

  test('gets a new id if it was the sole member and the original is still running', async () => {
    const hand = await ByHand.of(1);
    await hand.pass(100);
    const id = hand.id('A');
    const copy = hand.copy('A');
    await hand.join();
    hand.cluster.addMachine();
    hand.putBack('C', copy);
    hand.start('C');
    await hand.until(() => hand.machine('C').isUp && hand.id('C') !== id && hand.areLevel());
    expect(hand.machine('A').node.status().raft.membership.addresses.get(id)).toBe('a:1');
  });

  test('looks for a spare that has moved before becoming leader as the sole voter', async () => {
    const hand = await ByHand.of(1);
    hand.cluster.addMachine()?.start(['a:1']);
    await hand.until(() => hand.machine('B').isUp && hand.areLevel());
    const copy = await copied(hand, 'A');
    await hand.write('w');
    await hand.until(() => hand.areLevel());
    hand.stop('A', 'B');
    hand.cluster.move([hand.machine('A'), hand.machine('B')]);
    hand.putBack('A', copy);
    hand.start('B');
    hand.start('A');
    await hand.until(() => hand.lines.some((line) => / A error this data directory is/.test(line)));
    expect(hand.leader).toBe(null);
    expect(hand.cluster.oldCopies.loss).toBe(null);
  });

  test.each([1, 7, 8, 12])(
    'yields to the newer original when both start at the same time (seed %i)',
    async (seed) => {
      const hand = await ByHand.of(1, {}, seed);
      await hand.pass(100);
      const id = hand.id('A');
      const copy = hand.copy('A');
      await hand.write('w');
      hand.stop('A');
      hand.start('A');
      await hand.write('x');
      hand.stop('A');
      hand.cluster.addMachine();
      hand.putBack('B', copy);
      hand.start('B', ['a:1']);
      hand.start('A', ['b:1']);
      await hand.until(() => hand.machine('B').isUp && hand.id('B') !== id && hand.leader === 'A');
      expect(await hand.read('x')).toBe('x');
      expect(hand.cluster.oldCopies.loss).toBe(null);
    },
  );

  test('rejoins under a new id during a membership change, and again after its removal', async () => {
    // Its latest id is lost with the data directory, and is removed like any unresponsive node.
    const hand = await ByHand.of(4, { silenceMs: 1500 });
    const copy = await copied(hand, 'C');
    const id = hand.id('C');
    await hand.write('w');
    const removed = hand.remove('D');
    putBack(hand, 'C', copy);
    await removed;
    await hand.until(() => isAnother(hand, 'C', id));
    const next = hand.id('C');
    await hand.remove('C');
    await hand.until(() => isAnother(hand, 'C', next));
    putBack(hand, 'C', copy);
    await hand.until(() => isAnother(hand, 'C', id));
    expect(await hand.read('w')).toBe('w');
    expect(hand.cluster.oldCopies.loss).toBe(null);
  });

  test('gets a new id on another machine while the running original keeps its vote', async () => {
    const hand = await ByHand.of(3);
    const id = hand.id('A');
    const copy = hand.copy('A');
    await hand.write('w');
    hand.cluster.addMachine();
    hand.putBack('D', copy);
    hand.start('D');
    await hand.until(() => hand.machine('D').isUp && hand.id('D') !== id && hand.areLevel());
    expect(hand.votes('A')).toBe(true);
    expect(hand.id('A')).toBe(id);
    expect(await hand.read('w')).toBe('w');
    expect(hand.cluster.oldCopies.loss).toBe(null);
  });

  test('does not block the cluster if it starts on another machine before the original', async () => {
    const hand = await ByHand.of(3);
    hand.stop('A', 'B', 'C');
    hand.cluster.addMachine();
    hand.putBack('D', hand.copy('A'));
    hand.start('B');
    hand.start('D');
    await hand.until(() => hand.lines.some((line) => / D info link up/.test(line)));
    hand.start('A');
    await hand.write('after');
  });
});

test('the witness sees no frames from a node that has no links', async () => {
  const hand = await ByHand.of(2);
  const sent = vi.spyOn(hand.cluster.oldCopies, 'sent');
  await hand.write('w');
  expect(sent).toHaveBeenCalled();
  hand.stop('B');
  await hand.pass(100);
  sent.mockClear();
  await hand.pass(3000);
  expect(hand.machine('A').isUp).toBe(true);
  expect(sent).not.toHaveBeenCalled();
});
