// Holds the estimate that the quota limits against the memory that a tree really retains.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { scale } from '../../support/scale.ts';
import { buildTree, measureTree, type Shape, Tree } from './shapes.ts';

const treeBytes = 4_000_000;
/** The last changes of each map, and the last chunk of the etcd history, do not grow with the data. */
const fixedBytes = { native: 160 * 1024, etcd: 448 * 1024 };
// docs/reference/memory.md lists these two as not counted.
const bytesPerDeletedEntry = 48;
const bytesPerLargeValue = 160;

async function expectCovered(build: () => Tree, hasLargeValues = false): Promise<void> {
  const measure = async () => {
    const tree = build();
    const uncountedBytes =
      fixedBytes[tree.state.etcd === null ? 'native' : 'etcd'] +
      tree.deletedCount * bytesPerDeletedEntry +
      (hasLargeValues ? tree.state.files.size * bytesPerLargeValue : 0);
    const { estimated, real } = await measureTree(tree);
    return { estimated, real, bytesMax: estimated + uncountedBytes };
  };
  const first = await measure();
  // V8 may free something unrelated, such as unused code. That does not repeat, unlike a real excess.
  const { estimated, real, bytesMax } = first.real > first.bytesMax ? await measure() : first;
  expect(real, `the estimate is ${estimated}`).toBeLessThanOrEqual(bytesMax);
  expect(real, 'the measurement sees the tree').toBeGreaterThan(estimated / 10);
}

const expectShapeCovered = (shape: Partial<Shape>): Promise<void> =>
  expectCovered(
    () => buildTree(shape, treeBytes),
    (shape.valueBytes ?? 0) >= limits.diskValueBytesMin,
  );

const belowOneName = (length: number): number[] => [length, 1, 1, 1, 1, 1, 1, 1];

test.for<[string, Partial<Shape>]>([
  ['directories below a name of 1,000 bytes', { nameLengths: belowOneName(1000) }],
  ['values of one byte between overwrites of 256', { overwrites: [256, 1, 1] }],
  ['directories below a name of 170 bytes @slow', { nameLengths: belowOneName(170) }],
  ['directories below a name of 100 bytes @slow', { nameLengths: belowOneName(100) }],
  [
    'etcd values between overwrites @slow',
    { api: 'etcd', valueBytes: 256, overwrites: [256, 256, 256] },
  ],
  [
    'leases that have lost long paths @slow',
    { nameLengths: [1000], filesPerLease: 7, keptOneIn: 7 },
  ],
  [
    'long leased paths after a restart @slow',
    { nameLengths: [1000], filesPerLease: 1000, restart: 'after' },
  ],
  [
    'files of a snapshot whose neighbours are gone @slow',
    { valueBytes: 400, keptOneIn: 8, restart: 'before' },
  ],
  [
    'keys of a snapshot whose neighbours are gone @slow',
    { api: 'etcd', valueBytes: 400, keptOneIn: 8, restart: 'before' },
  ],
  [
    'a snapshot that has lost half of its files @slow',
    { valueBytes: 3000, keptOneIn: 2, restart: 'before' },
  ],
  [
    'the neighbours of deleted long keys @slow',
    { api: 'etcd', nameLengths: [3000], keptOneIn: 13 },
  ],
  [
    'a snapshot of long and short paths @slow',
    { nameLengths: [2000], shortOneIn: 7, restart: 'after' },
  ],
])('the estimate covers %s', ([, shape]) => expectShapeCovered(shape));

const anyLength = (max: number): fc.Arbitrary<number> =>
  fc.oneof(
    ...[4, 40, 300, max].map((each) => fc.noBias(fc.nat(each))),
    fc.constantFrom(255, 256, 257),
  );

const anyShape: fc.Arbitrary<Shape> = fc.record({
  api: fc.constantFrom('native', 'etcd'),
  nameLengths: fc
    .array(anyLength(1500), { minLength: 1, maxLength: 12 })
    .filter((lengths) => lengths.reduce((sum, length) => sum + length + 5, 0) < 4000),
  filesPerDirectory: fc.constantFrom(1, 2, 100),
  shortOneIn: fc.constantFrom(0, 0, 2, 7, 100),
  valueBytes: anyLength(6000),
  filesPerLease: fc.constantFrom(0, 0, 0, 1, 2, 17, 1000),
  overwrites: fc.array(anyLength(1000), { maxLength: 4 }),
  keptOneIn: fc.constantFrom(1, 1, 2, 3, 10),
  keepsHistory: fc.boolean(),
  restart: fc.constantFrom('never', 'never', 'before', 'after'),
});

test('the estimate covers data of any shape', async () => {
  await fc.assert(fc.asyncProperty(anyShape, expectShapeCovered), {
    numRuns: scale(150, 5, 2),
    endOnFailure: true,
  });
});

const set = { kind: 'set', path: '/x', body: new Uint8Array(10), guard: -1 };
const transaction = (ifTrue) => ({ kind: 'transaction', compares: [], ifTrue, ifFalse: [] });

test.for([
  { requests: 'writes', command: set, unackedCount: 2 },
  { requests: 'writes', command: set, unackedCount: 20 },
  { requests: 'long transactions', command: transaction(Array(10).fill(set)), unackedCount: 2 },
  { requests: 'reads', command: transaction([set, { kind: 'get', path: '/x' }]), unackedCount: 8 },
])(
  'the estimate covers sessions with $unackedCount unacknowledged $requests @slow',
  async (row) => {
    await expectCovered(() => {
      const tree = new Tree();
      for (let n = 0; n < 300; n++) {
        const { lease: session } = tree.run({ kind: 'grant', lengthMs: 60_000, window: 1024 });
        for (let seq = 1; seq <= 3 * row.unackedCount + 24; seq++)
          tree.run(row.command, {
            session,
            seq,
            ackedBelow: Math.max(1, seq + 1 - row.unackedCount),
          });
      }
      return tree;
    });
  },
);
