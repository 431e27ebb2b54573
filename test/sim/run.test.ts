// @slow
// Complete runs: the same seed gives the same run, and the first seeds pass. `npm run sim` runs
// thousands more.

import { describe, expect, test } from 'vitest';
import {
  drawPlan,
  type PlanSubset,
  Run,
  type RunOutcome,
  shrink,
  toFullSubset,
} from '../../sim/index.ts';
import { scale } from '../support/scale.ts';

/** Drives a run to its end, as `tools/sim/drive.mjs` does. */
function runSeed(
  seed: number,
  options: { left?: PlanSubset; lines?: string[]; etcd?: boolean } = {},
): Promise<RunOutcome> {
  const { left, lines, etcd } = options;
  const run = new Run(drawPlan(seed, { etcd }), {
    ...(left && { left }),
    ...(lines && { listener: (line) => lines.push(line) }),
  });
  return new Promise((resolve) => {
    const step = (): void => {
      if (run.step()) setImmediate(step);
      else resolve(run.outcome());
    };
    step();
  });
}

const outcomes = new Map<number, Promise<RunOutcome>>();

/** Runs a seed only once for all tests. */
function getOutcome(seed: number): Promise<RunOutcome> {
  if (!outcomes.has(seed)) outcomes.set(seed, runSeed(seed));
  return outcomes.get(seed);
}

/** In this run, a removed node also wants to attach again while it confirms its removal. */
const stallSeed = 910417;

describe('a run', () => {
  test('is identical for the same seed, with or without tracing', async () => {
    const lines: string[] = [];
    const [first, again] = [await getOutcome(2), await runSeed(2, { lines })];
    expect(again.fingerprint).toBe(first.fingerprint);
    expect(again.happened).toEqual(first.happened);
    expect(lines.length).toBeGreaterThan(20);
    expect((await getOutcome(stallSeed)).fingerprint).not.toBe(first.fingerprint);
  });

  // `.ci/run faults` runs more.
  test.each([2, 1, 3, 4, 5, 6, 7, 8, 9, 10].slice(0, scale(10, 1)))(
    'passes all checks with seed %i',
    async (seed) => {
      const { violation, happened } = await getOutcome(seed);
      expect(violation).toBe(null);
      expect(happened['elections']).toBeGreaterThan(0);
      expect(happened['committed']).toBeGreaterThan(10);
    },
  );

  test('does not require progress during a network stall that outlasts healing', async () => {
    expect((await getOutcome(stallSeed)).violation).toBe(null);
  });

  test('with etcd clients passes all checks and is reproducible', async () => {
    const [first, again] = [await runSeed(4, { etcd: true }), await runSeed(4, { etcd: true })];
    expect(first.violation).toBe(null);
    expect(again.fingerprint).toBe(first.fingerprint);
    expect(first.happened['etcd.progress']).toBeGreaterThan(0);
  });

  test('skips the steps and tasks that are omitted', async () => {
    const nothing: PlanSubset = { steps: new Set(), tasks: new Set() };
    const { violation, happened } = await runSeed(5, { left: nothing });
    expect(violation).toBe(null);
    expect([happened['crashes'], happened['partitions'], happened['rots']]).toEqual([0, 0, 0]);
  });
});

describe('the shrinker', () => {
  test('keeps only the items that the failure needs', async () => {
    const plan = drawPlan(12);
    const all = toFullSubset(plan);
    const needed = { step: [...all.steps].at(-1), task: [...all.tasks].at(0) };
    let tries = 0;
    const fails = (left: PlanSubset): Promise<boolean> => {
      tries++;
      const hasStep = needed.step === undefined || left.steps.has(needed.step);
      const hasTask = needed.task === undefined || left.tasks.has(needed.task);
      return Promise.resolve(hasStep && hasTask);
    };
    const left = await shrink(plan, fails, 400);
    expect(all.steps.size + all.tasks.size).toBeGreaterThan(10);
    expect(left.steps.size + left.tasks.size).toBe(2);
    expect(tries).toBeLessThanOrEqual(400);
  });

  test('stops after the maximum number of tries', async () => {
    const plan = drawPlan(12);
    let tries = 0;
    await shrink(plan, () => Promise.resolve(++tries < 0), 7);
    expect(tries).toBe(7);
  });
});
