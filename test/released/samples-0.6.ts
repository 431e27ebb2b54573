// The checks of the formats that 0.6.0 introduced.

import { execFileSync } from 'node:child_process';
import { expect } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { eventually } from '../support/until.ts';
import { EtcdReader } from './etcd-data.ts';
import { parseLines, readChanges, setClock, survivesRestore } from './sample-support.ts';

export const checks = [];
const sample = (title, options, run) => checks.push({ title, since: '0.6.0', ...options, run });

async function expectLeasesAndPermits(sandbox, client, port) {
  const leases = await client.admin.leases();
  expect(leases.filter(({ lengthMs }) => lengthMs === 86_400_000)).toMatchObject(
    parseLines(sandbox.read('expected-gaps-leases.jsonl')),
  );
  expect(
    parseLines(await sandbox.output(`doozer -a 127.0.0.1:${port} --json locks /`)),
  ).toMatchObject(parseLines(sandbox.read('expected-gaps-locks.jsonl')));
}

sample(
  'a killed node has its expiring counters, its history with gaps and the purpose of each change',
  { needs: ['gaps'] },
  async (sandbox) => {
    // The node would drop its history a year after the sample was made.
    const { by } = parseLines(sandbox.read('expected-gaps-locks.jsonl')).at(-1);
    sandbox.start(
      'current',
      'doozerd --config gaps.yaml',
      setClock(Date.parse(by.time) + 3_600_000),
    );
    const client = await sandbox.client('127.0.0.1:15180');
    await sandbox.expectFiles(client, 'gaps');
    await expectLeasesAndPermits(sandbox, client, 15180);

    const changes = (await readChanges(client, '/marked**', { allowsGaps: true })).map(
      ({ kind, path, revision, source, previous }) =>
        [kind, path, revision, source.tag, previous ? Buffer.from(previous.body) : '-'].join(' '),
    );
    expect(changes).toEqual(sandbox.lines('expected-gaps-changes.txt'));

    const doozer = 'doozer -a 127.0.0.1:15180';
    for (const [path, id] of sandbox.lines('expected-gaps-undo.txt').map((it) => it.split(' '))) {
      // The undos of 0.6.0 have no recorded purpose, so they count as later writes.
      const force = sandbox.version === '0.6.0' ? ' --force' : '';
      await sandbox.output(`${doozer} undo --change ${id} --yes${force}`);
      expect((await client.get(path)).text()).toBe('first');
    }
    const input = '{"list": [{}, {"host": "c"}]}';
    const runImport = (flags) =>
      sandbox.run('current', `${doozer} import /marked-2${flags}`, input);
    // The history marks the earlier import as one of lists, which no longer permits a deletion.
    expect((await runImport('')).err).toContain('nothing was written');
    const imported = await runImport(' --prune-lists');
    expect(imported.out).toContain('changed /marked-2/list/1/host\n');
    expect(await client.get('/marked-2/list/2/host')).toBeNull();
  },
);

sample(
  'a backup with expiring counters is restored',
  { needs: ['store-gaps'] },
  async (sandbox) => {
    const { client, port } = await sandbox.restore('gaps', 'store-gaps');
    await sandbox.expectFiles(client, 'gaps', survivesRestore);
    await expectLeasesAndPermits(sandbox, client, port);
  },
);

sample(
  'one of three nodes serves local reads from its recorded commits',
  { needs: ['29146'] },
  async (sandbox) => {
    sandbox.start('current', 'doozerd -c released -l 127.0.0.1:29146 -w false --data-dir 29146');
    const client = await sandbox.connect('127.0.0.1:29146');
    const file = await eventually(() => client.get('/config/key-1', { local: true }));
    expect(file.text()).toBe('value 1');
    const commitIndex = {
      '0.6.0': 1347,
      '0.7.0': 1344,
      '0.8.0': 1345,
      '0.9.0': 1293,
      '0.10.0': 1317,
      '0.11.0': 1287,
    }[sandbox.version];
    expect(await client.admin.status()).toMatchObject({ commitIndex });
  },
);

sample(
  'a member that starts from a snapshot has the deletions of its last revision',
  { needs: [], programs: ['etcdctl'] },
  async (sandbox) => {
    const [address, peer] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
    const member = `--name a --data-dir a.etcd --initial-cluster a=http://${peer} --initial-advertise-peer-urls http://${peer}`;
    execFileSync('etcdctl', `snapshot restore etcd-snapshot-deleted.db ${member}`.split(' '), {
      cwd: sandbox.folder,
      stdio: 'pipe',
    });
    sandbox.start(
      'current',
      `doozer-etcd ${member} --listen-peer-urls http://${peer} --listen-client-urls http://${address} --advertise-client-urls http://${address}`,
    );
    const etcd = await EtcdReader.open(sandbox, address);
    expect(await etcd.call('kv/range', { key: btoa('/kept') })).toMatchObject({ count: '1' });
    const revision = Number(sandbox.read('expected-etcd-snapshot-deleted.rev'));
    expect(await etcd.readEvents(revision, revision)).toMatchObject(
      ['/deleted/a', '/deleted/b'].map((key) => ({ type: 'DELETE', kv: { key: btoa(key) } })),
    );
  },
);
