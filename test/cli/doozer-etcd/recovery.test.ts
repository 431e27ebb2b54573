// @slow
import { execFile, execSync } from 'node:child_process';
import { copyFileSync, rmSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { afterEach, expect, test } from 'vitest';
import { freePorts } from '../../../firedrills/support/processes.ts';
import { EtcdDataDirectory } from '../../../src/cli/doozer-etcd/data-directory.ts';
import { createKeys, writeDatabase } from '../../protocol/etcd/support.ts';
import { enableAuth } from '../../server/api/etcd/users/support.ts';
import { hasPrograms } from '../../support/programs.ts';
import { eventually } from '../../support/until.ts';
import { grpc, lacks, nodes, start, startPair, stopAll } from './support.ts';

afterEach(stopAll);

const run = (program, ...words) => promisify(execFile)(program, words, { cwd: nodes.folder });
const listMembers = async (node) =>
  (await grpc(node).call('memberList', { linearizable: true })).members;
const expectVoters = (node, count: number) =>
  expect
    .poll(async () =>
      (await listMembers(node)).map(({ isLearner, name }) => name !== '' && !isLearner),
    )
    .toEqual(Array(count).fill(true));

test.runIf(hasPrograms('etcd'))(
  'etcd does not start in the directory, and a copy of its database fails',
  async () => {
    const node = await start('a');
    await grpc(node).put('k', 'v');
    await node.stop();
    const urls = ['listen-peer', 'listen-client', 'advertise-client'].map(
      (kind) => `--${kind}-urls=http://127.0.0.1:0`,
    );
    await expect(run('etcd', '--data-dir=a', ...urls)).rejects.toThrow('is a directory');
    expect(() => copyFileSync(nodes.data('a/member/snap/db'), nodes.data('copy'))).toThrow();
    expect(await grpc(await start('a')).get('k')).toBe('v');
  },
);

test('the advice for a directory in which both servers have run keeps the data', async () => {
  const node = await start('a b');
  await grpc(node).put('k', 'v');
  await node.stop();
  writeFileSync(nodes.data('a b/member/wal/0000000000000001-0000000000000009.wal'), '');
  execSync(/stop etcd and run: (.*)/.exec(await start('a b').catch(String))[1]);
  expect(await grpc(await start('a b')).get('k')).toBe('v');
});

test('the advice for a sole member without its identity file keeps the data', async () => {
  const node = await start('a');
  await grpc(node).put('k', 'v');
  await node.stop();
  rmSync(nodes.data('a/member/doozer/node'));
  await expect(start('a')).rejects.toThrow('once with --force-new-cluster');
  expect(await grpc(await start('a', { 'force-new-cluster': 'true' })).get('k')).toBe('v');
});

test('beside a quorum, a forced member exits, and a wiped one names the commands that bring it back', async () => {
  const urls = (await freePorts(3)).map((port) => `http://127.0.0.1:${port}`);
  const startMember = (i: number, state = 'new') =>
    start(`m${i}`, {
      'listen-peer-urls': urls[i],
      'initial-cluster': urls.map((url, n) => `m${n}=${url}`).join(),
      'initial-cluster-state': state,
    });
  const [a, , c] = await Promise.all([0, 1, 2].map((i) => startMember(i)));
  await expectVoters(a, 3);
  const { id } = (await listMembers(a)).find(({ name }) => name === 'm2');
  await c.stop();
  await expect(start('m2', { 'force-new-cluster': 'true' })).rejects.toThrow(
    'other members are running',
  );
  rmSync(nodes.data('m2'), { recursive: true });
  for (const state of ['new', 'existing'])
    await expect(startMember(2, state)).rejects.toThrow(
      `"etcdctl member remove ${id.toString(16)}" and "etcdctl member add m2 --peer-urls ${urls[2]}"`,
    );
  await eventually(() => grpc(a).call('memberRemove', { id }));
  await grpc(a).call('memberAdd', { peerUrls: [urls[2]] });
  await expectVoters(await startMember(2, 'existing'), 3);
});

test('--force-new-cluster accepts a running minority, and acts once while it stays in place', async () => {
  let [a, b] = await startPair('http');
  await grpc(a).put('k', 'v');
  const [urlA, urlB] = [a, b].map(({ address }) => `http://${address}`);
  const restart = async (isForced: boolean) => {
    await a.stop(true);
    a = await start('a', { 'listen-peer-urls': urlA, 'force-new-cluster': `${isForced}` });
  };
  await restart(true);
  await b.stop(true);
  await expectVoters(a, 1);
  await grpc(a).call('memberAdd', { peerUrls: [urlB] });
  b = await start('c', {
    'listen-peer-urls': urlB,
    'initial-cluster': `a=${urlA},c=${urlB}`,
    'initial-cluster-state': 'existing',
  });
  await expectVoters(a, 2);
  await restart(true);
  await expectVoters(a, 2);
  await restart(false);
  await b.stop(true);
  await restart(true);
  await expectVoters(a, 1);
  expect(await grpc(a).get('k')).toBe('v');
});

test('with authentication, --force-new-cluster tells a running minority from a quorum', async () => {
  const urls = (await freePorts(3)).map((port) => `http://127.0.0.1:${port}`);
  const cluster = urls.map((url, n) => `m${n}=${url}`).join();
  const [a, b, c] = await Promise.all(
    urls.map((url, n) =>
      start(`m${n}`, { 'listen-peer-urls': url, 'initial-cluster': cluster, 'bcrypt-cost': '4' }),
    ),
  );
  await expectVoters(a, 3);
  await (await enableAuth(grpc(a))).put('k', 'v');
  await a.stop();
  const force = () => start('m0', { 'force-new-cluster': 'true' });
  await expect(force()).rejects.toThrow(/members are running: \S+ \(\w+ of cluster "/);
  await b.stop(true);
  const root = await grpc(await force()).logIn('root', 'root-pw');
  await c.stop(true);
  expect(await root.get('k')).toBe('v');
});

test.runIf(hasPrograms('etcdctl'))(
  'saves a snapshot without a quorum, and starts from it with --wal-dir',
  async () => {
    const [a, b] = await startPair('http');
    await grpc(a).put('k', 'v');
    await b.stop(true);
    await eventually(() => run('etcdctl', '--endpoints', a.etcdAddress, 'snapshot', 'save', 'db'));
    await run(
      lacks('etcdutl') ? 'etcdctl' : 'etcdutl',
      'snapshot',
      'restore',
      'db',
      '--data-dir=c',
      '--wal-dir=wal',
    );
    for (const expected of ['v', 'later']) {
      const node = await start('c', { 'wal-dir': nodes.data('wal') });
      expect(await grpc(node).get('k')).toBe(expected);
      await grpc(node).put('k', 'later');
      await node.stop();
      writeFileSync(nodes.data('wal/0000000000000001-0000000000000009.wal'), '');
    }
  },
);

test.runIf(hasPrograms('etcdctl'))(
  'refuses a restore by copying files, which would serve old data or none',
  async () => {
    const node = await start('a');
    await run('etcdctl', '--endpoints', node.etcdAddress, 'snapshot', 'save', 'saved');
    await node.stop();
    await run(
      lacks('etcdutl') ? 'etcdctl' : 'etcdutl',
      'snapshot',
      'restore',
      'saved',
      '--data-dir=restored',
    );
    for (const [script, advice] of [
      ['rm -r * && cp -R ../../a/member/snap .', 'member/doozer is missing'],
      ['cp ../../saved snap/db', 'etcdutl snapshot restore'],
      ['rm -r doozer snap/db && cp ../../saved snap/db', 'without a log'],
      ['rm -r snap && cp -R ../../restored/member/* .', "already has a node's data"],
    ]) {
      await run('sh', '-c', `rm -rf b && cp -R a b && cd b/member && ${script}`);
      await expect(start('b')).rejects.toThrow(advice);
    }
    rmSync(nodes.data('a/member/doozer'), { recursive: true });
    await expectVoters(await start('a'), 1);
  },
);

test.runIf(hasPrograms('etcdctl'))(
  'snapshots of one revision differ if their roles or values do',
  async () => {
    const { etcdAddress } = await start('a');
    const restore = async (name: string) => {
      await run('etcdctl', '--endpoints', etcdAddress, 'snapshot', 'save', 'db');
      await run(
        lacks('etcdutl') ? 'etcdctl' : 'etcdutl',
        'snapshot',
        'restore',
        'db',
        `--data-dir=${name}`,
      );
      return new EtcdDataDirectory(nodes.data(name)).readRestoredData();
    };
    const before = await restore('before');
    await run('etcdctl', '--endpoints', etcdAddress, 'role', 'add', 'reader');
    const after = await restore('after');
    expect(after.description).toBe(before.description);
    expect(after.digest).not.toBe(before.digest);
    const digests = ['one', 'two'].map((value) => {
      const keys = [{ ...createKeys(1)[0], value: Buffer.from(value) }];
      writeFileSync(after.path, writeDatabase({ revision: 2, keys }));
      return new EtcdDataDirectory(nodes.data('after')).readRestoredData().digest;
    });
    expect(digests[0]).not.toBe(digests[1]);
  },
);
