// Which machines may lose what was durable: no more than the others can make good for.
import { expect, test } from 'vitest';
import { slotPath } from '../../src/core/paths/index.ts';
import { overrule } from '../../src/sim/faults/overrule.ts';
import { spoil } from '../../src/sim/faults/spoil.ts';
import { ByHand } from './by-hand.ts';

const isSpoilt = (hand: ByHand) => spoil(hand.cluster, () => 'nothing');

test('a machine is hit once, until its node has started again and holds everything', async () => {
  const hand = await ByHand.of(3, { bad: 2 });
  expect([isSpoilt(hand), isSpoilt(hand)]).toEqual([true, false]);
  hand.stop('C');
  await hand.write('meanwhile');
  hand.start('C');
  await hand.until(() => hand.votes('C') && hand.areLevel());
  expect(isSpoilt(hand)).toBe(true);
});

test('the voters on other machines are a majority, also while a dead one is still a member', async () => {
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

test('without a bad disk nothing is lost', async () => {
  expect(isSpoilt(await ByHand.of(3))).toBe(false);
});

test('what rots may be entries of an earlier leader, in the place of later ones', async () => {
  const hand = await ByHand.of(3, { bad: 2 });
  const step = { kind: 'overrule', atMs: 0, who: 0, choice: 7919, forMs: 0 } as const;
  overrule(hand.cluster, hand.machine('C'), step);
  await hand.until(() => hand.cluster.happened.overruled === 1);
});
