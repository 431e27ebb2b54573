// `npm run sim -- --supervised` runs thousands more.
import { expect, test } from 'vitest';
import { SupervisedRun } from '../../src/sim/index.ts';
import { drive } from '../../tools/sim/drive.mjs';

test('a supervised run passes, and is identical for the same seed', async () => {
  const runs = [new SupervisedRun(2), new SupervisedRun(2, { listener: () => {} })];
  for (const run of runs) await drive(run);
  const [first, again] = runs.map((run) => run.outcome());
  expect(first.violation).toBe(null);
  expect(first.happened.starts).toBeGreaterThan(1);
  expect(again).toEqual(first);
});
