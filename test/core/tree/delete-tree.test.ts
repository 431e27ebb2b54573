import { expect, test } from 'vitest';
import { fileLeaseWindow, limits, utf8 } from '../../../src/base/index.ts';
import { path } from '../../../src/core/paths/index.ts';
import {
  createSnapshotDecoder,
  defaultTreeLimits,
  deleteTreeVersion,
  emptyTree,
  encodeSnapshot,
  formatStateDigest,
  internAuthor,
  leaseKey,
  treeUsage,
} from '../../../src/core/tree/index.ts';
import { Driver, pathsOf } from './driver.ts';
import { EtcdDriver, put, txn } from './etcd/support.ts';

const step = (at: string, more = {}): any => ({
  ...{ kind: 'deleteTree', path: path(at), from: null, upTo: null, limit: 1024, isCheck: false },
  ...more,
});

function createTree(paths: readonly string[], checked = true, version = deleteTreeVersion) {
  const tree = new Driver(emptyTree(), checked);
  tree.found({}, defaultTreeLimits, version);
  for (const at of paths) tree.set(at, at);
  return tree;
}

function reload({ state }: Driver): Driver {
  const decoder = createSnapshotDecoder();
  for (const chunk of encodeSnapshot(state)) decoder.push(chunk);
  return new Driver(decoder.finish());
}

const numbered = (count: number) => Array.from({ length: count }, (_, i) => `/d/${10_000 + i}`);

test('is unreadable before behaviour version 4', () => {
  const [newer, older] = [createTree(['/a/b'], true, 3), createTree(['/a/b'], true, 3)];
  expect(newer.command(step('/a')).reply).toEqual(older.command({ kind: 'unreadable' }).reply);
  expect(formatStateDigest(newer.state)).toBe(formatStateDigest(older.state));
});

test('emits one event per file, with its author and previous value, and frees the memory', () => {
  const tree = createTree(['/a-', '/b']);
  const usage = treeUsage(tree.state);
  for (const at of ['/a/x/1', '/a/y']) tree.set(at, at);
  const by = internAuthor('app', '10.0.0.7');
  tree.authorship = { by, wallSeconds: 9 };
  const { events } = tree.command(step('/a'));
  expect(events.map((it) => [it.kind, it.path, it.revision, it.previous, it.by])).toEqual([
    ['delete', '/a/x/1', 5, utf8('/a/x/1'), by],
    ['delete', '/a/y', 6, utf8('/a/y'), by],
  ]);
  expect(treeUsage(tree.state)).toBe(usage);
});

test('takes no revision for a check, a file or a missing directory', () => {
  const tree = createTree(['/a/1', '/a/2', '/a/3']);
  const none = { kind: 'deleted', revision: 3, count: 0, kept: 0, firstKept: null, next: null };
  for (const at of ['/a/1', '/a/1/x', '/b']) expect(tree.command(step(at)).reply).toEqual(none);
  const { reply } = tree.command(step('/a', { isCheck: true, upTo: 1 }));
  expect(reply).toEqual({ ...none, kept: 2, firstKept: '/a/2' });
});

test('stays inside the directory whatever the cursor is', () => {
  const tree = createTree(['/a/1', '/b/1', '/c/1']);
  expect(tree.command(step('/b', { from: '/c' })).events).toEqual([]);
  tree.command(step('/b', { from: '/a' }));
  expect(pathsOf(tree.state)).toEqual(['/a/1', '/c/1']);
});

test('neither deletes nor names a file below /ctl', () => {
  const tree = createTree(['/a', '/ctl/access/app', '/ctl-x', '/z']);
  expect(tree.command(step('/', { limit: 1 })).reply).toMatchObject({ next: '/ctl-x' });
  tree.command(step('/', { from: '/ctl/access' }));
  for (const at of ['/ctl', '/ctl/access']) {
    expect(tree.command(step(at)).reply).toMatchObject({ code: 'ERR_BAD_ARGUMENT' });
  }
  expect(pathsOf(tree.state)).toEqual(['/ctl/access/app', '/ctl/err']);
});

test('bounds a step by files, by examined files and by bytes', () => {
  const paths = numbered(1100);
  const tree = createTree(paths, false);
  const passing = tree.command(step('/d', { upTo: 0, limit: 2 }));
  expect(passing.reply).toMatchObject({ count: 0, kept: 16, next: paths[16] });
  const { reply } = tree.command(step('/d', { limit: 2 ** 32 - 1 }));
  expect(reply).toMatchObject({ count: limits.deleteTreeStepFilesMax, next: paths[1024] });
  for (const name of 'abcde')
    tree.set(`/large/${name}`, new Uint8Array(limits.deleteTreeStepBytes / 2));
  const large = tree.command(step('/large', { from: '/large/a' }));
  expect(large.reply).toMatchObject({ count: 2, next: '/large/c' });
  // The first step is as atomic as a transaction.
  expect(tree.command(step('/large')).reply).toMatchObject({ count: 3, next: null });
});

test('gives the same state as single deletes, also for files from a snapshot', () => {
  const paths = [...numbered(600), `${'/d'.repeat(12)}/x`, `${'/d'.repeat(10)}/y`, '/d/z/1'];
  const single = createTree([...paths, '/e'], false);
  const trees = [createTree([...paths, '/e'], false), reload(single)];
  for (const at of pathsOf(single.state).slice(0, -1)) single.delete(at);
  for (const tree of trees) {
    tree.command(step('/d', { limit: 601 }));
    tree.command(step('/d'));
    expect({ ...tree.state.filesDigest }).toEqual({ ...single.state.filesDigest });
    expect([...tree.state.directories.entries()]).toEqual([['/', 1]]);
    expect(treeUsage(tree.state)).toBe(treeUsage(single.state));
  }
});

test('detaches files from their lease, and ends a lease that was granted for one file', () => {
  const tree = createTree([]);
  const grant = (window: number): any =>
    (tree.command({ kind: 'grant', lengthMs: 5000, window }).reply as any).lease;
  const [shared, own] = [grant(0), grant(fileLeaseWindow)];
  for (const [at, lease] of Object.entries({ '/a/1': shared, '/a/2': own, '/b': shared })) {
    tree.command({ kind: 'set', path: path(at), body: utf8(''), guard: -1, lease });
  }
  tree.command(step('/a'));
  expect(tree.state.leases.has(leaseKey(own))).toBe(false);
  const { events } = tree.command({ kind: 'revoke', lease: shared });
  expect(events.map((event) => event.path)).toEqual(['/b']);
});

test('a retry in a session returns the first reply, also after a snapshot', () => {
  const tree = createTree(['/a/1', '/a/2', '/a/3']);
  tree.set('/a/1');
  const { lease } = tree.command({ kind: 'grant', lengthMs: 5000, window: 8 }).reply as any;
  const first = tree.ask(step('/a', { limit: 1, upTo: 3 }), lease, 1);
  expect(first).toMatchObject({ count: 1, firstKept: '/a/1', next: '/a/3' });
  const restarted = reload(tree);
  expect(formatStateDigest(restarted.state)).toBe(formatStateDigest(tree.state));
  expect(restarted.ask(step('/a', { limit: 1, upTo: 3 }), lease, 1)).toEqual(first);
  expect(pathsOf(restarted.state)).toEqual(['/a/1', '/a/3']);
});

test('deletes etcd keys at one etcd revision', () => {
  const tree = new EtcdDriver();
  tree.act(txn(put('/a/1'), put('/a/2'), put('/b')));
  const { revision } = tree.etcd;
  tree.command(step('/etcd/a'));
  expect([...tree.etcd.keys].map(({ key }) => key)).toEqual(['/b']);
  expect(tree.etcd.revision).toBe(revision + 1);
});

test('deletes nothing if a step includes keys of an unfinished etcd import', () => {
  const tree = new EtcdDriver();
  tree.set('/a');
  tree.act({ kind: 'importBegin' });
  const key = { key: '/k', value: utf8(''), lease: 0n, createRevision: 2, modRevision: 2 };
  tree.act({ kind: 'importKeys', importId: tree.etcd.importId, keys: [{ ...key, version: 1 }] });
  expect(tree.command(step('/')).reply).toMatchObject({ code: 'ERR_BAD_ARGUMENT' });
  expect(pathsOf(tree.state)).toEqual(['/a', '/ctl/err', '/etcd/k=']);
});
