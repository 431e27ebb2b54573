// Changes of a job's count.
import { beforeEach, expect, it } from 'vitest';
import { advance, layout, resetWorld, runs, startWorker, untilStopped, world } from './rig.ts';

beforeEach(resetWorld);

const saveOwnName = (shard) => shard.save(`at ${shard.name}`).then(() => untilStopped(shard));
const double = (old, count) =>
  Array.from({ length: 2 * count }, (_, id) => [id, `${old.get(String(id % count)).text()}'`]);
const checkpointsOf = (label) =>
  Object.fromEntries(
    runs
      .filter((run) => run.label === label)
      .map(({ shard }) => [shard.name, shard.checkpoint?.text()]),
  );
const doubled = { 0: "at 0'", 1: "at 1'", 2: "at 0'", 3: "at 1'" };

async function runAndStop(label, options) {
  const worker = startWorker(label, options);
  await advance(400);
  worker.stop();
  await advance(200);
  return worker.result.of();
}

it("refuses another count than the running workers'", async () => {
  startWorker('a');
  await advance(300);
  const before = world.cluster.revision;
  const refusal = await runAndStop('b', { count: 4 });
  expect(refusal).toMatchObject({ code: 'ERR_BAD_ARGUMENT', effect: 'none' });
  expect([refusal.message, world.cluster.revision]).toEqual([
    expect.stringMatching(/of 4: .* of 6;.*"convert"/),
    before,
  ]);
});

it('admits one of two counts that start together', async () => {
  const [a, b] = [startWorker('a'), startWorker('b', { count: 4 })];
  await advance(500);
  expect([layout(), a.result.of(), b.result.of().code]).toEqual([
    'aaaaaa',
    'pending',
    'ERR_BAD_ARGUMENT',
  ]);
});

it('changes the count of a stopped job that has no checkpoints', async () => {
  await runAndStop('a', { count: 2 });
  startWorker('b', { count: 4 });
  await advance(300);
  expect(layout(4)).toBe('bbbb');
});

it.each([
  ['its layout', []],
  ['only its plan', ['/job/.layout']],
  ['only its layout', ['/job/.share/workers/plan']],
])('refuses another count for the checkpoints of a stopped job that has %s', async (_, gone) => {
  await runAndStop('a', { count: 2, task: saveOwnName });
  for (const path of gone) world.cluster.delete(path);
  for (const count of [4, { each: '/tenants/*' }])
    expect(await runAndStop('b', { count })).toMatchObject({
      message: expect.stringContaining('its checkpoints are for a count of 2;'),
      effect: 'none',
    });
  await runAndStop('c', { count: 2 });
  expect([checkpointsOf('b'), checkpointsOf('c')]).toEqual([{}, { 0: 'at 0', 1: 'at 1' }]);
});

it('converts once for all workers, and keeps the old checkpoints', async () => {
  await runAndStop('a', { count: 2, task: saveOwnName });
  let calls = 0;
  const convert = (...args) => ++calls && double(...args);
  const fleet = [1, 2, 3].map(() => startWorker('b', { count: 4, convert }));
  await advance(1000);
  for (const { stop } of fleet) stop();
  await advance(300);
  await runAndStop('c', { count: 4 });
  expect([calls, checkpointsOf('b'), checkpointsOf('c')]).toEqual([1, doubled, doubled]);
  expect(world.cluster.textAt('/job/checkpoints/1')).toBe('at 1');
  expect((await runAndStop('d', { count: 2 })).code).toBe('ERR_BAD_ARGUMENT');
});

it('stands by in a rolling deployment, and starts from the last saves of the old workers', async () => {
  const task = (shard) => untilStopped(shard).then(() => shard.save(`at ${shard.name}`));
  const [a, b] = ['a', 'b'].map((label) => startWorker(label, { count: 2, task }));
  await advance(300);
  startWorker('n', { count: 4, convert: double });
  a.stop();
  await advance(1000);
  const restarted = startWorker('r', { count: 2, task });
  await advance(500);
  b.stop();
  await advance(1000);
  expect(layout(4)).toBe('rr--');
  restarted.stop();
  await advance(500);
  expect([layout(4), checkpointsOf('n')]).toEqual(['nnnn', doubled]);
});

it('loses nothing if the worker dies at any write of the conversion', async () => {
  await runAndStop('a', { count: 2, task: saveOwnName });
  const [node] = world.nodes;
  const stale = () => [0, 1, 2, 3, 4].map((id) => [id, 'stale']);
  for (let writes = 0; writes <= 5; writes++) {
    let left = writes;
    node.refuse = (request) =>
      /checkpoints-1\/\d|"set","path":"\/job\/.layout/.test(JSON.stringify(request)) &&
      JSON.stringify(request).includes('"set"') &&
      left-- <= 0
        ? 'ERR_ACCESS_DENIED'
        : null;
    expect((await runAndStop('x', { count: 5, convert: stale })).code).toBe('ERR_ACCESS_DENIED');
  }
  node.refuse = () => null;
  expect(world.cluster.paths('/job/checkpoints-1')).toHaveLength(5);
  await runAndStop('b', { count: 2 });
  await runAndStop('c', { count: 5, convert: double });
  expect([checkpointsOf('x'), checkpointsOf('b'), checkpointsOf('c')]).toEqual([
    {},
    { 0: 'at 0', 1: 'at 1' },
    { ...doubled, 4: undefined },
  ]);
});

it('converts from a count to names, and back', async () => {
  world.cluster.set('/tenants/acme');
  await runAndStop('a', { count: 2, task: saveOwnName });
  const toNames = async (old) => new Map([['acme', old.get('1').body]]);
  await runAndStop('b', { count: { each: '/tenants/*' }, convert: toNames });
  await runAndStop('c', {
    count: 1,
    convert: (old, count) => [[0, `${[...old.keys()]} ${count}`]],
  });
  expect([checkpointsOf('b'), checkpointsOf('c')]).toEqual([{ acme: 'at 1' }, { 0: 'acme null' }]);
});

it.each([
  [() => {}, 'must be a Map or an array'],
  [() => ({ 0: 'x' }), 'must be a Map or an array'],
  [() => ['ab'], 'must be a Map or an array'],
  [() => [[4, '']], '"4", which is no shard of a count of 4'],
  [() => [['01', '']], '"01", which is no shard'],
  [
    () => [
      [1, ''],
      ['1', ''],
    ],
    '"1" twice',
  ],
  [() => [[1, 7]], 'body'],
  [() => Promise.reject(new Error('unknown count')), 'unknown count'],
])('rejects the conversion %s, and changes nothing', async (convert, message) => {
  await runAndStop('a', { count: 2, task: saveOwnName });
  expect((await runAndStop('b', { count: 4, convert })).message).toContain(message);
  await runAndStop('c', { count: 2 });
  expect(checkpointsOf('c')).toEqual({ 0: 'at 0', 1: 'at 1' });
});

it('refuses to guess when the layout is damaged', async () => {
  world.cluster.set('/job/.layout', '{"count":');
  expect((await runAndStop('a', {})).message).toContain('"/job/.layout" is damaged');
});
