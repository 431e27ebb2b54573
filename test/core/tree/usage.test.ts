import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { path } from '../../../src/core/paths/index.ts';
import {
  commandGrowth,
  createSnapshotDecoder,
  defaultTreeLimits,
  encodeSnapshot,
  treeUsage,
} from '../../../src/core/tree/index.ts';
import { PathMap } from '../../../src/core/tree/storage/path-map.ts';
import { UndoChunk, undoBytesMax } from '../../../src/core/tree/storage/undo.ts';
import { Driver } from './driver.ts';

function bootstrapped() {
  const driver = new Driver();
  driver.members({ voters: 'A' });
  driver.found({}, defaultTreeLimits, 3);
  // A rejected command writes this file, so create it up front with the longest error text.
  driver.set('/ctl/err', 'x'.repeat(100));
  return driver;
}

const set = (at, length, more = {}) => ({
  kind: 'set',
  path: path(at),
  body: new Uint8Array(length),
  guard: -1,
  ...more,
});

test('commandGrowth bounds the real growth, and a snapshot restores the same usage', async () => {
  const long = '/l'.padEnd(1000, 'l');
  const paths = fc.constantFrom('/a', '/b/c', '/b/d/e/f', '/g/h', `${long}/a/b/c`, `${long}/a/d/e`);
  const write = fc.oneof(
    fc
      .tuple(paths, fc.nat(3000), fc.boolean())
      .map(([at, length, isLeased]) => set(at, length, isLeased && { lease: 4 })),
    paths.map((at) => ({ kind: 'delete', path: path(at), guard: -1 })),
    fc.nat(3000).map((length) => ({ kind: 'create', prefix: '/q/', body: new Uint8Array(length) })),
  );
  const command = fc.oneof(
    write,
    fc
      .array(write, { maxLength: 4 })
      .map((ifTrue) => ({ kind: 'transaction', compares: [], ifTrue, ifFalse: [] })),
    fc.constant({ kind: 'grant', lengthMs: 5000, window: 0 }),
    fc.constant({ kind: 'count', path: path('/n/m'), delta: 0, guard: -1 }),
  );
  await fc.assert(
    fc.property(fc.array(command, { maxLength: 30 }), (commands) => {
      const driver = bootstrapped();
      expect(driver.command({ kind: 'grant', lengthMs: 5000, window: 0 }).reply.lease).toBe(4);
      for (const each of commands) {
        const bound = treeUsage(driver.state) + commandGrowth(driver.state, each);
        expect(treeUsage(driver.command(each).state)).toBeLessThanOrEqual(bound);
      }
      const decoder = createSnapshotDecoder();
      for (const chunk of encodeSnapshot(driver.state)) decoder.push(chunk);
      expect(decoder.usageBytes()).toBe(treeUsage(driver.state));
      expect(treeUsage(decoder.finish())).toBe(treeUsage(driver.state));
    }),
  );
});

test('overwriting or shrinking a file does not count as growth', () => {
  const driver = bootstrapped();
  driver.set('/a', 'x'.repeat(100));
  const growth = [100, 1, 101].map((length) => commandGrowth(driver.state, set('/a', length)));
  expect(growth).toEqual([0, 0, 1]);
});

test('voter slots are exempt from the quota only up to the maximum number of slots', () => {
  const driver = new Driver(bootstrapped().state, false);
  expect(commandGrowth(driver.state, set('/ctl/cal/new', 0))).toBe(0);
  for (let i = 0; i < limits.slotsMax; i++) driver.set(`/ctl/cal/${i}`, '');
  expect(commandGrowth(driver.state, set('/ctl/cal/new', 0))).toBeGreaterThan(0);
});

test('the undo log starts a new chunk once its replaced values are large', () => {
  const chunk = new UndoChunk();
  expect(chunk.recordWrite(path('/a'), 1, undoBytesMax - 1)).toBe(chunk);
  expect(chunk.recordWrite(path('/a'), 2, 1)).not.toBe(chunk);
});

test('later() finds old versions across chunks of different lengths', () => {
  const first = PathMap.empty((was) => (was % 3 === 0 ? undoBytesMax : 0)).with(path('/a'), 0);
  let map = first;
  for (let i = 1; i <= 20; i++) map = map.with(path('/a'), i);
  for (let i = 0; i <= 20; i++) expect(first.versionAfterWrites(i).get(path('/a'))).toBe(i);
});
