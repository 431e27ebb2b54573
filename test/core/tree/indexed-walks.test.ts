import { expect, test } from 'vitest';
import { compileGlob } from '../../../src/core/paths/index.ts';
import {
  createSnapshotDecoder,
  encodeSnapshot,
  listMatches,
} from '../../../src/core/tree/index.ts';
import { Driver } from './driver.ts';

function walk(view, after = null) {
  const steps = [...listMatches(view, compileGlob('/**.schedule')).stepsAfter(after)];
  return { paths: steps.flatMap((step) => step?.item?.path ?? []), stepCount: steps.length };
}

function createTree(): Driver {
  const driver = new Driver(undefined, false);
  driver.found();
  for (let n = 0; n < 300; n++) driver.set(`/b/${n}`, '');
  for (const name of 'abc') driver.set(`/${name}/.schedule`, '');
  return driver;
}

function reload({ state }: Driver): Driver {
  const decoder = createSnapshotDecoder();
  for (const chunk of encodeSnapshot(state)) decoder.push(chunk);
  return new Driver(decoder.finish(), false);
}

test.each([
  ['written', createTree],
  ['loaded from a snapshot', () => reload(createTree())],
])('a walk for the records of jobs examines no other file of a tree that was %s', (_, create) => {
  const driver = create();
  const old = driver.state;
  const paths = ['/a/.schedule', '/b/.schedule', '/c/.schedule'];
  expect(walk(old)).toEqual({ paths, stepCount: 3 });
  expect(walk(old, paths[0]).paths).toEqual(paths.slice(1));
  driver.delete('/a/.schedule');
  driver.set('/b/.schedule', 'again');
  driver.set('/d/.schedule', '');
  expect(walk(driver.state)).toEqual({ paths: [...paths.slice(1), '/d/.schedule'], stepCount: 3 });
  expect(walk(old).paths).toEqual(paths);
});
