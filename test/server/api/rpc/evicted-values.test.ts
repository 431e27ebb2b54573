// Tests that every native and legacy read loads evicted values without blocking the node.
import { expect, test } from 'vitest';
import { ClusterError, decodeUtf8 } from '../../../../src/base/index.ts';
import { request as legacy } from './support/doozer.ts';
import { request } from './support/native.ts';
import { createServer } from './support/piped-clients.ts';

/** Serves a node whose values exist only while a load calls back. Any other access throws. */
function setUp() {
  const served = createServer();
  const { clock, node } = served;
  const disk = { error: null, loadSizes: [] };
  const bodyByFile = new Map();
  const write = (path, body) => {
    node.set(path, body);
    const file = node.state.files.get(path);
    bodyByFile.set(file, file.body);
    file.evictBody();
  };
  const load = (files, done) => {
    disk.loadSizes.push(files.reduce((sum, { length }) => sum + length, 0));
    clock.after(1, () => {
      if (disk.error !== null) return done(disk.error);
      for (const file of files) file.restoreBody(bodyByFile.get(file));
      done(null);
      for (const file of files) file.evictBody();
    });
  };
  node.values = { load };
  write('/a', 'old');
  write('/a', 'new');
  return { ...served, disk, write };
}

/** Returns all values in `replies`, in order. */
function listValues(replies) {
  if (replies instanceof Uint8Array) return [decodeUtf8(replies)];
  return typeof replies === 'object' && replies ? Object.values(replies).flatMap(listValues) : [];
}

const reads = [
  ['get', 'native', request('get', { path: '/a' }), ['new']],
  ['get of a past revision', 'native', request('get', { path: '/a', rev: 1 }), ['old']],
  ['walk', 'native', request('walk', { glob: '/*' }), ['new']],
  ['wait', 'native', request('wait', { glob: '/a', rev: 1 }), ['old']],
  ['watch', 'native', request('watch', { glob: '/a', previous: true }), ['old', 'new', 'old']],
  ['GET', 'legacy', legacy('GET', { path: '/a' }), ['new']],
  ['WALK', 'legacy', legacy('WALK', { path: '/*', offset: 0, rev: 1 }), ['old']],
  ['WAIT', 'legacy', legacy('WAIT', { path: '/a', rev: 2 }), ['new']],
];

test.each(reads)(
  '%s loads its values, and fails alone if one is damaged',
  async (_, protocol, one, values) => {
    const { clock, connect, disk, server } = setUp();
    const client = connect(protocol);
    disk.error = new ClusterError('ERR_DISK_CORRUPT', 'damaged');
    client.request([one]);
    await clock.advance(10);
    expect(JSON.stringify(client.replies.splice(0))).toContain('damaged');
    expect(server.memory.usedBytes).toBe(0);
    disk.error = null;
    client.request([one]);
    await clock.advance(10);
    expect(listValues(client.replies)).toEqual(values);
  },
);

test.each(reads.slice(0, 5))('%s can be cancelled while it loads', async (_, protocol, one) => {
  const { clock, connect, server } = setUp();
  const client = connect(protocol);
  client.request([one, request('cancel')]);
  await clock.advance(10);
  expect(client.replies).toMatchObject([{ code: 'ERR_CANCELLED' }]);
  expect(server.memory.usedBytes).toBe(0);
});

test('stat, list and usage read no values', async () => {
  const { clock, connect, disk } = setUp();
  const client = connect();
  const usage = request('usage', { path: '/', depth: 1, after: null });
  client.request([request('stat', { path: '/a' }), request('list', { path: '/' }), usage]);
  await clock.quiet();
  expect(client.replies).toMatchObject([{ count: 3 }, { names: ['a'] }, { kind: 'usage' }]);
  expect(disk.loadSizes).toEqual([]);
});

test('a live watch keeps its order while it loads a previous value', async () => {
  const { clock, connect, write } = setUp();
  const client = connect();
  client.request([request('watch', { glob: '/*', from: 3, previous: true })]);
  write('/a', 'newer');
  await clock.quiet();
  write('/b', 'other');
  await clock.advance(10);
  expect(listValues(client.replies)).toEqual(['newer', 'new', 'other']);
});

test('a watch that catches up, and a walk, load bounded batches', async () => {
  const { clock, connect, disk, write } = setUp();
  for (let i = 0; i < 12; i++) write(`/d/${i}`, 'x'.repeat(100_000));
  connect().request([
    request('watch', { glob: '/d/*' }),
    request('walk', { tag: 2, glob: '/d/*' }),
  ]);
  await clock.advance(10);
  expect(disk.loadSizes).toEqual(Array(5).fill(300_000));
});
