// Scripted clusters in which machines are rolled back to outdated copies of their data directories.
import { expect, test } from 'vitest';
import { ScriptedCluster } from './by-hand.ts';

test('a sole voter continues from an outdated copy of its data directory, and the checkers record an undetectable data loss', async () => {
  const scripted = await ScriptedCluster.of(1);
  await scripted.write('before');
  const copy = scripted.copy('A');
  await scripted.write('after');
  scripted.stop('A');
  scripted.putBack('A', copy);
  scripted.start('A');
  expect([await scripted.read('before'), await scripted.read('after')]).toEqual(['before', null]);
  expect(scripted.cluster.rollbackChecker.permanentLossReason).toMatch('no peer could detect');
});
