// The checks of the formats that 0.4.0 introduced.

import { expect } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { eventually } from '../support/until.ts';
import { expectUsers } from './etcd-users.ts';
import {
  formatWriter,
  isStable,
  readChanges,
  setClock,
  sha256,
  survivesRestore,
} from './sample-support.ts';

export const checks = [];
const sample = (title, needs, run) => checks.push({ title, since: '0.4.0', needs, run });

sample(
  'a node has its values on disk and its history, and undoes deletions',
  ['large'],
  async (sandbox) => {
    const changes = sandbox.lines('expected-large-changes.txt');
    // The node would drop its history a year after the sample was made.
    const madeMs = Number(/\|(\d+) /.exec(changes.at(-1))[1]);
    sandbox.start('current', 'doozerd --config large.yaml', setClock(madeMs + 3_600_000));
    const client = await sandbox.client('127.0.0.1:15162');
    await sandbox.expectFiles(client, 'large');
    await (await sandbox.openEtcd(15162)).expectAll('large');

    const found = (await readChanges(client, '/mistake**')).map(
      ({ kind, path, revision, isLeased, by, previous }) => {
        const body = previous ? Buffer.from(previous.body).toString('base64') : '-';
        return [kind, path, revision, isLeased, formatWriter(by), body].join(' ');
      },
    );
    expect(found).toEqual(changes);

    const doozer = (line) => sandbox.run('current', `doozer -a 127.0.0.1:15162 ${line}`);
    for (const [path, before] of sandbox
      .lines('expected-large-undo.txt')
      .map((it) => it.split(' '))) {
      const { code, err } = await doozer(`undo --yes --to doozer:${before} ${path}`);
      expect(code, err).toBe(0);
      expect(JSON.parse((await doozer(`export ${path} --format json`)).out)).toEqual(
        JSON.parse(sandbox.read(`expected-large-${path.slice(1)}.json`)),
      );
    }
  },
);

sample('store-large is restored', ['store-large', 'expected-large-etcd.json'], async (sandbox) => {
  const { client, port } = await sandbox.restore('large', 'store-large');
  await sandbox.expectFiles(client, 'large', survivesRestore);
  await (await sandbox.openEtcd(port)).expectKeys('large');
});

sample('an export of each format is imported', [], async (sandbox) => {
  const [port] = await freePorts(1);
  const client = await sandbox.open('new', port, 'none');
  const expected = sandbox
    .lines('expected-large-files.txt')
    .filter((line) => line.startsWith('/export/'))
    .map((line) => line.replace(/ .* /, ' '));
  for (const format of ['json', 'yaml', 'env', 'consul']) {
    // Consul's keys include the exported directory.
    const path = format === 'consul' ? '/' : '/export';
    const line = `doozer -a 127.0.0.1:${port} import ${path} export.${format} --format ${format}`;
    const { code, err } = await sandbox.run('current', line);
    expect(code, err).toBe(0);
    const files = await client.walk('/export/**').toArray();
    expect(
      files.map(({ path, body }) => `${path} ${sha256(body).slice(0, 16)}`),
      format,
    ).toEqual(expected);
    await client.deleteTree('/export');
  }
});

sample(
  'two members of doozer-etcd have their users, token and roster',
  ['first.etcd', 'second.etcd', 'removed.etcd'],
  async (sandbox) => {
    const start = (name) =>
      sandbox.start('current', `doozer-etcd --config-file ${name}.conf.yaml`, {
        DOOZERD_PEER_SECRET: 'released-peer',
      });
    for (const name of ['first', 'second']) start(name);
    for (const port of [15163, 15164]) {
      const root = await expectUsers(sandbox, port);
      await root.expectAll('users');
      await root.expectMembers('users');
      const response = await fetch(`http://127.0.0.1:${port + 100}/v3/kv/range`, {
        method: 'POST',
        headers: { authorization: sandbox.read('alice.token').trim() },
        body: JSON.stringify({ key: btoa('/shared') }),
      });
      expect(await response.json()).toMatchObject({ count: '1' });
      const client = await sandbox.client(`127.0.0.1:${port}`, 'root:released-root');
      await sandbox.expectFiles(client, 'users', isStable);
    }
    const removed = start('removed');
    await removed.exited;
    expect(removed.output).toMatch(/was removed|been .*removed/);
  },
);

sample('a snapshot with users is imported', [], async (sandbox) => {
  const [port] = await freePorts(1);
  await sandbox.open('new', port, 'none');
  await sandbox.openEtcd(port);
  const line = `doozer -a 127.0.0.1:${port} etcd import etcd-snapshot-users.db`;
  const { code, err } = await sandbox.run('current', line);
  expect(code, err).toBe(0);
  await (await expectUsers(sandbox, port)).expectKeys('users');
});

sample(
  'a member that started from a snapshot has its users and later writes',
  ['restored.etcd'],
  async (sandbox) => {
    sandbox.startMember('restored');
    await (await expectUsers(sandbox, 15167)).expectAll('restored');
  },
);

sample(
  'an objection bars the node that met it, but not another',
  ['store-objected', 'barred'],
  async (sandbox) => {
    const flags = ' --backup store-objected --restore-wait 3s';
    const barred = sandbox.start(
      'current',
      `doozerd -c guarded -l 127.0.0.1:15168 -w false --data-dir barred${flags}`,
    );
    await eventually(() => expect(barred.output).toContain('has objected to a restore'));
    await barred.stop();
    await sandbox.open('guarded', 15168, 'empty', flags);
    await (await sandbox.openEtcd(15168)).expectKeys('guarded');
  },
);
