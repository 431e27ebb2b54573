import { beforeEach, expect, it } from 'vitest';
import { Batcher, count, put, when } from '../../../src/client/index.ts';
import { World } from '../world.ts';

let world: World;
let batcher: Batcher;
let replies: Promise<void>;
const listSizes = () => world.of('transact').map(({ ifTrue }) => ifTrue.length);
const add = (path) => batcher.write({ compares: [], ifTrue: [count(path, 1)] });
const take = (path) => batcher.write({ compares: [when.absent(path)], ifTrue: [put(path, '')] });

beforeEach(async () => {
  world = new World();
  replies = Promise.resolve();
  const client = world.client();
  await client.revision();
  const transact = (write, options) => client.transact(write, options).finally(() => replies);
  batcher = new Batcher({ clock: world.clock, transact });
});

it('gives each write of a shared transaction its own results', async () => {
  const results = await Promise.all(['/a', '/b', '/a'].map(add));
  expect(results.map(([{ value }]) => value)).toEqual([1, 1, 2]);
  expect(new Set(results.map(([{ revision }]) => revision)).size).toBe(3);
  expect(listSizes()).toEqual([3]);
});

it('lets a write compare what an earlier one has written', async () => {
  const results = await Promise.all(['/a', '/b', '/a'].map(take));
  expect(results.map((result) => result !== null)).toEqual([true, true, false]);
});

it('fails only the write whose compare fails, or that the cluster refuses', async () => {
  world.cluster.set('/text', 'no number');
  const [taken, free] = await Promise.all(['/text', '/a'].map(take));
  expect([taken, free.length]).toEqual([null, 1]);
  const results = await Promise.allSettled(['/text', '/b'].map(add));
  expect(results.map(({ status }) => status)).toEqual(['rejected', 'fulfilled']);
  expect(results[1].value[0].value).toBe(1);
});

it.each(['reply', 'time'])('gathers the writes behind one in flight, until its %s', async (end) => {
  const held = Promise.withResolvers<void>();
  replies = held.promise;
  const writes = [];
  for (const path of ['/a', '/b', '/c']) {
    writes.push(add(path));
    for (let i = 0; i < 4; i++) await world.clock.advance(0);
  }
  expect(listSizes()).toEqual([1]);
  if (end === 'reply') held.resolve();
  for (let i = 0; i < 4; i++) await world.clock.advance(end === 'time' ? 10 : 0);
  expect(listSizes()).toEqual([1, 2]);
  held.resolve();
  await Promise.all(writes);
});
