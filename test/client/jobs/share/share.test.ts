import { beforeEach, describe, expect, it } from 'vitest';
import { outcomeOf } from '../../world.ts';
import {
  advance,
  layout,
  resetWorld,
  runs,
  startFleet,
  startWorker,
  untilStopped,
  warnings,
  world,
} from './rig.ts';

beforeEach(resetWorld);

const forever = () => new Promise(() => {});

it('moves only the shards of a worker that leaves, within 200 ms', async () => {
  const { b } = await startFleet();
  const before = runs.length;
  b.stop();
  await advance(200);
  expect([layout(), runs.length - before, b.result.of()]).toEqual(['aacacc', 2, undefined]);
  expect(warnings).toEqual([]);
});

it('writes nothing once it has settled', async () => {
  const { a } = await startFleet();
  const before = outcomeOf(a.client.revision());
  await advance(12_000);
  expect(await world.outcomeAfter(100, a.client.revision())).toBe(before.of());
});

it('starts the next task only after the previous one has returned, from its last checkpoint', async () => {
  let finish: () => void;
  const task = async (shard) => {
    await new Promise<void>((resolve) => (finish = resolve));
    await shard.save('last');
  };
  const a = startWorker('a', { count: 1, task });
  await advance(300);
  startWorker('b', { count: 1 });
  a.stop();
  await advance(2000);
  expect([layout(1), a.result.of()]).toEqual(['a', 'pending']);
  finish();
  await advance(200);
  const [old, next] = runs.map(({ shard }) => shard);
  expect([layout(1), old.checkpoint, next.checkpoint.text()]).toEqual(['b', null, 'last']);
  expect(next.token).toBeGreaterThan(old.token);
  await expect(old.save('stale')).rejects.toMatchObject({ code: 'ERR_LOCK_LOST' });
  const write = a.client.set('/out', '', { guard: old.guard });
  expect(await world.outcomeAfter(100, write)).toMatchObject({ code: 'ERR_LOCK_LOST' });
});

it('moves nothing in a rolling restart, and moves the shards of a worker that stays away', async () => {
  const optionsOf = (name) => ({ name, restartMs: 3000 });
  const fleet = await startFleet(optionsOf);
  const before = runs.length;
  for (const label of 'abc') {
    fleet[label].stop();
    await advance(2000);
    fleet[label] = startWorker(label, optionsOf(label));
    await advance(300);
  }
  expect([layout(), runs.length - before]).toEqual(['aacbbc', 6]);
  fleet.b.stop();
  await advance(2900);
  expect(layout()).toBe('aac--c');
  await advance(400);
  expect(layout()).toBe('aacacc');
});

it('lets a second worker with the same name stand by, and says so', async () => {
  const first = startWorker('a', { name: 'same', lengthMs: 1000 });
  await advance(300);
  startWorker('b', { name: 'same', lengthMs: 1000 });
  await advance(5000);
  expect([layout(), warnings]).toEqual(['aaaaaa', [expect.stringContaining('the same name')]]);
  first.stop();
  await advance(200);
  expect(layout()).toBe('bbbbbb');
});

it.each([
  ['throws', () => Promise.reject(new Error('no database')), 'no database'],
  ['returns', () => {}, 'The task returned before its signal, so it starts again'],
])('reports a task that %s, and starts it again with a backoff', async (_, fail, message) => {
  startWorker('a', { count: 2, task: (shard) => (shard.id === 1 ? fail() : untilStopped(shard)) });
  await advance(5000);
  const starts = [0, 1].map((id) => runs.filter(({ shard }) => shard.id === id).length);
  expect(starts).toEqual([1, expect.toSatisfy((count) => count >= 4 && count <= 6)]);
  expect(warnings).toEqual(Array(starts[1]).fill(`Shard 1 of "/job": ${message}`));
});

it('rejects with the error of a task that fails while the worker leaves', async () => {
  const error = new Error('cannot flush');
  const a = startWorker('a', {
    task: (shard) => untilStopped(shard).then(() => Promise.reject(error)),
  });
  await advance(300);
  a.stop();
  await advance(300);
  expect(a.result.of()).toBe(error);
});

it('fences a task that ignores its signal for stopTimeoutMs', async () => {
  const reports = [];
  const onRetry = (error, shard) => reports.push([error.message, shard]);
  const a = startWorker('a', { count: 1, task: forever, stopTimeoutMs: 1000, onRetry });
  await advance(300);
  startWorker('b', { count: 1 });
  a.stop();
  await advance(900);
  expect(layout(1)).toBe('a');
  await advance(300);
  expect([layout(1), a.result.of()]).toEqual(['a+b', undefined]);
  expect(reports).toEqual([[expect.stringContaining('not returned 1000 ms after'), 0]]);
  await expect(runs[0].shard.save('')).rejects.toMatchObject({ code: 'ERR_LOCK_LOST' });
});

it('moves a shard whose task makes no progress, and keeps those that report it', async () => {
  const task = async (shard) => {
    while (!shard.signal.aborted) {
      if (shard.id === 0) shard.progress();
      await new Promise((resolve) => world.clock.after(100, resolve));
    }
  };
  startWorker('a', { count: 3, task, progressTimeoutMs: 1000, onRetry: () => {} });
  await advance(300);
  startWorker('b', { count: 3 });
  await advance(300);
  expect(layout(3)).toBe('aab');
  await advance(3000);
  expect([layout(3), runs[0].isOver]).toEqual(['abb', false]);
});

it('restarts the task of a shard whose lock an operator deletes', async () => {
  const { client } = startWorker('a', { count: 2 });
  await advance(300);
  void client.delete(runs[0].shard.guard.path);
  await advance(600);
  expect([layout(2), runs.map(({ isOver }) => isOver)]).toEqual(['aa', [true, false, false]]);
});

it("counts a retired worker's wait from its absence, however often the other restarts", async () => {
  const start = (name) => startWorker(name, { name, restartMs: 3000 });
  let a = start('a');
  await advance(300);
  const b = start('b');
  await advance(300);
  b.stop();
  const layouts = [];
  for (let i = 0; i < 4; i++) {
    await advance(600);
    layouts.push(layout());
    a.stop();
    await advance(300);
    a = start('a');
  }
  expect(layouts).toEqual(['aaa---', 'aaa---', 'aaa---', 'aaaaaa']);
});

it('uses one watch for any number of shards', async () => {
  startWorker('a', { count: 40 });
  await advance(1000);
  expect([layout(40), [...world.nodes[0].sessions][0].watches]).toEqual(['a'.repeat(40), 1]);
});

it('takes no shards while its watch is refused, and says why', async () => {
  startWorker('a');
  await advance(300);
  world.nodes[0].refuse = ({ kind }) => (kind === 'watch' ? 'ERR_OVERLOADED' : null);
  const b = startWorker('b');
  await advance(8000);
  expect([layout(), runs.length, b.result.of()]).toEqual(['aaaaaa', 6, 'pending']);
  expect(warnings).toContainEqual(expect.stringContaining('takes no shards, because the node'));
  world.nodes[0].refuse = () => null;
  await advance(3000);
  expect(layout()).toBe('aaabbb');
});

it('starts its shards when the cluster grants leases only to locks', async () => {
  world.nodes[0].refuse = ({ kind, window }) =>
    kind === 'grant' && window === 0 ? 'ERR_OVERLOADED' : null;
  startWorker('a', { count: 600 });
  await advance(1000);
  expect(layout(600)).toBe('a'.repeat(600));
});

it('does not blame a task whose save waits for the end of an outage', async () => {
  const task = async ({ save, signal }) => {
    while (!signal.aborted)
      await save('').then(() => new Promise((end) => world.clock.after(50, end)));
  };
  startWorker('a', { count: 1, lengthMs: 1000, task });
  await advance(300);
  world.nodes[0].die();
  await advance(7000);
  expect([layout(1), warnings]).toEqual(['-', []]);
});

it('names a stall of the process that costs the lease, but not an outage', async () => {
  startWorker('a', { count: 1, lengthMs: 2000 });
  await advance(300);
  world.nodes[0].die();
  await advance(3000);
  world.nodes[0].mood = 'up';
  await advance(4000);
  expect([runs.length, warnings]).toEqual([2, []]);
  await world.clock.stall(2500);
  await advance(1000);
  expect(warnings).toEqual([
    expect.stringMatching(/stalled for up to \d{4} ms.* raise "lengthMs"/),
  ]);
});

describe('close()', () => {
  it('keeps the shards until their tasks have saved and returned', async () => {
    const task = (shard) => untilStopped(shard).then(() => shard.save('last'));
    const a = startWorker('a', { task });
    await advance(300);
    const closed = outcomeOf(a.client.close());
    await advance(1000);
    expect([closed.of(), a.result.of()]).toEqual([undefined, undefined]);
    expect(world.cluster.textAt('/job/checkpoints/5')).toBe('last');
  });

  it.each([
    ['inside a task', (_, client) => client.close()],
    ['with force', (_, client) => client.close({ force: true })],
  ])('ends the call %s', async (_, task) => {
    const a = startWorker('a', { count: 1, task });
    await advance(2000);
    expect([a.result.of(), a.client.isConnected, layout(1)]).toEqual([undefined, false, '-']);
  });
});

describe('bad input', () => {
  it.each([
    [0, {}, 'from 1 to 4096, not 0'],
    [4097, {}, 'from 1 to 4096, not 4097'],
    [1.5, {}, 'safe integer, not 1.5'],
    ['64', {}, 'not the string "64"'],
    [1, { name: '' }, 'The name is empty'],
    [1, { restartMs: 5 }, 'needs a "name"'],
    [1, { stopTimeoutMs: 0 }, 'stopTimeoutMs must be above 0'],
    [{ each: '/tenants' }, {}, 'with one "*"'],
    [{ each: '/tenants/**' }, {}, 'with one "*"'],
    [{ each: '/*/*' }, {}, 'with one "*"'],
    [{ each: 'tenants/*' }, {}, 'an absolute glob'],
    [{ each: '/a b/*' }, {}, 'an absolute glob'],
    [{ eahc: '/tenants/*' }, {}, 'did you mean "each"'],
    [{}, {}, 'not undefined'],
    [1, { convert: true }, 'convert option'],
    [1, { timeoutMs: 5 }, 'There is no option "timeoutMs"'],
  ])('rejects the count %j with %j', async (count, options, message) => {
    await expect(world.client().share('/job', count, forever, options)).rejects.toThrow(message);
  });
});
