import { describe, expect, test } from 'vitest';
import { clusterTime, decodeUtf8, logIndex, term } from '../../../src/base/index.ts';
import { path } from '../../../src/core/paths/index.ts';
import { apply, fileAt } from '../../../src/core/tree/index.ts';
import { Driver, idOf, lineageOf, pathsOf } from './driver.ts';

const readErrorNote = (driver: Driver): string | null => {
  const file = fileAt(driver.state, path('/ctl/err'));
  return file === null ? null : decodeUtf8(file.body);
};

describe('size limits', () => {
  test("enforces the cluster's limits rather than the release's defaults", () => {
    const driver = new Driver();
    driver.found({}, { valueBytesMax: 4, pathBytesMax: 5 });
    expect(driver.set('/abcd', '1234').reply?.kind).toBe('applied');
    expect(driver.set('/abcd', '12345').reply).toMatchObject({ code: 'ERR_TOO_LARGE' });
    expect(readErrorNote(driver)).toBe('too large');
    expect(driver.set('/abcde', '').reply).toMatchObject({ code: 'ERR_TOO_LARGE' });
    expect(driver.delete('/abcde').reply).toMatchObject({ code: 'ERR_TOO_LARGE' });
    expect(driver.state.revision).toBe(4);
  });
});

describe('bootstrap', () => {
  test('writes the initial files once, in order, one revision each', () => {
    const driver = new Driver();
    driver.members({ voters: 'A' });
    const { reply, events } = driver.found({ '/ctl/name': 'local', '/ctl/cal/0': idOf('A') });
    expect(reply).toEqual({ kind: 'applied', revision: 2 });
    expect(events.map(({ path }) => path)).toEqual(['/ctl/name', '/ctl/cal/0']);
    expect(driver.state).toMatchObject({
      name: 'local',
      behaviourVersion: 10,
      lineage: { epoch: 1 },
    });
    expect(driver.found({ '/x': '' }).reply).toMatchObject({ kind: 'refused', revision: 3 });
    expect(readErrorNote(driver)).toBe('bad mutation');
    expect(pathsOf(driver.state)).toEqual(['/ctl/cal/0', '/ctl/err', '/ctl/name']);
  });

  test('may precede the first membership entry', () => {
    const driver = new Driver();
    driver.found({ '/ctl/cal/0': idOf('A'), '/ctl/cal/1': '' });
    expect(driver.members({ voters: 'A' }).events).toEqual([]);
    expect(driver.set('/ctl/cal/1', idOf('B')).reply).toMatchObject({ code: 'ERR_BAD_SLOT' });
  });

  test('has no effect if the initial files conflict', () => {
    const driver = new Driver();
    const { reply } = driver.found({ '/a': '', '/a/b': '' });
    expect(reply).toMatchObject({ kind: 'refused', code: 'ERR_NOT_DIRECTORY', revision: 1 });
    expect(driver.state.lineage).toBe(null);
    expect(pathsOf(driver.state)).toEqual(['/ctl/err']);
    expect(driver.found().reply?.kind).toBe('applied');
    expect(driver.state.lineage).toEqual(lineageOf('C', 1));
  });
});

describe('publish', () => {
  test("writes files in the member's directory, one revision each", () => {
    const driver = new Driver();
    driver.members({ voters: 'A', learners: 'B' });
    const { events, reply } = driver.publish('B', { addr: 'b:1', state: 'ready' });
    expect(reply).toEqual({ kind: 'applied', revision: 2 });
    expect(events.map(({ path }) => path)).toEqual([
      `/ctl/node/${idOf('B')}/addr`,
      `/ctl/node/${idOf('B')}/state`,
    ]);
  });

  test('ignores a node that is no longer a member', () => {
    const driver = new Driver();
    driver.members({ voters: 'AB' });
    driver.members({ voters: 'A', outgoing: 'AB' });
    expect(driver.publish('B', { addr: 'b:1' }).events.length).toBe(1);
    driver.members({ voters: 'A' });
    const { events, reply } = driver.publish('B', { addr: 'b:1' });
    expect(events).toEqual([]);
    expect(reply).toEqual({ kind: 'applied', revision: 2 });
  });

  test('skips files that are blocked, have an invalid name or are too large', () => {
    const driver = new Driver();
    driver.found();
    driver.members({ voters: 'A' });
    driver.set(`/ctl/node/${idOf('A')}/addr/x`);
    const files = { addr: '', 'a b': '', 'x/y': '', '': '', state: '', big: 'x'.repeat(1001) };
    expect(driver.publish('A', files).events.map(({ path }) => path)).toEqual([
      `/ctl/node/${idOf('A')}/state`,
    ]);
    driver.delete(`/ctl/node/${idOf('A')}/addr/x`);
    driver.delete(`/ctl/node/${idOf('A')}/state`);
    driver.set('/ctl/node', 'scribble');
    expect(driver.publish('A', { addr: '' }).events).toEqual([]);
  });
});

test('rejects an unreadable command and writes the reason to /ctl/err', () => {
  const driver = new Driver();
  expect(driver.command({ kind: 'unreadable' }).reply).toMatchObject({
    kind: 'refused',
    code: 'ERR_BAD_ARGUMENT',
    revision: 1,
  });
  expect(readErrorNote(driver)).toBe('bad mutation');
});

test('a rejected command consumes its revision with a nop if /ctl/err cannot be written', () => {
  for (const blocker of ['/ctl', '/ctl/err/x']) {
    const driver = new Driver();
    driver.set(blocker, 'mine');
    const { reply, events } = driver.set(blocker, '', 0);
    expect(reply).toMatchObject({ code: 'ERR_REV_MISMATCH', revision: 2 });
    expect(events).toMatchObject([{ kind: 'nop', path: '/', revision: 2 }]);
    expect(pathsOf(driver.state)).toEqual([blocker]);
  }
});

test('a file keeps its created revision until it is deleted', () => {
  const driver = new Driver();
  driver.set('/a');
  driver.set('/a');
  expect(fileAt(driver.state, path('/a'))).toMatchObject({ created: 1, changed: 2 });
  driver.delete('/a');
  driver.set('/a');
  expect(fileAt(driver.state, path('/a'))).toMatchObject({ created: 4, changed: 4 });
});

test('an entry without a command records index, term and time, and takes no revision', () => {
  const driver = new Driver();
  const { state, reply, events } = driver.take({ kind: 'nothing' }, 50);
  expect([state.appliedIndex, state.appliedTerm, state.clusterTime]).toEqual([1, 1, 50]);
  expect([state.revision, reply, events]).toEqual([0, null, []]);
});

test('cluster time never decreases (T5)', () => {
  const driver = new Driver();
  driver.command({ kind: 'nop' }, 50);
  driver.command({ kind: 'nop' }, 40);
  expect(driver.state.clusterTime).toBe(50);
});

test('asserts that entries are applied in order, exactly once', () => {
  const { state } = new Driver();
  const nothing = { kind: 'nothing' as const };
  for (const index of [0, 2]) {
    const change = { index: logIndex(index), term: term(1), time: clusterTime(0), body: nothing };
    expect(() => apply(state, change)).toThrow('in order');
  }
});
