import { describe, expect, test } from 'vitest';
import { limits, noLease, utf8 } from '../../../../src/base/index.ts';
import { path } from '../../../../src/core/paths/index.ts';
import { internAuthor, overheadBytes, treeUsage } from '../../../../src/core/tree/index.ts';
import type { LeaseEntry, UsageEntry } from '../../../../src/protocol/native/index.ts';
import { accessFile } from './support/accounts.ts';
import { FakeNode } from './support/fake-node.ts';
import { NativeConversation, request } from './support/native.ts';

const scanSliceSteps = 20;

function createNode(): FakeNode {
  const node = new FakeNode();
  node.found();
  node.apply({ kind: 'etcd', action: { kind: 'enable', historyBytesMax: 1 << 20 } });
  node.set('/ctl/access/app', accessFile({ read: ['/a/**'] }, 'app.one'));
  return node;
}

function grant(node: FakeNode, name: string, window = 0, ...paths: string[]): number {
  const by = internAuthor(name, '10.0.0.7');
  const reply = node.apply({ kind: 'grant', lengthMs: 5000, window }, undefined, by);
  const lease = reply.kind === 'granted' ? reply.lease : noLease;
  for (const at of paths) {
    node.apply({ kind: 'set', path: path(at), body: utf8('x'), guard: -1, lease });
  }
  return lease;
}

/** Requests all pages, and counts the iterations of the event loop that they take. */
function readPages(node: FakeNode, secret: string, fields: object, pageEntriesMax = 3) {
  const bounds = { pageEntriesMax, scanSliceSteps };
  const { clock, replies, session } = new NativeConversation({
    node,
    rw: 'w',
    secret,
    limits: bounds,
  });
  const leases: LeaseEntry[] = [];
  const entries: UsageEntry[] = [];
  let iterations = 0;
  for (let after: unknown = null, pages = 1; ; pages++) {
    session.handle(request('path' in fields ? 'usage' : 'leaseList', { ...fields, after }));
    iterations += clock.runAll();
    const reply = replies.at(-1);
    if (reply?.kind === 'leaseList') leases.push(...reply.leases);
    else if (reply?.kind === 'usage') entries.push(...reply.entries);
    else throw new Error(reply?.kind === 'error' ? reply.code : 'no reply');
    if (reply.next === null) return { leases, entries, pages, iterations };
    after = reply.next;
  }
}

const sum = (entries: readonly UsageEntry[], field: 'bytes' | 'files' | 'valueBytes'): number =>
  entries.reduce((total, entry) => total + entry[field], 0);

describe('leaseList', () => {
  test('lists each lease once, with its kind and its client', () => {
    const node = createNode();
    const plain = grant(node, 'app', 0, '/b/1', '/a/1');
    const session = grant(node, '', 256);
    const by = internAuthor('', '10.0.0.8');
    node.apply({ kind: 'etcd', action: { kind: 'grant', id: 255n, ttlSeconds: 9 } }, undefined, by);
    const others = Array.from({ length: 10 }, () => grant(node, 'other'));
    const { leases, pages } = readPages(node, 'w', {});
    expect(pages).toBe(5);
    expect(leases.toSorted((a, b) => a.id - b.id)).toMatchObject([
      { id: plain, kind: 'lease', owner: 'app', address: '10.0.0.7', files: 2, firstPath: '/a/1' },
      { id: session, kind: 'session', owner: '', files: 0, firstPath: null, etcdId: null },
      { kind: 'etcd', address: '10.0.0.8', lengthMs: 9000, etcdId: 'ff' },
      ...others.map((id) => ({ id })),
    ]);
  });

  test('shows a named client its own leases and readable files, and yields while it skips the rest', () => {
    const node = createNode();
    for (let n = 0; n < 400; n++) grant(node, 'other');
    const id = grant(node, 'app', 0, '/0/hidden', '/a/1');
    const { leases, iterations } = readPages(node, 'app.one', {});
    expect(leases).toMatchObject([{ id, files: 1, firstPath: '/a/1' }]);
    expect(iterations).toBeGreaterThan(400 / (scanSliceSteps * limits.scanSlices));
    expect(() => readPages(node, '', {})).toThrow('ERR_ACCESS_DENIED');
  });
});

describe('usage', () => {
  function createTree(): FakeNode {
    const node = createNode();
    for (const at of ['/a/b/c', '/a/b/d/e', '/a/f', '/a-b', '/g/h']) node.set(at, 'value');
    node.set('/etcd/registry/pods/p=', 'pod');
    grant(node, 'app', 0, '/a/leased');
    return node;
  }

  test.each([0, 1, 2, 9])(
    'at depth %i, accounts for the whole quota except the leases',
    (depth) => {
      const node = createTree();
      const { entries } = readPages(node, 'w', { path: '/', depth });
      expect(sum(entries, 'bytes')).toBe(treeUsage(node.state) - overheadBytes.lease);
      expect(sum(entries, 'files')).toBe(node.state.files.size);
    },
  );

  test('groups a subtree by its children, and measures a single file', () => {
    const node = createTree();
    expect(readPages(node, 'w', { path: '/a', depth: 1 }, 100).entries).toMatchObject([
      { path: '/a', isDirectory: true, files: 0, valueBytes: 0, bytes: 160 },
      { path: '/a/b', isDirectory: true, files: 2, valueBytes: 10, bytes: 2 * 560 + 6 + 8 + 10 },
      { path: '/a/f', isDirectory: false, files: 1, valueBytes: 5, bytes: 409 },
      { path: '/a/leased', isDirectory: false, files: 1, valueBytes: 1, bytes: 610 },
    ]);
    expect(readPages(node, 'w', { path: '/a/f', depth: 0 }).entries).toEqual([
      { path: '/a/f', isDirectory: false, files: 1, valueBytes: 5, bytes: 409, diskOnlyBytes: 0 },
    ]);
    expect(readPages(node, 'w', { path: '/missing', depth: 1 }).entries).toEqual([]);
  });

  test('counts only readable files, and rejects unreadable and invalid paths', () => {
    const node = createTree();
    expect(sum(readPages(node, 'app.one', { path: '/', depth: 1 }).entries, 'files')).toBe(4);
    expect(() => readPages(node, 'app.one', { path: '/g', depth: 1 })).toThrow('ERR_ACCESS_DENIED');
    expect(() => readPages(node, 'w', { path: '/a/*', depth: 1 })).toThrow('ERR_BAD_PATH');
  });

  test('yields to the event loop', () => {
    const node = createNode();
    for (let n = 0; n < 400; n++) node.set(`/a/${n}`, 'x');
    const { entries, iterations } = readPages(node, 'w', { path: '/a', depth: 0 });
    expect(sum(entries, 'valueBytes')).toBe(400);
    expect(iterations).toBeGreaterThan(400 / (scanSliceSteps * limits.scanSlices));
  });
});
