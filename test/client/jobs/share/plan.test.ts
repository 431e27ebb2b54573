import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  assignShards as assign,
  findOwnShards,
  parsePlan,
} from '../../../../src/client/jobs/share/plan.ts';
import { formatShards } from '../../../../src/core/locks/index.ts';
import { scale } from '../../../support/scale.ts';

const names = fc.uniqueArray(fc.constantFrom(...'abcdefg'), { minLength: 1 });
const count = fc.integer({ min: 1, max: 40 });
const assignShards = (total, ...rest) => assign([...Array(total).keys()], ...rest);
const present = (some) => some.map((name) => ({ name, restartMs: 0, isAway: false }));
const owners = (plan) =>
  new Map(plan.flatMap(({ name, shards }) => shards.map((id) => [id, name])));
const moved = (before, after) =>
  [...owners(after)].filter(([id, name]) => owners(before).get(id) !== name);
const check = (property) => fc.assert(property, { numRuns: scale(4000) });

function expectBalanced(plan, total) {
  const all = plan.flatMap(({ shards }) => shards).sort((a, b) => a - b);
  expect(all).toEqual(Array.from({ length: total }, (_, id) => id));
  const sizes = plan.map(({ shards }) => shards.length);
  expect(Math.max(...sizes) - Math.min(...sizes)).toBeLessThanOrEqual(1);
}

/** Tries every choice of the workers that get the remainder. */
function fewestMoves(total, before, some) {
  const held = some.map((name) => before.find((one) => one.name === name)?.shards.length ?? 0);
  const base = Math.floor(total / some.length);
  const moves = Array.from({ length: 2 ** some.length }, (_, bits) =>
    held.map((_, i) => base + ((bits >> i) & 1)),
  )
    .filter((quotas) => quotas.reduce((a, b) => a + b) === total)
    .map((quotas) => quotas.reduce((sum, quota, i) => sum + Math.max(0, quota - held[i]), 0));
  return Math.min(...moves);
}

it('balances the shards with the fewest moves, after any changes of the workers', async () => {
  await check(
    fc.property(count, fc.array(names, { minLength: 1, maxLength: 5 }), (total, steps) => {
      let plan = [];
      for (const some of steps) {
        const next = assignShards(total, plan, present(some));
        expectBalanced(next, total);
        expect(moved(plan, next)).toHaveLength(fewestMoves(total, plan, some));
        expect(assignShards(total, next, present(some))).toEqual(next);
        plan = next;
      }
    }),
  );
});

it('repairs a plan with repeated and invalid shards', async () => {
  const shards = fc.array(fc.oneof(fc.integer({ min: -2, max: 45 }), fc.jsonValue()));
  const damaged = fc.array(fc.record({ name: fc.constantFrom(...'abc'), shards }));
  await check(
    fc.property(count, damaged, names, (total, plan, some) =>
      expectBalanced(assignShards(total, plan, present(some)), total),
    ),
  );
  for (const text of ['', '[]', '{"count":2,"workers":[7,{}]}', '{"count":3,"workers":3}'])
    expect(parsePlan({ count: 2 }, text)).toEqual([]);
});

it('moves nothing while workers are away, and gives them nothing', async () => {
  await check(
    fc.property(count, names, fc.nat(), (total, some, n) => {
      const plan = assignShards(total, [], present(some));
      const workers = present(some).map((one, i) => ({ ...one, isAway: i === n % some.length }));
      expect(assignShards(total, plan, workers)).toEqual(plan);
      const remaining = [workers[n % some.length], ...present(['z'])];
      expect(assignShards(total, plan, remaining)[0]).toEqual(plan[n % some.length]);
    }),
  );
});

it('gives new shards to the workers with the fewest, and moves no other', async () => {
  await check(
    fc.property(count, names, fc.uniqueArray(fc.nat(60)), (total, some, ids) => {
      const plan = assignShards(total, [], present(some));
      const next = assign(ids, plan, present(some), false);
      expect(new Set(owners(next).keys())).toEqual(new Set(ids));
      expect(moved(plan, next).filter(([id]) => id < total)).toEqual([]);
      const fewest = Math.min(...next.map(({ shards }) => shards.length));
      for (const { shards } of next.filter(({ shards }) => shards.some((id) => id >= total)))
        expect(shards.length).toBeLessThanOrEqual(fewest + 1);
    }),
  );
});

it('gives each shard one worker, which refuses it only if all do', async () => {
  const refusals = fc.array(fc.uniqueArray(fc.nat(5)), { minLength: 7, maxLength: 7 });
  await check(
    fc.property(count, names, refusals, (total, some, lists) => {
      const plan = assignShards(total, [], present(some));
      const workers = some.map((name, i) => ({ name, refused: lists[i] }));
      const actual = some.map((name) => ({ name, shards: findOwnShards(plan, workers, name) }));
      expect(actual.flatMap(({ shards }) => shards)).toHaveLength(total);
      expect(owners(actual).size).toBe(total);
      const refuses = (name, id) => lists[some.indexOf(name)].includes(id);
      for (const [id, name] of owners(actual))
        if (refuses(name, id)) expect(some.every((one) => refuses(one, id))).toBe(true);
      for (const [id] of moved(plan, actual)) expect(refuses(owners(plan).get(id), id)).toBe(true);
    }),
  );
});

it('formats shards as ranges', () => {
  expect([[], [0], [0, 1], [0, 1, 2, 4, 6, 7]].map(formatShards)).toEqual([
    'none',
    '0',
    '0-1',
    '0-2,4,6-7',
  ]);
});
