import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { checkTree } from '../../../sim/checkers/tree/invariants.ts';
import {
  ancestorPaths,
  baseName,
  comparePaths,
  parentPath,
  path,
} from '../../../src/core/paths/index.ts';
import { createSnapshotDecoder, encodeSnapshot } from '../../../src/core/tree/index.ts';
import {
  shallowDepthMax,
  shallowPathBytesMax,
} from '../../../src/core/tree/storage/directories.ts';
import { findAncestorFile } from '../../../src/core/tree/storage/namespace.ts';
import { scale } from '../../support/scale.ts';
import { Driver } from './driver.ts';

function reloaded(state) {
  const decoder = createSnapshotDecoder();
  for (const chunk of encodeSnapshot(state)) decoder.push(chunk);
  return decoder.finish();
}

/** Computes the names in every directory from the file paths. */
function namesByDirectory(files) {
  const names = new Map([['/', new Set()]]);
  for (const file of files) {
    for (const at of [file, ...ancestorPaths(file)].slice(0, -1)) {
      names.set(parentPath(at), (names.get(parentPath(at)) ?? new Set()).add(baseName(at)));
    }
  }
  return names;
}

test('directory counts match the files at any depth and length, in old states and after a snapshot', async () => {
  const anyPath = fc
    .tuple(
      fc.constantFrom(
        '',
        '/a'.repeat(shallowDepthMax - 2),
        '/a'.repeat(shallowDepthMax + 1),
        '/b'.padEnd(shallowPathBytesMax - 4, 'b'),
      ),
      fc.array(fc.constantFrom('a', 'a', 'a', 'a-', 'b'), { minLength: 1, maxLength: 7 }),
    )
    .map(([top, names]) => path(`${top}/${names.join('/')}`));
  const step = fc.tuple(fc.constantFrom('set', 'set', 'delete', 'undone'), anyPath, fc.nat());
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: 'max' }), (steps) => {
      const driver = new Driver();
      driver.found({}, { pathBytesMax: 200 }, 3);
      const states = [];
      for (const [kind, at, pick] of steps) {
        const own = [...driver.state.files.entries()].filter(([file]) => !file.startsWith('/ctl'));
        const existing = own[pick % own.length]?.[0] ?? at;
        if (kind === 'set') driver.set(at);
        else if (kind === 'delete') driver.delete(existing);
        else {
          const set = (to) => ({ kind: 'set', path: to, body: new Uint8Array(0), guard: -1 });
          const ifTrue = [{ kind: 'delete', path: existing, guard: -1 }, set(at), set(path('/'))];
          const { reply } = driver.command({
            kind: 'transaction',
            compares: [],
            ifTrue,
            ifFalse: [],
          });
          expect(reply.detail).toMatch(/^Operation [23]/);
        }
        states.push(driver.state);
      }
      const paths = new Set(steps.flatMap(([, at]) => [at, ...ancestorPaths(at)]));
      for (const state of [
        ...states.filter((_, i) => i % 8 === 0),
        driver.state,
        reloaded(driver.state),
      ]) {
        checkTree(state);
        const files = [...state.files.entries()].map(([file]) => file);
        const names = namesByDirectory(files);
        const above = (at) => ancestorPaths(at).find((each) => files.includes(each)) ?? null;
        expect(
          [...paths].map((at) => [at, state.directories.get(at), findAncestorFile(state, at)]),
        ).toEqual([...paths].map((at) => [at, names.get(at)?.size, above(at)]));
      }
    }),
    { numRuns: scale(100) },
  );
});

test('a file 2,000 directories deep needs few entries, and deleting it frees them', () => {
  const driver = new Driver();
  const deep = `/d${'/a'.repeat(2000)}`;
  driver.set(deep);
  expect(driver.state.directories.size).toBe(shallowDepthMax + 2);
  expect(reloaded(driver.state).directories.size).toBe(shallowDepthMax + 2);
  expect(driver.state.directories.get(path(deep.slice(0, 2000)))).toBe(1);
  driver.delete(deep);
  expect(driver.state.directories.size).toBe(1);
});

test('long paths compare correctly wherever they differ', () => {
  for (let at = 1; at < 600; at++) {
    const around = (middle) => path(`/${'a'.repeat(at)}${middle}${'a'.repeat(600 - at)}`);
    expect(comparePaths(around('/'), around('-'))).toBeLessThan(0);
    expect(comparePaths(around('b'), around('-'))).toBeGreaterThan(0);
    expect(comparePaths(around('b'), around('b'))).toBe(0);
  }
});
