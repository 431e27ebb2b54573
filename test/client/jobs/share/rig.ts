// Workers of the job /job in a fake cluster.
import { expect } from 'vitest';
import { waitForAbort } from '../../../../src/io/async/index.ts';
import { collectWarnings } from '../../warnings.ts';
import { outcomeOf, World } from '../../world.ts';

export let world: World;
/** Every call of a task, in order. */
export let runs;
export let warnings: string[];
let seed = 0;

/** Call it before each test. */
export function resetWorld() {
  [world, runs, warnings, seed] = [new World(), [], collectWarnings(), 0];
}

export const untilStopped = (shard) => waitForAbort(shard.signal);

export function startWorker(label, { count = 6, task = untilStopped, ...options } = {}) {
  const processName = label;
  const [client, stop] = [world.client({}, ++seed, { processName }), new AbortController()];
  // A worker may outlive its test.
  const own = runs;
  const record = async (shard) => {
    const run = { label, shard, isOver: false };
    own.push(run);
    try {
      await task(shard, client);
    } finally {
      run.isOver = true;
    }
  };
  const result = outcomeOf(
    client.share('/job', count, record, { ...options, signal: stop.signal }),
  );
  return { client, result, stop: () => stop.abort() };
}

/** The labels of the workers that run each of the numbered or named shards, such as `aabbcc`. */
export const layout = (shards = 6) =>
  [...(typeof shards === 'number' ? Array(shards).keys() : shards)]
    .map((name) => runs.filter(({ isOver, shard }) => !isOver && shard.name === String(name)))
    .map((some) => some.map(({ label }) => label).join('+') || '-')
    .join('');

export async function advance(ms, stepMs = 100) {
  for (let left = ms; left > 0; left -= stepMs) await world.clock.advance(Math.min(left, stepMs));
}

export async function startFleet(optionsOf = () => ({})) {
  const fleet = {};
  for (const label of 'abc') {
    fleet[label] = startWorker(label, optionsOf(label));
    await advance(300);
  }
  expect(layout()).toBe('aacbbc');
  return fleet;
}
