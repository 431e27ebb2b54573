// @slow
// Tests that the simulator destroys no more durable data than the other machines can repair.
import { expect, test } from 'vitest';
import { corrupt } from '../../sim/faults/corrupt.ts';
import { overrule } from '../../sim/faults/overrule.ts';
import { slotPath } from '../../src/core/paths/index.ts';
import { ScriptedCluster } from './by-hand.ts';

const tryCorrupt = (script: ScriptedCluster) => corrupt(script.cluster, () => 'nothing');

test('does not damage a machine again until its node has restarted and caught up', async () => {
  const script = await ScriptedCluster.of(3, { bad: 2 });
  expect([tryCorrupt(script), tryCorrupt(script)]).toEqual([true, false]);
  script.stop('C');
  await script.write('meanwhile');
  script.start('C');
  await script.until(() => script.votes('C') && script.haveCaughtUp());
  expect(tryCorrupt(script)).toBe(true);
});

test('damages a machine only if intact voters remain a majority, counting dead members', async () => {
  expect(tryCorrupt(await ScriptedCluster.of(2, { bad: 1 }))).toBe(false);
  const script = await ScriptedCluster.of(3, { bad: 2 });
  corrupt(script.cluster, (machine) => {
    machine.kill();
    machine.loseDataDirectory();
    return 'everything';
  });
  await script.done(script.client.set(slotPath('3'), ''));
  script.start('C');
  await script.until(() => script.votes('C') && script.haveCaughtUp());
  expect(tryCorrupt(script)).toBe(false);
});

test('damages nothing in a run whose plan selects no disk for corruption', async () => {
  expect(tryCorrupt(await ScriptedCluster.of(3))).toBe(false);
});

test('can corrupt entries of an earlier term that replaced those of a later term', async () => {
  const script = await ScriptedCluster.of(3, { bad: 2 });
  const step = { kind: 'overrule', atMs: 0, who: 0, choice: 7919, forMs: 0 } as const;
  overrule(script.cluster, script.machine('C'), step);
  await script.until(() => script.cluster.coverageCounts.overruled === 1);
});
