// Files with a time to live, from behaviour version 9.
import { expect, test } from 'vitest';
import { getDeadline, limits, toExpiry, utf8 } from '../../../src/base/index.ts';
import {
  createSnapshotDecoder,
  decodeReply,
  encodeReply,
  encodeSnapshot,
  findLiveFile,
  formatStateDigest,
  treeUsage,
} from '../../../src/core/tree/index.ts';
import { Driver, pathsOf } from './driver.ts';

const body = utf8('7');
const setOf = (path: string, terms = {}) => ({ kind: 'set', path, body, guard: -1, ...terms });
const countOf = (terms = {}) => ({ kind: 'count', path: '/n', delta: 1, guard: -1, ...terms });
const expireOf = (...paths: string[]) => ({ kind: 'expireFiles', wallSeconds: 99, paths });
const transactionOf = (...ifTrue) => ({ kind: 'transaction', compares: [], ifTrue, ifFalse: [] });

function createTree(behaviourVersion?: number, bounds = {}) {
  const driver = new Driver();
  driver.found({}, bounds, behaviourVersion);
  const run = (command, time?: number) => driver.command(command, time).reply;
  const leaseOf = (path: string) => driver.state.files.get(path)?.lease;
  return { driver, run, leaseOf, deadlineOf: (path: string) => getDeadline(leaseOf(path)) };
}

test('T11: deletes a file at its deadline, and not a millisecond earlier', () => {
  const { driver, run } = createTree();
  run(setOf('/a', { ttlMs: 5000 }), 1000);
  expect(driver.command(expireOf('/a'), 5999).events).toEqual([]);
  const [event] = driver.command(expireOf('/a'), 6000).events;
  expect([event.kind, event.by.name, event.wallSeconds]).toEqual(['delete', '(expired)', 99]);
  expect([pathsOf(driver.state), driver.state.expiringFileCount]).toEqual([[], 0]);
});

test('T11: keeps a file that was refreshed, leased or made permanent after the proposal', () => {
  const { driver, run } = createTree();
  const paths = ['/leased', '/permanent', '/refreshed'];
  for (const path of paths) run(setOf(path, { ttlMs: 1000 }));
  run(setOf('/leased', { lease: run({ kind: 'grant', lengthMs: 1000, window: 0 }).lease }));
  run(setOf('/permanent'));
  run(setOf('/refreshed', { ttlMs: 1000 }), 2000);
  expect(driver.command(expireOf(...paths, '/missing'), 2500).events).toEqual([]);
});

test('counts from the latest cluster time, if a new leader stamps an earlier one', () => {
  const { run, deadlineOf } = createTree();
  run({ kind: 'nop' }, 9000);
  run(setOf('/a', { ttlMs: 1000 }), 10);
  expect(deadlineOf('/a')).toBe(10_000);
});

test('takes no lease and no more of the quota than a permanent file', () => {
  const [expiring, permanent] = [createTree(9, { leasesMax: 1 }), createTree()];
  for (const path of ['/a', '/b', '/c']) {
    expiring.run(setOf(path, { ttlMs: limits.ttlMsMax }));
    permanent.run(setOf(path));
  }
  expect(treeUsage(expiring.driver.state)).toBe(treeUsage(permanent.driver.state));
  expect(expiring.run({ kind: 'grant', lengthMs: 1000, window: 0 }).kind).toBe('granted');
});

test("counts towards a directory's quota until it expires", () => {
  const { driver, run } = createTree();
  driver.set('/ctl/quota/d/.quota', '{"files":1}');
  run(setOf('/d/a', { ttlMs: 1000 }));
  expect(run(setOf('/d/b', { ttlMs: 1000 })).code).toBe('ERR_QUOTA_EXCEEDED');
  run(expireOf('/d/a'), 1000);
  expect(run(setOf('/d/b', { ttlMs: 1000 })).kind).toBe('applied');
});

test.each([
  setOf('/a', { ttlMs: 9000, guard: 0 }),
  setOf('/a', { ttlMs: 999 }),
  setOf('/a', { ttlMs: limits.ttlMsMax + 1 }),
  setOf('/a', { lease: toExpiry(100) }),
  setOf('/a', { lease: toExpiry(limits.ttlMsMax + 101) }),
  countOf({ path: '/a', ttlMs: 0 }),
  transactionOf(setOf('/a', { ttlMs: 9000 }), setOf('/a/below')),
  setOf('/ctl/cal/0', { body: utf8(''), ttlMs: 9000 }),
  setOf('/ctl/quota/d/.quota', { body: utf8('{"files":1}'), ttlMs: 9000 }),
])('a rejected write changes no expiry: %#', (command) => {
  const { driver, run, deadlineOf } = createTree();
  run(setOf('/a', { ttlMs: 1000 }));
  expect(run(command, 100).kind).toBe('refused');
  expect([deadlineOf('/a'), driver.state.expiringFileCount]).toEqual([1000, 1]);
});

test('a write can adopt an expiry until its deadline, and under version 9 keep its own after that', () => {
  const { run, leaseOf, deadlineOf } = createTree(9);
  run(setOf('/a', { ttlMs: 1000 }));
  const lease = leaseOf('/a');
  run(setOf('/b', { lease }), 999);
  run(setOf('/a', { lease }), 1000);
  expect([deadlineOf('/a'), deadlineOf('/b')]).toEqual([1000, 1000]);
  expect(run(setOf('/c', { lease }))).toMatchObject({
    code: 'ERR_NO_LEASE',
    detail: expect.stringContaining('has passed'),
  });
});

test('advanceTime brings the deadlines of files closer, never backwards, and leaves the cluster time alone', () => {
  const { driver, run, deadlineOf } = createTree();
  run(setOf('/a', { ttlMs: 9000 }), 1000);
  for (const timeMs of [10_000, 5000]) run({ kind: 'advanceTime', timeMs }, 2000);
  run(setOf('/b', { ttlMs: 1000 }));
  expect([deadlineOf('/b'), driver.state.clusterTime]).toEqual([11_000, 2000]);
  expect(driver.command(expireOf('/a', '/b')).events.map(({ path }) => path)).toEqual(['/a']);
  expect(run({ kind: 'advanceTime', timeMs: 2 ** 52 }).kind).toBe('refused');
});

const absent = { kind: 'exists', path: '/d/n', exists: false };
const create = { kind: 'create', prefix: '/d/n/', body };

test.each([
  ['a count', countOf({ path: '/d/n', ttlMs: 5000 }), { value: 1, leftMs: 5000 }],
  ['a creation', setOf('/d/n', { guard: 0 }), { kind: 'applied' }],
  ['a write below it', setOf('/d/n/x'), { kind: 'applied' }],
  ['a new name below it', create, { kind: 'applied' }],
  ['a write in place of its directory', setOf('/d'), { kind: 'applied' }],
  ['a condition', { ...transactionOf(), compares: [absent] }, { succeeded: true }],
  ['a read', transactionOf({ kind: 'get', path: '/d/n' }), { results: [{ file: null }] }],
])('T12: %s does not see an overdue file, whose deletion comes first', (_, command, expected) => {
  const [current, early, previous] = [createTree(), createTree(), createTree(9)];
  for (const { run } of [current, early, previous]) run(setOf('/d/n', { ttlMs: 1000 }));
  const { events, reply } = current.driver.command(command, 1000);
  expect(reply).toMatchObject(expected);
  expect(events[0]).toMatchObject({ kind: 'delete', path: '/d/n', by: { name: '(expired)' } });
  expect(events.slice(1).map(({ by }) => by)).not.toContainEqual(events[0].by);
  expect(early.run(command, 999)).not.toMatchObject(expected);
  expect(previous.run(command, 1000)).not.toMatchObject(expected);
});

test('T12: a rejected write leaves an overdue file to the leader, and no read of the latest state sees it', () => {
  const { driver, run, leaseOf } = createTree();
  run(setOf('/a', { ttlMs: 1000 }));
  run({ kind: 'nop' }, 999);
  expect(findLiveFile(driver.state, '/a', null)).not.toBeNull();
  expect(run(setOf('/a', { lease: leaseOf('/a') }), 1000).code).toBe('ERR_NO_LEASE');
  expect(findLiveFile(driver.state, '/a', null)).toBeNull();
  expect(findLiveFile(driver.state, '/a', driver.state.revision)).not.toBeNull();
});

test('a directory with a live file stays in the way of a write', () => {
  const { driver, run } = createTree();
  run(setOf('/d/a', { ttlMs: 1000 }));
  run(setOf('/d/b', { ttlMs: 2000 }));
  expect(run(setOf('/d'), 1000).code).toBe('ERR_IS_DIRECTORY');
  expect(driver.state.expiringFileCount).toBe(2);
});

test('under behaviour version 9, advanceTime has the same effect as an unreadable command in 0.11.0', () => {
  const [current, released] = [createTree(9), createTree(9)];
  current.run({ kind: 'advanceTime', timeMs: 5000 });
  released.run({ kind: 'unreadable' });
  expect(formatStateDigest(current.driver.state)).toBe(formatStateDigest(released.driver.state));
});

test('a counter keeps its first deadline, and only a window ends a permanent one', () => {
  const { run, leaseOf } = createTree();
  expect(run(countOf({ ttlMs: 5000 }))).toMatchObject({ value: 1, leftMs: 5000 });
  expect(run(countOf(), 1000)).toEqual({ kind: 'counted', value: 2, revision: 2 });
  expect(run(countOf({ ttlMs: 9000, isWindow: true }), 2000)).toMatchObject({ leftMs: 3000 });
  run(setOf('/n'));
  expect([run(countOf({ ttlMs: 5000 })).leftMs, leaseOf('/n')]).toEqual([undefined, 0]);
  expect(run(countOf({ ttlMs: 5000, isWindow: true }))).toMatchObject({ value: 9, leftMs: 5000 });
});

test('a counter that was stored with a lease keeps it', () => {
  const { run, leaseOf } = createTree(8);
  run(countOf({ lengthMs: 4000 }));
  const lease = leaseOf('/n');
  run({ kind: 'raiseVersion', behaviourVersion: 9 });
  const { leftMs } = run(countOf({ ttlMs: 9000, isWindow: true }));
  expect([leftMs, leaseOf('/n')]).toEqual([4000, lease]);
});

test('a snapshot keeps the expiries, and the remaining time in saved replies', () => {
  const { driver, run } = createTree();
  const { lease: session } = run({ kind: 'grant', lengthMs: 9000, window: 4 });
  const count = countOf({ ttlMs: 5000 });
  const create = { kind: 'create', prefix: '/q/', body, ttlMs: 1000 };
  const replies = [
    driver.ask(count, session, 1),
    driver.ask(transactionOf(count, create), session, 2),
  ];
  run({ kind: 'advanceTime', timeMs: 70 });
  run(setOf('/gone', { ttlMs: 1000 }));
  run(expireOf('/gone'), 1000);
  const decoder = createSnapshotDecoder();
  for (const chunk of encodeSnapshot(driver.state)) decoder.push(chunk);
  const loaded = new Driver(decoder.finish());
  expect(formatStateDigest(loaded.state)).toBe(formatStateDigest(driver.state));
  expect([1, 2].map((seq) => loaded.ask(count, session, seq))).toEqual(replies);
  expect(replies.map((reply) => decodeReply(encodeReply(reply)))).toEqual(replies);
  expect(loaded.command(expireOf(...pathsOf(loaded.state)), 5000).events).toHaveLength(2);
});

test.each([setOf('/a', { ttlMs: 1000 }), transactionOf(countOf({ ttlMs: 1000 })), expireOf()])(
  'under behaviour version 8, has the same effect as an unreadable command in 0.10.0: %#',
  (command) => {
    const [current, released] = [createTree(8), createTree(8)];
    current.run(command);
    released.run({ kind: 'unreadable' });
    expect(formatStateDigest(current.driver.state)).toBe(formatStateDigest(released.driver.state));
  },
);

test('under behaviour version 8, an expiry is a lease that does not exist', () => {
  expect(createTree(8).run(setOf('/a', { lease: toExpiry(1000) })).detail).toBe(
    'Lease 1000000000001000 is not there: it ended, or never was',
  );
});
