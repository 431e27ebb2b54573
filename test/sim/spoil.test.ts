// Tests that the simulator destroys no more durable data than the other machines can repair.
import { expect, test } from 'vitest';
import { slotPath } from '../../src/core/paths/index.ts';
import { overrule } from '../../src/sim/faults/overrule.ts';
import { spoil } from '../../src/sim/faults/spoil.ts';
import { ByHand } from './by-hand.ts';

const isSpoilt = (hand: ByHand) => spoil(hand.cluster, () => 'nothing');

test('does not damage a machine again until its node has restarted and caught up', async () => {
  const hand = await ByHand.of(3, { bad: 2 });
  expect([isSpoilt(hand), isSpoilt(hand)]).toEqual([true, false]);
  hand.stop('C');
  await hand.write('meanwhile');
  hand.start('C');
  await hand.until(() => hand.votes('C') && hand.areLevel());
  expect(isSpoilt(hand)).toBe(true);
});

test('damages a machine only if intact voters remain a majority, counting dead members', async () => {
  expect(isSpoilt(await ByHand.of(2, { bad: 1 }))).toBe(false);
  const hand = await ByHand.of(3, { bad: 2 });
  spoil(hand.cluster, (machine) => {
    machine.kill();
    machine.loseFolder();
    return 'everything';
  });
  await hand.done(hand.client.set(slotPath('3'), '', -1));
  hand.start('C');
  await hand.until(() => hand.votes('C') && hand.areLevel());
  expect(isSpoilt(hand)).toBe(false);
});

test('damages nothing in a run without a bad disk', async () => {
  expect(isSpoilt(await ByHand.of(3))).toBe(false);
});

test('can corrupt entries of an earlier term that replaced those of a later term', async () => {
  const hand = await ByHand.of(3, { bad: 2 });
  const step = { kind: 'overrule', atMs: 0, who: 0, choice: 7919, forMs: 0 } as const;
  overrule(hand.cluster, hand.machine('C'), step);
  await hand.until(() => hand.cluster.happened.overruled === 1);
});
