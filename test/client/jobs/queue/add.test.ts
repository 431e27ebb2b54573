import { beforeEach, expect, it } from 'vitest';
import { put, when } from '../../../../src/client/index.ts';
import { Scene } from './scene.ts';

let scene: Scene;
beforeEach(() => {
  scene = new Scene();
});

it('shares transactions among concurrent adds, and keeps their order', async () => {
  const items = Array.from({ length: 300 }, (_, i) => i);
  await Promise.all(items.map(scene.queue.add));
  expect(scene.world.of('transact')).toHaveLength(3);
  expect(scene.files('ready').map(({ text }) => JSON.parse(text).data)).toEqual(items);
});

it('keeps their order if one of them has an id that is in use', async () => {
  await scene.queue.add(-1, { jobId: '3' });
  const items = Array.from({ length: 100 }, (_, i) => i);
  await scene.addAll(items, (i) => ({ jobId: String(i) }));
  const stored = scene.files('ready').map(({ text }) => JSON.parse(text).data);
  expect(stored).toEqual([-1, ...items.filter((i) => i !== 3)]);
});

it.each([
  ['deleted', ({ path }) => scene.world.cluster.delete(path)],
  ['damaged', ({ path }) => scene.world.cluster.set(path, '{')],
])('frees the id of a job that was %s by hand, and no other', async (_, spoil) => {
  await scene.addAll(['1s', '1h'], (delay) => ({ delay, jobId: delay }));
  await scene.queue.add('without an id', { delay: '1h' });
  scene.work();
  await scene.settle();
  spoil(scene.files('delayed')[0]);
  await scene.advance(3000);
  expect(scene.files('ids').map(({ name }) => name)).toEqual(['1h']);
});

it('frees the id of a job that was deleted while no worker ran', async () => {
  await scene.queue.add(1, { jobId: 'a' });
  scene.world.cluster.delete(scene.files('ready')[0].path);
  scene.work();
  await scene.settle();
  expect(scene.leftovers).toEqual([]);
});

it.each([[Buffer.from('a')], [{ at: new Date(Number.NaN) }], [[undefined]]])(
  'refuses %o, which would arrive as something else',
  (data) => expect(scene.queue.add(data)).rejects.toThrow('its data is not JSON'),
);

it('keeps the jobs without a group in sequence too', async () => {
  await scene.addAll([0, 1, 2]);
  const failOnce = ({ attempt, data }) => (data > 0 || attempt > 1 ? null : Promise.reject(data));
  scene.work(failOnce, { concurrency: 4, inSequence: true, onRetry: () => {} });
  await scene.advance(4000);
  expect(scene.runs).toEqual([0, 0, 1, 2]);
});

it('splits concurrent adds that are too large for one transaction', async () => {
  await scene.addAll(Array(5).fill('x'.repeat(500_000)));
  expect(scene.files('ready')).toHaveLength(5);
});

it('fails only the add that the cluster refuses', async () => {
  scene.world.cluster.set('/q/.queue/delayed');
  const results = await Promise.allSettled(
    [{}, { delay: '1s' }, {}].map((options) => scene.queue.add(1, options)),
  );
  expect(results.map((result) => result.value ?? result.reason.code)).toEqual([
    true,
    'ERR_NOT_DIRECTORY',
    true,
  ]);
  expect(scene.files('ready')).toHaveLength(2);
});

it('does not repeat adds whose outcome is unknown', async () => {
  scene.world.fates('transact', 'unknownDone');
  const { add } = scene.world.client({ sessionLengthMs: null }).queue('/q');
  const results = await Promise.allSettled([1, 2].map(add));
  expect(results.map(({ reason }) => reason.effect)).toEqual(['unknown', 'unknown']);
  expect(scene.world.of('transact')).toHaveLength(1);
});

it('adds no second job with an id, until the first has ended', async () => {
  expect(await scene.addAll(['a', 'b', 'a'], (jobId) => ({ jobId: `${jobId} /` }))).toEqual([
    true,
    true,
    false,
  ]);
  const { promise, resolve } = Promise.withResolvers();
  const ids = [];
  scene.work(({ jobId }) => ids.push(jobId) && promise, { concurrency: 2 });
  await scene.settle();
  expect([ids, await scene.queue.add('a', { jobId: 'a /' })]).toEqual([['a /', 'b /'], false]);
  resolve();
  await scene.settle();
  expect([scene.leftovers, await scene.queue.add('a', { jobId: 'a /' })]).toEqual([[], true]);
});

it('adds a job with the writes of a transaction, in any namespace', async () => {
  const shop = scene.client.namespace('/shop');
  const queue = scene.client.namespace('/q').queue('/');
  const accept = (data, options) =>
    shop.transact({
      compares: [when.absent(`/${data}`)],
      ifTrue: [put(`/${data}`, ''), ...queue.adding(data, options)],
    });
  expect([(await accept('a', { jobId: 'x' })).succeeded, (await accept('a')).succeeded]).toEqual([
    true,
    false,
  ]);
  await expect(accept('b', { jobId: 'x' })).rejects.toMatchObject({ code: 'ERR_REV_MISMATCH' });
  scene.work();
  await scene.settle();
  expect(scene.runs).toEqual(['a']);
});

it('cancels only the add whose signal is aborted', async () => {
  const results = await Promise.allSettled(
    [{}, { signal: AbortSignal.abort() }, {}].map((options, i) => scene.queue.add(i, options)),
  );
  expect(results.map((result) => result.value ?? result.reason.code)).toEqual([
    true,
    'ERR_CANCELLED',
    true,
  ]);
  expect(scene.files('ready')).toHaveLength(2);
});

it('lets a drain wait for an add', async () => {
  void scene.queue.add(1);
  await scene.client.close({ drain: true });
  expect(scene.files('ready')).toHaveLength(1);
});

const cycle = {};
cycle.self = cycle;

it.each([
  [undefined, {}, /data is undefined/],
  [{ a: 1n }, {}, /"a" is of type BigInt/],
  [{ a: new Map() }, {}, /"a" is of type Map/],
  [[Number.NaN], {}, /"0" is NaN/],
  [Promise.resolve(), {}, /it is of type Promise/],
  [cycle, {}, /not JSON: .*circular/],
  ['é'.repeat(300_000), {}, /600002 bytes, and the limit is 524288/],
  [1, { delay: 5000 }, /as "delayMs", not 5000/],
  [1, { delayMs: Number.NaN }, /not NaN/],
  [1, { delay: '367d' }, /at most 366 days/],
  [1, { delay: '1s', delayMs: 1 }, /only one of/],
  [1, { jobId: '' }, /jobId is empty/],
  [1, { group: 7 }, /group must be a string/],
  [1, { group: 'g'.repeat(257) }, /limit is 256/],
  [1, { priority: 1 }, /no option "priority"/],
])('refuses bad input before any write (%#)', async (data, options, message) => {
  await expect(scene.queue.add(data, options)).rejects.toThrow(message);
  expect(() => scene.queue.adding(data, options)).toThrow(message);
  expect(scene.world.of('transact')).toEqual([]);
});

it.each(['q', '/q/', '/a b', '/q/.queue/ready', '/etcd/q', '/ctl/q'])(
  'refuses the path %s',
  (path) => {
    expect(() => scene.client.queue(path)).toThrow(
      expect.objectContaining({ code: 'ERR_BAD_PATH' }),
    );
  },
);

it.each([
  { concurrency: 0 },
  { attempts: 0 },
  { groupConcurrency: 1.5 },
  { inSequence: 'yes' },
  { inSequence: true, groupConcurrency: 2 },
  { backoffMs: 9, backoffMaxMs: 8 },
])('refuses to work with %j', async (options) => {
  await expect(scene.queue.work(() => {}, options)).rejects.toThrow(Object.keys(options).at(-1));
});
