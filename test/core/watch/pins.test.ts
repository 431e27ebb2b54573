// A listing in progress keeps its revision, within limits of time and memory.
import { expect, test } from 'vitest';
import { decodeUtf8, limits } from '../../../src/base/index.ts';
import { History } from '../../../src/core/watch/index.ts';
import { Driver } from '../tree/driver.ts';
import { EtcdDriver } from '../tree/etcd/support.ts';

function setUp(bytesMax = 1e9, driver = new Driver(undefined, false)) {
  const history = new History({
    revisionsMax: 10,
    bytesMax,
    eventRetentionSweeps: 0,
    eventBytesMax: 1e9,
  });
  history.resetTo(driver.state);
  const take = ({ state, events }) => history.push(state, events);
  const set = (path, body = 'new') => take(driver.set(path, body));
  const pin = () => {
    history.pin(driver.state.revision, 'begin');
    return driver.state.revision;
  };
  const sweep = (count = 1) => {
    for (let i = 0; i < count; i++) history.sweep();
  };
  const compact = () => {
    for (let i = 0; i < 20; i++) set('/busy');
    sweep();
  };
  const read = (at) => {
    const view = history.viewAt(at);
    if (typeof view === 'string') return view;
    return [...view.files.entries()].map(([path, { body }]) => `${path}=${decodeUtf8(body)}`);
  };
  return { history, set, remove: (path) => take(driver.delete(path)), pin, sweep, compact, read };
}

test('a pinned revision and the events after it stay readable after the history is compacted', () => {
  const { compact, history, pin, read, remove, set } = setUp();
  for (const name of 'ab') set(`/d/${name}`, 'old');
  const at = pin();
  set('/d/a');
  remove('/d/b');
  for (let i = 0; i < 3000; i++) set(`/d/c${i}`);
  compact();
  expect(read(at)).toEqual(['/d/a=old', '/d/b=old']);
  expect(history.viewAt(at).directories.get('/d')).toBe(2);
  expect(history.eventAt(at + 1)).toMatchObject({ path: '/d/a' });
  expect([read(at - 1), read(at + 1)]).toEqual(['compacted', 'compacted']);
});

test('a pin expires when it is not read, and a compacted revision cannot be pinned', () => {
  const { compact, history, pin, read, set, sweep } = setUp();
  set('/a');
  const at = pin();
  compact();
  for (let i = 0; i < 3; i++) {
    expect(read(at)).toEqual(['/a=new']);
    sweep(limits.pinIdleSeconds);
  }
  sweep();
  history.pin(at, 'continue');
  expect(read(at)).toBe('compacted');
});

test('a revision is unpinned shortly after the last listing that uses it ends', () => {
  const { compact, history, pin, read, set, sweep } = setUp();
  set('/a');
  const at = pin();
  pin();
  compact();
  history.pin(at, 'end');
  sweep(limits.pinLingerSeconds + 1);
  history.pin(at, 'end');
  expect(read(at)).toEqual(['/a=new']);
  sweep(limits.pinLingerSeconds + 1);
  expect(read(at)).toBe('compacted');
});

test('repeated writes to one file do not increase the memory that a pinned view retains', () => {
  const { history, pin, read, set } = setUp(100_000);
  set('/a', 'old');
  const at = pin();
  for (let i = 0; i < 200; i++) set('/a', 'x'.repeat(10_000));
  expect(history.viewAt(at).files.native.laterWriteCount).toBe(0);
  expect(read(at)).toEqual(['/a=old']);
});

test('pinned views count towards the byte limit of the history, and are dropped if they exceed half of it', () => {
  const { history, pin, read, remove, set } = setUp(200_000);
  for (let i = 0; i < 30; i++) set(`/d/${i}`, 'x'.repeat(10_000));
  const at = pin();
  for (let i = 0; i < 9; i++) remove(`/d/${i}`);
  for (let i = 0; i < 30; i++) set('/busy', 'x'.repeat(5000));
  expect(read(at)).toHaveLength(30);
  // The pin retains 90 KB, which leaves room for ten revisions of 10 KB.
  expect(history.current.revision - history.oldestRevision).toBeLessThan(11);
  remove('/d/9');
  expect(read(at)).toBe('compacted');
});

test("many new listings evict each other's pins, but not the pin of a listing whose revision is already compacted", () => {
  const { compact, pin, read, set } = setUp();
  set('/a');
  const at = pin();
  compact();
  const others = Array.from({ length: 2 * limits.pinnedRevisionsMax }, () => {
    set('/busy');
    return pin();
  });
  compact();
  expect(read(at)).toEqual(['/a=new']);
  const kept = others.filter((revision) => read(revision) !== 'compacted');
  expect(kept).toHaveLength(limits.pinnedRevisionsMax - 1);
});

test('applying one entry copies a bounded number of writes from the undo log, regardless of the number of pinned views', () => {
  const { history, set } = setUp();
  for (let i = 0; i < 1000; i++) set('/busy');
  const revisions = Array.from({ length: 50 }, (_, i) => i + 1);
  for (const revision of revisions) history.pin(revision, 'begin');
  const lag = () =>
    revisions.reduce((sum, at) => sum + history.viewAt(at).files.native.laterWriteCount, 0);
  const before = lag();
  set('/busy');
  expect(before - lag()).toBeGreaterThan(0);
  expect(before - lag()).toBeLessThanOrEqual(limits.pinDetachWritesMax);
});

test('lists the replaced files that a pinned revision can still read', () => {
  const { compact, history, pin, remove, set } = setUp();
  const listPinned = () =>
    [...history.scanPinnedFiles()].flatMap((file) => (file ? decodeUtf8(file.body) : []));
  for (const name of 'abc') set(`/${name}`, name);
  const at = pin();
  expect(listPinned()).toEqual([]);
  set('/a');
  set('/a');
  expect(listPinned()).toEqual(['a']);
  compact();
  remove('/b');
  expect(listPinned()).toEqual(['a', 'b']);
  history.pin(at, 'end');
  for (let i = 0; i <= limits.pinLingerSeconds; i++) history.sweep();
  expect(listPinned()).toEqual([]);
});

test('a pinned view counts and lists the etcd files that it alone retains, once for each key', () => {
  const driver = new EtcdDriver({ checked: false });
  const { history, pin, read, remove, set } = setUp(200_000, driver);
  for (let i = 0; i < 30; i++) set(`/etcd/${i}=`, 'x'.repeat(10_000));
  const at = pin();
  const old = driver.state.files.get('/etcd/0=');
  for (let i = 0; i < 200; i++) set('/etcd/0=', 'y'.repeat(10_000));
  expect([...history.scanPinnedFiles()].filter((file) => file !== null)).toEqual([old]);
  expect(history.viewAt(at).files.get('/etcd/0=')).toBe(old);
  for (let i = 1; i < 30; i++) remove(`/etcd/${i}=`);
  expect(read(at)).toBe('compacted');
});
