// Shards whose tasks keep failing.
import { beforeEach, expect, it } from 'vitest';
import {
  advance,
  layout,
  resetWorld,
  runs,
  startFleet,
  startWorker,
  untilStopped,
  world,
} from './rig.ts';

beforeEach(resetWorld);

const onRetry = () => {};
const failIf = (isFailing) => (shard) =>
  isFailing(shard) ? Promise.reject(new Error('no database')) : untilStopped(shard);
const countRuns = (test) => runs.filter(test).length;

async function startWithBrokenWorker() {
  const state = { isBroken: true };
  for (const label of 'abc') {
    const task = failIf(() => label === 'c' && state.isBroken);
    startWorker(label, { name: label, task, onRetry });
    await advance(300);
  }
  await advance(5000);
  return state;
}

it('moves the shards of a worker on which all fail, and gives it no others', async () => {
  await startWithBrokenWorker();
  expect(layout()).toBe('aaabbb');
  expect(new Set(runs.filter(({ label }) => label === 'c').map(({ shard }) => shard.id))).toEqual(
    new Set([2, 5]),
  );
});

it('tries one shard after each backoff, and takes all back once that makes progress', async () => {
  const state = await startWithBrokenWorker();
  const before = countRuns(({ label }) => label === 'c');
  await advance(30_000, 250);
  expect([layout(), countRuns(({ label }) => label === 'c') - before]).toEqual(['aaabbb', 2]);
  state.isBroken = false;
  await advance(55_000, 500);
  expect([layout(), world.cluster.paths('/job/.failures')]).toEqual(['aacbbc', []]);
});

it('backs a shard off that fails everywhere, and disturbs no other', async () => {
  let isPoisoned = false;
  const task = failIf(({ id }) => id === 0 && isPoisoned);
  const { a } = await startFleet(() => ({ task, onRetry }));
  const before = runs.length;
  isPoisoned = true;
  void a.client.delete(runs[0].shard.guard.path);
  await advance(120_000, 500);
  const attempts = runs.slice(before);
  expect(new Set(attempts.map(({ shard }) => shard.id))).toEqual(new Set([0]));
  expect(new Set(attempts.map(({ label }) => label))).toEqual(new Set('abc'));
  expect(attempts.length).toBeLessThan(25);
  isPoisoned = false;
  await advance(31_000, 500);
  expect(layout()).toMatch(/^[abc]acbbc$/);
});

it.each([
  ['save', (shard) => shard.save('')],
  ['progress', (shard) => shard.progress()],
])('keeps a shard that fails after each %s', async (_, report) => {
  const task = async (shard) => {
    await report(shard);
    throw new Error('later');
  };
  startWorker('a', { count: 1, task, onRetry });
  await advance(300);
  startWorker('b', { count: 1 });
  await advance(8000);
  expect(new Set(runs.map(({ label }) => label))).toEqual(new Set('a'));
});

it('lends no shard to a worker that would not run it', async () => {
  const old = JSON.stringify({ name: 'old', count: 1, restartMs: 0, isLeaving: false });
  startWorker('a', { count: 1, task: failIf(() => true), onRetry });
  await advance(300);
  world.cluster.set('/job/.share/workers/9000000000000000', old);
  await advance(4000);
  const before = runs.length;
  await advance(10_000);
  expect(runs.length).toBeGreaterThan(before);
});

it('records the failures without their secrets, until the next progress', async () => {
  const error = new Error(`postgres://app:hunter2@db password=hunter2 ${'x'.repeat(5000)}`);
  const task = (shard) => (runs.length <= 2 ? Promise.reject(error) : untilStopped(shard));
  startWorker('a', { count: 1, name: 'a', task, onRetry });
  await advance(2000);
  expect(JSON.parse(world.cluster.textAt('/job/.failures/0'))).toEqual({
    count: 2,
    worker: 'a',
    error: 'postgres://app:(hidden)@db password=(hidden)',
  });
  runs.at(-1).shard.progress();
  await advance(100);
  expect(world.cluster.paths('/job/.failures')).toEqual([]);
});
