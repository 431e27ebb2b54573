import { beforeEach, expect, it, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { collectWarnings } from '../warnings.ts';
import { opened, outcomeOf } from '../world.ts';

beforeEach(() => {
  const spy = vi.spyOn(limits, 'watchStartsMax', 'get').mockReturnValue(256);
  return () => spy.mockRestore();
});

/** Opens `count` watches on nodes that accept `room.max` of them. */
async function overload(count, max, nodeCount = 1) {
  const warnings = collectWarnings();
  const { client, here, there, world } = await opened(nodeCount);
  const room = { max };
  const countOpen = (node = here) => [...node.sessions].reduce((sum, it) => sum + it.watches, 0);
  for (const node of world.nodes)
    node.refuse = ({ kind }) =>
      kind === 'watch' && countOpen(node) >= room.max ? 'ERR_OVERLOADED' : null;
  const open = (length) => Array.from({ length }, () => client.watch('/a', { from: 1 }));
  const watches = open(count);
  await world.clock.advance(3000);
  /** Lets requests complete while no time passes. */
  const settle = async () => {
    for (let i = 0; i < 8; i++) await world.clock.advance(0);
  };
  return { client, countOpen, here, open, room, settle, there, warnings, watches, world };
}

it('retries all refused watches with a few requests, and warns once in each episode', async () => {
  const { open, room, warnings, world } = await overload(600, 5);
  const before = world.of('watch').length;
  await world.clock.advance(10_000);
  expect(world.of('watch').length - before).toSatisfy((count) => count >= 10 && count <= 20);
  expect(warnings).toEqual([expect.stringMatching(/595 watches are waiting.*ERR_OVERLOADED/)]);
  room.max = 600;
  await world.clock.advance(3000);
  open(1);
  await world.clock.advance(5000);
  expect(warnings.slice(1)).toEqual([expect.stringContaining('1 watch is waiting')]);
});

it('starts refused watches as soon as others end, with the events that they missed', async () => {
  const { countOpen, settle, watches, world } = await overload(12, 5);
  world.cluster.set('/a', '1');
  for (const watch of watches.slice(0, 7)) void watch.return();
  const results = watches.slice(7).map((watch) => outcomeOf(watch.next()));
  await settle();
  expect(results.map((result) => result.of().value?.revision)).toEqual([1, 1, 1, 1, 1]);
  expect(countOpen()).toBe(5);
});

it('resumes the open watches first after a failover, and then as many others as fit', async () => {
  const { countOpen, here, room, settle, there, watches, world } = await overload(20, 5, 2);
  room.max = 6;
  here.die();
  await settle();
  expect(countOpen(there)).toBe(6);
  const results = watches.slice(0, 5).map((watch) => outcomeOf(watch.next()));
  world.cluster.set('/a', '1');
  await settle();
  expect(results.map((result) => result.of().value?.revision)).toEqual([1, 1, 1, 1, 1]);
});

it('passes a lock on although the node refuses every watch', async () => {
  const { client, world } = await overload(300, 0);
  const held = await world.outcomeAfter(100, world.client().lock('/lock'));
  const next = outcomeOf(client.lock('/lock'));
  await world.clock.advance(2000);
  expect(next.of()).toBe('pending');
  const before = world.of('watch').length;
  void held.release();
  await world.clock.advance(1000);
  expect(next.of()).toHaveProperty('token');
  expect(world.of('watch').length - before).toBeLessThan(20);
});

it('ends refused watches when they are cancelled or the client closes', async () => {
  const { client, watches, world } = await overload(300, 0);
  const abort = new AbortController();
  const wait = outcomeOf(client.wait('/a', 1, { signal: abort.signal }));
  const results = watches.map((watch) => outcomeOf(watch.next()));
  abort.abort();
  await world.clock.advance(0);
  expect(wait.of()).toMatchObject({ code: 'ERR_CANCELLED' });
  void client.close();
  await world.clock.advance(1000);
  expect(new Set(results.map((result) => result.of().code))).toEqual(new Set(['ERR_STOPPED']));
});

it('paces a burst of watches, and their reads of the current revision', async () => {
  const { client, countOpen, world } = await overload(0, 1000);
  world.fates('ping', 'mute');
  for (let i = 0; i < 1000; i++) client.watch('/a');
  await world.settle();
  expect([countOpen(), world.of('rev').length]).toEqual([
    limits.watchStartsMax,
    limits.watchStartsMax + 1,
  ]);
});
