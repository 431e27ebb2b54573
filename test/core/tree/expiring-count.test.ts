// The `count` command with a length, which creates a missing counter on a new lease.
import { expect, test } from 'vitest';
import { checkTree } from '../../../sim/checkers/tree/invariants.ts';
import { utf8 } from '../../../src/base/index.ts';
import { expiringCountVersion, formatStateDigest } from '../../../src/core/tree/index.ts';
import { Driver } from './driver.ts';

function createTree(behaviourVersion = expiringCountVersion) {
  const driver = new Driver();
  driver.found({}, {}, behaviourVersion);
  const count = (terms = {}) =>
    driver.command({ kind: 'count', path: '/n', delta: 2, guard: -1, lengthMs: 5000, ...terms })
      .reply;
  const set = (path: string) => driver.command({ kind: 'set', path, body: utf8('7'), guard: -1 });
  const listLeases = () =>
    [...driver.state.leases.entries()].map(([, { id, lengthMs }]) => [id, lengthMs]);
  return { driver, count, set, listLeases };
}

test('grants a lease only for the count that creates the counter', () => {
  const { driver, count, listLeases } = createTree();
  expect(count()).toMatchObject({ kind: 'counted', value: 2 });
  const lease = driver.state.appliedIndex;
  expect(count({ lengthMs: 9000 })).toMatchObject({ value: 4 });
  expect([driver.state.files.get('/n')?.lease, listLeases()]).toEqual([lease, [[lease, 5000]]]);
  checkTree(driver.state);
});

test('leaves a permanent counter permanent', () => {
  const { driver, count, set, listLeases } = createTree();
  set('/n');
  expect([count().value, driver.state.files.get('/n')?.lease, listLeases()]).toEqual([9, 0, []]);
});

test('ends the lease when the counter is deleted or overwritten', () => {
  const { driver, count, set, listLeases } = createTree();
  count();
  driver.command({ kind: 'delete', path: '/n', guard: -1 });
  expect(count().value).toBe(2);
  set('/n');
  expect(listLeases()).toEqual([]);
});

test.each([
  [{ path: '/directory/file/n' }, 'ERR_NOT_DIRECTORY'],
  [{ path: '/directory' }, 'ERR_IS_DIRECTORY'],
  [{ guard: -2 }, 'ERR_REV_MISMATCH'],
  [{ lengthMs: 1 }, 'ERR_BAD_ARGUMENT'],
])('leaves neither a lease nor a file if %j is rejected', (terms, code) => {
  const { driver, count, set, listLeases } = createTree();
  set('/directory/file');
  expect([count(terms).code, listLeases(), driver.state.files.has('/n')]).toEqual([
    code,
    [],
    false,
  ]);
});

test('under behaviour version 6, has the same effect as an unreadable command in 0.5.0', () => {
  const [current, released] = [createTree(6), createTree(6)];
  current.count();
  released.driver.command({ kind: 'unreadable' });
  expect(formatStateDigest(current.driver.state)).toBe(formatStateDigest(released.driver.state));
});
