// @slow
// Clusters that lose all machines at once and are restored from backup. `npm run sim -- --backup`
// runs hundreds more.

import { expect, test } from 'vitest';
import { drawPlan, Run, type RunOutcome } from '../../sim/index.ts';
import { scale } from '../support/scale.ts';

function runSeed(seed: number, lines: string[]): Promise<RunOutcome> {
  const run = new Run(drawPlan(seed, { backup: true }), { listener: (line) => lines.push(line) });
  return new Promise((resolve) => {
    const step = (): void => {
      if (run.step()) setImmediate(step);
      else resolve(run.outcome());
    };
    step();
  });
}

test.each([800_011, 7, 12].slice(0, scale(3)))(
  'restores the cluster from its backup with seed %i',
  async (seed) => {
    const lines: string[] = [];
    const { violation, happened } = await runSeed(seed, lines);
    expect(violation).toBe(null);
    expect(happened['returns']).toBeGreaterThan(0);
    expect(lines.join('\n')).toContain('cluster restored from its backup');
  },
);
