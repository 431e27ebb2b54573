// The `enqueue` command, which grants a lease and creates a queue entry on it.
import { expect, test } from 'vitest';
import { checkTree } from '../../../sim/checkers/tree/invariants.ts';
import { utf8 } from '../../../src/base/index.ts';
import { decodeReply, encodeReply, formatStateDigest } from '../../../src/core/tree/index.ts';
import { Driver } from './driver.ts';

function createTree(behaviourVersion = 4) {
  const driver = new Driver();
  driver.found({}, {}, behaviourVersion);
  const body = utf8('me');
  const enqueue = (prefix = '/l/', lengthMs = 5000) =>
    driver.command({ kind: 'enqueue', prefix, body, lengthMs }).reply;
  const set = (path: string) => driver.command({ kind: 'set', path, body, guard: -1 });
  return { driver, enqueue, set };
}

const entryPath = (revision: number) => `/l/${String(revision).padStart(16, '0')}`;

test('creates an entry on a new lease, and reports the closest earlier entry', () => {
  const { driver, enqueue } = createTree();
  const [first, second] = [enqueue(), enqueue()];
  expect([first.previous, second.previous]).toEqual([0, first.revision]);
  expect(driver.state.files.get(entryPath(second.revision))?.lease).toBe(second.lease);
  driver.command({ kind: 'revoke', lease: second.lease });
  expect(enqueue().previous).toBe(first.revision);
  checkTree(driver.state);
});

test.each([
  ['/k/0000000000000001', 0],
  ['/l/-notes', 0],
  ['/l/notes', 0],
  ['/l/0000000000000000', null],
  ['/l/0000000000000001.old', null],
  ['/l/0000000000000001/0000000000000001', null],
])('with only the file %s, reports %s as the previous entry', (path, previous) => {
  const { enqueue, set } = createTree();
  set(path);
  const reply = enqueue();
  expect(reply).toMatchObject({ kind: 'enqueued', previous });
  expect(decodeReply(encodeReply(reply))).toEqual(reply);
});

test('leaves neither a lease nor a file if one of them is rejected', () => {
  const { driver, enqueue, set } = createTree();
  set('/file');
  expect(enqueue('/file/')).toMatchObject({ code: 'ERR_NOT_DIRECTORY' });
  expect(enqueue('/l/', 1)).toMatchObject({ code: 'ERR_BAD_ARGUMENT' });
  expect([driver.state.leases.size, driver.state.directories.has('/l')]).toEqual([0, false]);
});

test('under behaviour version 3, has the same effect as an unreadable command in 0.2.0', () => {
  const [current, released] = [createTree(3), createTree(3)];
  current.enqueue();
  released.driver.command({ kind: 'unreadable' });
  expect(formatStateDigest(current.driver.state)).toBe(formatStateDigest(released.driver.state));
});
