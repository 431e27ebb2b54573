// Scripted clusters in which machines are rolled back to outdated copies of their data directories.
import { expect, test } from 'vitest';
import { ScriptedCluster } from './by-hand.ts';

test('a sole voter continues from an outdated copy of its data directory, and the checkers record an undetectable data loss', async () => {
  const hand = await ScriptedCluster.of(1);
  await hand.write('before');
  const copy = hand.copy('A');
  await hand.write('after');
  hand.stop('A');
  hand.putBack('A', copy);
  hand.start('A');
  expect([await hand.read('before'), await hand.read('after')]).toEqual(['before', null]);
  expect(hand.cluster.oldCopies.loss).toMatch('no peer could detect');
});
