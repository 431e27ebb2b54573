import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { read, TestNodes } from './support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

const wal = '0000000000000000-0000000000000000.wal';
const etcdFiles = ['etcd/default/member/snap/db', `etcd/default/member/wal/${wal}`];

function create(...files: string[]): void {
  for (const file of files) {
    mkdirSync(dirname(nodes.data(file)), { recursive: true });
    writeFileSync(nodes.data(file), '');
  }
}

async function startRejected(directory: string): Promise<string> {
  const list = () => readdirSync(nodes.folder, { recursive: true });
  const before = list();
  const error = await nodes.start(directory).catch((error) => error);
  expect(error).toMatchObject({ code: 'ERR_BAD_ARGUMENT' });
  expect(list()).toEqual(before);
  return error.message;
}

test.each([
  'etcd',
  'etcd/default',
  'etcd/default/member',
  'etcd/default/member/snap',
  'etcd/default/member/wal',
])("rejects etcd's directory %s, and prints the commands that migrate it", async (directory) => {
  create(...etcdFiles);
  const message = await startRejected(directory);
  expect(message).toMatch(/"etcdctl snapshot save etcd.db".*"doozer etcd import etcd.db"/);
  expect(message).toContain(`"doozer etcd import --skip-hash-check ${nodes.data(etcdFiles[0])}"`);
});

test('quotes the path in the command', async () => {
  create('my etcd/member/snap/db');
  expect(await startRejected('my etcd')).toContain(`'${nodes.data('my etcd/member/snap/db')}'`);
});

test.each([
  [wal, 'the data of etcd'],
  ['doozer-backup', 'it is a backup store'],
  ['00000001.seg', "part of a node's data directory"],
  ['0000000000000009-0000000000000002.snap', "part of a node's data directory"],
  ['raft/raft.db', 'the data of Consul'],
  ['version-2/snapshot.0', 'the data of ZooKeeper'],
])('rejects a directory that contains %s', async (file, reason) => {
  create(`data/${file}`);
  expect(await startRejected('data')).toContain(reason);
});

test('accepts unrelated files with similar names', async () => {
  create('data/member/list.txt', 'data/snap/photo', 'data/db', 'data/raft/paper.pdf');
  await nodes.start('data');
});

test("opens a directory that a node already uses, although it also has etcd's files", async () => {
  const first = await nodes.start('etcd/default');
  await (await nodes.client(first)).set('/kept', 'yes');
  await first.stop();
  create(...etcdFiles);
  const client = await nodes.client(await nodes.start('etcd/default'));
  expect(await read(client, '/kept')).toBe('yes');
});
