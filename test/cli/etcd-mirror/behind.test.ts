// A mirror that is behind etcd says so, and catches up or stops.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { RevisionQueue } from '../../../src/agent/mirror/revision-queue.ts';
import { SnapshotBudget } from '../../../src/agent/mirror/snapshot-budget.ts';
import { limits } from '../../../src/base/index.ts';
import { limitReads } from '../../support/short-io.ts';
import {
  etcdctl,
  expectSameKeys,
  needsEtcd,
  startMirror,
  startRealEtcd,
  startSourceNode,
} from './support.ts';

function writeAndCompact(address: string) {
  etcdctl(address, 'put /a 1');
  const { header } = JSON.parse(etcdctl(address, 'put /b 2 -w json'));
  etcdctl(address, `compact ${header.revision}`);
}

/** etcd catches up a new watch every 100 ms, and a load of one key can end sooner. */
function blockUntilWatchIsCurrent(address: string) {
  const program = `for (;;) {
    const metrics = await (await fetch('http://${address}/metrics')).text();
    if (/mvcc_watcher_total [1-9]/.test(metrics) && /slow_watcher_total 0/.test(metrics)) break;
  }`;
  execFileSync(process.execPath, ['--input-type=module', '-e', program], { timeout: 90_000 });
}

test('--compare waits for a running command, and fails without one @slow', async () => {
  const source = await startSourceNode();
  const { follow, run } = await startMirror(source);
  const follower = await follow();
  for (const key of ['/a', '/b']) await source.client.put(key, 'old');
  expect((await run('--compare')).output).toContain('the mirror equals etcd at revision 3');
  await follower.stop();
  await source.client.put('/a', 'new');
  const { output, status } = await run('--compare --json');
  expect(status).toBe(1);
  expect(JSON.parse(output)).toMatchObject({
    differenceCount: 1,
    differences: [
      'the mirror is at revision 3, but etcd was already at 4: no command is following etcd',
    ],
  });
  await source.client.call('compact', { revision: 4 });
  expect((await run('--compare')).errors).toContain('but etcd was already at 4');
});

needsEtcd('needs one snapshot although etcd compacts its revision during the load', async () => {
  const etcd = await startRealEtcd();
  await etcd.client.put('/a', '');
  const { client, start } = await startMirror(etcd);
  let hasCompacted = false;
  const follower = start('--follow', (line) => {
    if (!line.startsWith('loaded') || hasCompacted) return;
    hasCompacted = true;
    blockUntilWatchIsCurrent(etcd.address);
    writeAndCompact(etcd.address);
  });
  await follower.says('following ');
  await expectSameKeys(etcd.client, client);
  expect(follower.terminal.errors.match(/loading a snapshot/g)).toHaveLength(1);
});

needsEtcd('stops and names the remedy if no load lets it catch up', async () => {
  const etcd = await startRealEtcd();
  const sockets = new Set();
  const relay = createServer((socket) => {
    const upstream = connect(Number(etcd.address.split(':')[1]), '127.0.0.1');
    for (const each of [socket, upstream]) sockets.add(each.on('error', () => {}));
    socket.pipe(upstream).pipe(socket);
  }).listen(0, '127.0.0.1');
  await once(relay, 'listening');
  onTestFinished(() => void relay.close());
  const { run } = await startMirror({ address: `127.0.0.1:${relay.address().port}` });
  const { errors, status } = await run('--follow', (line) => {
    if (!line.startsWith('loaded')) return;
    for (const socket of sockets) socket.destroy();
    writeAndCompact(etcd.address);
  });
  expect(status).toBe(2);
  expect(errors.match(/loading a snapshot/g)).toHaveLength(limits.etcdMirrorLoadsMax);
  expect(errors).toContain('let etcd keep its history for longer');
});

test('waits longer after each download that does not make the mirror current', () => {
  const budget = new SnapshotBudget();
  const delays = Array.from({ length: 20 }, () => {
    budget.countDownload();
    return budget.delayMs;
  });
  expect(delays.slice(0, 2)).toEqual([0, 0]);
  expect(delays.at(-1)).toBeGreaterThan(60_000);
  budget.reset();
  expect(budget.delayMs).toBe(0);
});

test('queues revisions in a file, in order, until that is full', () => {
  const queue = new RevisionQueue(100, 5000);
  const create = (number: number) => ({
    ...{ number, bytes: 40 },
    keys: [{ key: '\xff', value: new Uint8Array([number]), lease: -BigInt(number) }],
  });
  const taken = [];
  let count = 0;
  for (let round = 0; round < 2; round++) {
    const before = count;
    while (!queue.isFull) {
      queue.push(create(count++));
      if (count % 20 === 0) taken.push(...queue.take());
    }
    expect(count - before).toBeGreaterThan(30);
    while (!queue.isEmpty) taken.push(...queue.take());
  }
  expect(taken).toEqual(Array.from({ length: count }, (_, i) => create(i)));
});

test('restores queued revisions after a short read, and fails if the file ends early', () => {
  const queue = new RevisionQueue(100, 5000);
  onTestFinished(() => queue.close());
  const revision = {
    number: 1,
    bytes: 200,
    keys: [{ key: 'a', value: new Uint8Array(200).fill(7) }],
  };
  queue.push(revision);
  queue.push(revision);
  let bytesMax = 100;
  limitReads(() => bytesMax);
  expect(queue.take()).toEqual([revision]);
  bytesMax = 0;
  expect(() => queue.take()).toThrow('temporary file');
});
