// `npm run sim -- --supervised` runs thousands more.
import { expect, test } from 'vitest';
import { SupervisedRun } from '../../sim/index.ts';
import { drive } from '../../tools/sim/drive.mjs';

test('a supervised run passes, and is identical for the same seed', async () => {
  const runs = [new SupervisedRun(2), new SupervisedRun(2, { listener: () => {} })];
  for (const run of runs) await drive(run);
  const [first, again] = runs.map((run) => run.outcome());
  expect(first.violation).toBe(null);
  expect(first.happened.starts).toBeGreaterThan(1);
  expect(again).toEqual(first);
});

test('a standby does not report as saved a start that its disk image has continued without --keep', async () => {
  const lines = [];
  const run = new SupervisedRun(5809, { listener: (line) => lines.push(line) });
  await drive(run);
  expect(run.outcome().violation).toBe(null);
  expect(lines.join('\n')).toContain('C shop ran last on A, without --keep or --save');
});
