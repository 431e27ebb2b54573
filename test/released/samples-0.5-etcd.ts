// The checks of the formats that 0.5.0 introduced for mirrors and doozer-etcd.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { expect, onTestFinished } from 'vitest';
import { eventually } from '../support/until.ts';
import { EtcdReader } from './etcd-data.ts';
import { expectUsers } from './etcd-users.ts';

export const checks = [];
const sample = (title, options, run) => checks.push({ title, since: '0.5.0', ...options, run });

const put = (etcd, key) => etcd.call('kv/put', { key: btoa(key), value: btoa('x') });
const withEtcd = { programs: ['etcd'] };

/** Starts the real etcd with the flags in `NAME.flags`. */
function startSource(sandbox, name, port) {
  const flags = sandbox.read(`${name}.flags`).trim().split(' ');
  const child = spawn('etcd', flags, { cwd: sandbox.folder, stdio: 'ignore' });
  const exited = once(child, 'exit');
  onTestFinished(() => {
    child.kill('SIGKILL');
    return exited;
  });
  return eventually(async () => {
    const source = new EtcdReader(sandbox, `127.0.0.1:${port}`);
    await source.call('maintenance/alarm', {});
    return source;
  });
}

sample('a mirror has its data, and rejects writes', { needs: ['mirror'] }, async (sandbox) => {
  const client = await sandbox.open('mirror', 15173, 'mirror');
  await sandbox.expectFiles(client, 'mirror');
  const etcd = await sandbox.openEtcd(15173);
  await etcd.expectAll('mirror');
  await expect(put(etcd, '/new')).rejects.toThrow('mirror');
  expect((await client.admin.health()).etcdMirror.source).toContain('127.0.0.1:15383');
});

sample(
  'a mirror follows its etcd again',
  { ...withEtcd, needs: ['mirror', 'mirror-source'] },
  async (sandbox) => {
    const source = await startSource(sandbox, 'mirror-source', 15383);
    const client = await sandbox.open('mirror', 15173, 'mirror');
    const etcd = await sandbox.openEtcd(15173);
    await put(source, '/new');
    const follower = sandbox.start(
      'current',
      'doozer -a 127.0.0.1:15173 etcd import --follow 127.0.0.1:15383',
    );
    await eventually(async () =>
      expect(await client.get('/etcd/new='), follower.output).not.toBeNull(),
    );
    // A mirror that had loaded a new snapshot would lack the history.
    const [first] = sandbox
      .lines('expected-mirror-etcd-history.jsonl')
      .map((line) => JSON.parse(line));
    await etcd.call('kv/range', { key: first.kv.key, revision: first.kv.mod_revision });
  },
);

sample(
  'the backup of a mirror restores a mirror',
  { needs: ['store-mirror'], isSlow: true },
  async (sandbox) => {
    const etcd = await sandbox.openEtcd((await sandbox.restore('mirror', 'store-mirror')).port);
    await etcd.expectKeys('mirror');
    await expect(put(etcd, '/new')).rejects.toThrow('mirror');
  },
);

sample('a mirror that was cut over accepts writes', { needs: ['cut-over'] }, async (sandbox) => {
  await sandbox.expectFiles(await sandbox.open('cut-over', 15174, 'cut-over'), 'cut-over');
  const etcd = await sandbox.openEtcd(15174);
  await etcd.expectAll('cut-over');
  await put(etcd, '/new');
});

sample(
  'the fence of a finished cut-over is recognised, and stays',
  { ...withEtcd, needs: ['cut-over', 'cut-over-source'] },
  async (sandbox) => {
    const source = await startSource(sandbox, 'cut-over-source', 15384);
    await sandbox.open('cut-over', 15174, 'cut-over');
    await sandbox.openEtcd(15174);
    const run = (flags) =>
      sandbox.run('current', `doozer -a 127.0.0.1:15174 etcd import 127.0.0.1:15384 ${flags}`);
    expect(await run('--cut-over --yes')).toMatchObject({
      code: 0,
      out: expect.stringContaining('an earlier command completed the cut-over'),
    });
    expect(await run('--abort')).toMatchObject({
      code: 2,
      err: expect.stringContaining('doozer accepts writes'),
    });
    const { alarms } = await source.call('maintenance/alarm', {});
    expect(alarms.map(({ alarm }) => alarm).sort()).toEqual(['CORRUPT', 'NOSPACE']);
  },
);

sample(
  'a mirror whose etcd is lost has its users, and is taken over',
  { needs: ['mirror-users'], env: { DOOZER_RWSECRET: 'released-operator' }, isSlow: true },
  async (sandbox) => {
    await sandbox.open('mirror-users', 15175, 'mirror-users');
    const root = await expectUsers(sandbox, 15175);
    await root.expectKeys('mirror-users');
    await sandbox.output(
      'doozer -a doozer:?ca=127.0.0.1:15175&sk=released-operator etcd import --take-over --yes',
    );
    await put(await expectUsers(sandbox, 15175), '/new');
  },
);

sample(
  'two of three seeds have their data and their own secret, and admit the third',
  { needs: ['majority-1.etcd', 'majority-2.etcd'], isSlow: true },
  async (sandbox) => {
    for (const name of ['majority-1', 'majority-2']) sandbox.startMember(name);
    for (const port of [15176, 15177]) {
      const root = await expectUsers(sandbox, port);
      await root.expectAll('majority');
      await root.expectMembers('majority');
    }
    if (sandbox.isSince('0.7.0')) {
      const client = await sandbox.client('127.0.0.1:15176', 'root:released-root');
      expect((await client.get('/ctl/etcd-seeds')).text().match(/127.0.0.1:\d+/g)).toEqual(
        [15176, 15177, 15178].map((port) => `127.0.0.1:${port}`),
      );
    }
    sandbox.startMember('majority-3');
    await (await expectUsers(sandbox, 15178)).expectKeys('majority');
    expect(existsSync(sandbox.path('majority-1.etcd/member/snap/db/NOT-A-BACKUP.txt'))).toBe(true);
  },
);

sample('an empty seed keeps its vote', { needs: ['voted.etcd'], isSlow: true }, async (sandbox) => {
  sandbox.startMember('voted');
  const client = await sandbox.connect('127.0.0.1:15177');
  await eventually(async () =>
    expect((await client.admin.home()).seedVote).toBe('127.0.0.1:15176'),
  );
});

sample(
  'a member that was forced into a new cluster ignores the flag afterwards',
  { needs: ['forced.etcd'] },
  async (sandbox) => {
    sandbox.startMember('forced', ' --force-new-cluster');
    await (await expectUsers(sandbox, 15176)).expectAll('forced');
  },
);

sample(
  'a member that was killed during --force-new-cluster starts only with that flag',
  { needs: ['unfinished.etcd'], isSlow: true },
  async (sandbox) => {
    const refused = sandbox.startMember('unfinished');
    expect(await refused.exited).toEqual([1, null]);
    expect(refused.output).toContain('--force-new-cluster');
    sandbox.startMember('unfinished', ' --force-new-cluster');
    await (await expectUsers(sandbox, 15177)).expectKeys('majority');
  },
);

sample(
  'a member that was killed during its import repeats it',
  { needs: ['importing.etcd'] },
  async (sandbox) => {
    sandbox.startMember('importing');
    await (await expectUsers(sandbox, 15179)).expectKeys('users');
  },
);

sample(
  'a member that started from a snapshot has the digest that a new member computes, and its paths',
  { needs: ['restored.etcd', 'importing.etcd'] },
  async (sandbox) => {
    for (const name of ['restored', 'importing']) sandbox.startMember(name);
    const secret = 'root:released-root';
    const tls = () => ({ ca: sandbox.read('restored.etcd/member/doozer/tls/node.pem') });
    const stored = await sandbox.client('127.0.0.1:15167', secret, { tls });
    const computed = await sandbox.client('127.0.0.1:15179', secret);
    const readDigest = async (client) => (await client.get('/ctl/etcd-digest')).text();
    expect(await readDigest(stored)).toBe(await readDigest(computed));
    for (const path of ['member/wal', 'member/used', 'fixtures'])
      expect(existsSync(sandbox.path('restored.etcd', path)), path).toBe(true);
  },
);
