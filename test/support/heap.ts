import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect } from 'vitest';
import { until } from './until.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

/** Returns the bytes of the live heap and of live buffers. */
export async function measureMemory(): Promise<number> {
  // Buffers are freed only after the collection that finds them dead.
  for (let round = 0; round < 2; round++) {
    await new Promise(setImmediate);
    collectGarbage();
  }
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

/** Collects garbage until `condition` holds. One collection is not enough while a compilation runs. */
export async function collectUntil(condition: () => boolean): Promise<void> {
  await until(async () => {
    // A WeakRef keeps its target until the end of the job that created or read it.
    await new Promise(setImmediate);
    collectGarbage();
    return condition();
  }, String(condition));
}

export type EstimateCase = {
  /** Should make the node hold a few megabytes, which is well above the noise. */
  readonly count: number;
  /** Makes the node hold `count` more of the things. The test itself must retain nothing for them. */
  readonly create: (count: number) => unknown;
  readonly getEstimatedBytes: () => number;
  /** How many times too high the estimate may be. */
  readonly slack?: number;
};

/** Asserts that the estimate of something that a client makes a node hold covers its real size. */
export async function expectEstimate(estimate: EstimateCase): Promise<void> {
  const { count, create, getEstimatedBytes, slack = 3 } = estimate;
  // The first ones also cause compilation and other one-off allocations.
  await create(Math.ceil(count / 4));
  const measure = async () => {
    const before = await measureMemory();
    await create(count);
    return Math.round(((await measureMemory()) - before) / count);
  };
  await measureMemory();
  const estimatedBefore = getEstimatedBytes();
  let real = await measure();
  const estimated = Math.round((getEstimatedBytes() - estimatedBefore) / count);
  // An unrelated allocation does not repeat, unlike the excess over a low estimate.
  if (real > estimated) real = await measure();
  const message = `each is estimated at ${estimated} bytes and takes ${real}`;
  expect(estimated, message).toBeGreaterThanOrEqual(real);
  expect(estimated, message).toBeLessThanOrEqual(slack * real);
}
