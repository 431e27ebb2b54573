// @slow
// `npm run sim -- --repair` runs thousands more.
import { expect, test } from 'vitest';
import { RepairRun } from '../../sim/index.ts';
import { drive } from '../../tools/sim/drive.mjs';

test('a run without an operator passes, and is identical for the same seed', async () => {
  const runs = [new RepairRun(2), new RepairRun(2, { listener: () => {} })];
  for (const run of runs) await drive(run);
  const [first, again] = runs.map((run) => run.outcome());
  expect(first).toMatchObject({ violation: null, happened: { reportsChecked: 1 } });
  expect(again).toEqual(first);
});
