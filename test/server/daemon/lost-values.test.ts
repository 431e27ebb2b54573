// @slow
import {
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { describe, expect, test, vi } from 'vitest';
import { Admin } from '../../../src/client/admin.ts';
import { get, put, when } from '../../../src/client/connect/index.ts';
import { Values } from '../../../src/server/values/index.ts';
import { eventually, until } from '../../support/until.ts';
import { DamagedCluster } from './support/damaged-cluster.ts';
import {
  damage,
  readMetric,
  sampleValue,
  tinyValueCache,
  valueFiles,
} from './support/disk-values.ts';
import { runOfflineCommand } from './support/test-nodes.ts';

const corrupt = { code: 'ERR_DISK_CORRUPT' };
const removeValues = (directory) => rmSync(join(directory, 'values'), { recursive: true });
const swap = (path, relation, operand) => ({
  compares: [when.value(path, relation, operand)],
  ifTrue: [put(path, 'swapped')],
});
const readText = async (client, path) => Buffer.from((await client.get(path)).body).toString();

const hashFiles = (directory) =>
  readdirSync(directory, { recursive: true })
    .filter((name) => statSync(join(directory, name)).isFile())
    .map((name) => `${name} ${crc32(readFileSync(join(directory, name)))}`)
    .sort();

async function readSnapshot(client) {
  let bytes = 0;
  for await (const chunk of (await client.admin.state()).pieces) bytes += chunk.length;
  return bytes;
}

/** Suspends the loads of one node, and with them its apply loop, until the result is called. */
function suspendLoads({ onTestFinished }, directory) {
  const { load } = Values.prototype;
  const suspended = [];
  const spy = vi.spyOn(Values.prototype, 'load').mockImplementation(function (...args) {
    const run = () => load.apply(this, args);
    if (this.files?.disk.name === directory) suspended.push(run);
    else run();
  });
  const resume = () => {
    spy.mockRestore();
    for (const run of suspended.splice(0)) run();
  };
  onTestFinished(resume);
  return resume;
}

// On a busy machine, several clusters in one process would miss their own timeouts.
describe('damaged values', () => {
  test('members that lose their files in turn lose nothing, if each is ready before the next', async (context) => {
    const cluster = await DamagedCluster.start(context, 3);
    for (const i of [0, 1, 2]) {
      const directory = cluster.data(i);
      await cluster.restart(i, () =>
        i === 1 ? truncateSync(valueFiles(directory)[0], 100) : removeValues(directory),
      );
      await cluster.awaitReadiness('ready', i);
    }
    await cluster.expectValues(2);
  });

  test('a running node saves the values of deleted files from its descriptors', async (context) => {
    const cluster = await DamagedCluster.start(context, 1);
    removeValues(cluster.data());
    await until(
      async () => (await readMetric(cluster.daemons[0], 'doozer_values_repaired_total')) >= 40,
    );
    await cluster.awaitReadiness('ready');
    await cluster.restart();
    await cluster.expectValues();
  });

  test('the scrubber notices a file that was replaced while it was open', async (context) => {
    const cluster = await DamagedCluster.start(context, 1);
    cluster.options.wal.valueScrubIntervalMs = 0;
    await cluster.restart();
    const [file] = valueFiles(cluster.data());
    writeFileSync(cluster.data('zeros'), new Uint8Array(statSync(file).size));
    renameSync(cluster.data('zeros'), file);
    await until(() => !existsSync(file));
    await cluster.restart();
    await cluster.expectValues();
  });

  test.for(['a start', 'new-epoch'])('%s repairs from the log', async (step, context) => {
    const cluster = await DamagedCluster.start(context, 1, { keepsLog: true });
    await cluster.restart(0, async () => {
      removeValues(cluster.data());
      if (step === 'new-epoch')
        expect((await runOfflineCommand(step, '--yes', cluster.data())).status).toBe(0);
    });
    await cluster.awaitReadiness('ready');
    await cluster.expectValues();
  });

  test('a node repairs from the history that it saved', async (context) => {
    const cluster = await DamagedCluster.start(context, 1, { savesHistory: true });
    await cluster.restart(0, () => removeValues(cluster.data()));
    await cluster.awaitReadiness('ready');
    await cluster.expectValues();
  });

  test('a node repairs from the data that it once set aside', async (context) => {
    const cluster = await DamagedCluster.start(context, 1);
    await cluster.restart(0, () => {
      for (const name of ['snapshots', 'values'])
        cpSync(join(cluster.data(), name), join(cluster.data(), 'aside/1', name), {
          recursive: true,
        });
      damage(join(cluster.data(), 'aside/1'), sampleValue(2));
      removeValues(cluster.data());
    });
    expect((await cluster.run('lost-keys')).output).toBe('/data/2\n');
    await cluster.expectValues(0, [2]);
  });

  test('members that have run since they joined repair from their logs', async (context) => {
    const cluster = await DamagedCluster.start(context, 3, { keepsLog: true });
    await cluster.daemons[0].stop();
    cluster.damageEverywhere(2, 3);
    await eventually(() => cluster.expectValues(1));
  });

  test('nothing is dropped while the backup is away, and its return repairs the values', async (context) => {
    const cluster = await DamagedCluster.start(context, 1, { hasBackup: true });
    const { url } = cluster.options.backup;
    renameSync(url, `${url}.away`);
    cluster.damageEverywhere(2, 3);
    const refused = await cluster.run('lost-keys', '--drop', '--yes');
    expect(refused.errors).toMatch(/backup cannot be searched.*nothing was deleted/s);
    expect(await cluster.readiness(0, '?exclude=values-damaged')).toBe('repairing values');
    renameSync(`${url}.away`, url);
    expect(await cluster.run('lost-keys')).toMatchObject({ status: 0, output: '' });
    await cluster.expectValues();
  });

  test('files that are copied back repair a running node', async (context) => {
    const cluster = await DamagedCluster.start(context, 1);
    const [directory, oldVolume] = [join(cluster.data(), 'values'), cluster.data('old')];
    await cluster.restart(0, () => renameSync(directory, oldVolume));
    await cluster.awaitReadiness('values damaged');
    expect((await cluster.run('lost-keys')).output.match(/^\/(data|etcd)/gm)).toHaveLength(40);
    cpSync(oldVolume, directory, { recursive: true });
    await cluster.awaitReadiness('ready');
    await cluster.restart();
    await cluster.expectValues();
  });

  test('a node replays comparisons of lost values, and remembers the loss after a restart', async (context) => {
    const cluster = await DamagedCluster.start(context, 1);
    await cluster.restart();
    const client = await cluster.client();
    await client.transact({ ...swap('/data/2', '=', sampleValue(2)), ifFalse: [get('/data/6')] });
    await client.transact(swap('/data/4', '!=', sampleValue(99)));
    await cluster.restart(0, async () => {
      cluster.damageEverywhere(2, 4, 6);
      expect((await runOfflineCommand('check', cluster.data())).status).toBe(1);
    });
    for (const path of ['/data/2', '/data/4']) expect(await readText(client, path)).toBe('swapped');
    expect(await cluster.run('lost-keys')).toMatchObject({ status: 1, output: '/data/6\n' });
    await cluster.restart();
    await cluster.awaitReadiness('values damaged');
    await client.set('/data/6', 'again');
    await cluster.awaitReadiness('ready');
    expect(await readSnapshot(client)).toBeGreaterThan(70_000);
  });

  test('if the log cannot be applied, check and the alarm advise a new epoch, which costs only those keys', async (context) => {
    const cluster = await DamagedCluster.start(context, 1);
    await cluster.restart();
    const client = await cluster.client();
    await client.transact({ compares: [], ifTrue: [get('/data/2'), put('/later', 'kept')] });
    await (await cluster.etcd()).call('put', { key: '/k3', ignoreValue: true });
    await cluster.restart(0, async () => {
      cluster.damageEverywhere(2, 3);
      const report = await runOfflineCommand('check', cluster.data());
      expect(report).toMatchObject({ status: 2, output: expect.stringContaining('new-epoch') });
    });
    await eventually(async () =>
      expect((await cluster.run('status')).output).toContain('new-epoch'),
    );
    await cluster.restart(0, async () => {
      const before = hashFiles(cluster.data());
      expect((await runOfflineCommand('new-epoch', cluster.data())).output).toContain('/etcd/k3=');
      expect(hashFiles(cluster.data())).toEqual(before);
      const { output } = await runOfflineCommand('new-epoch', '--yes', cluster.data());
      expect(output).toContain('/etcd/k3=, which the new epoch deletes');
    });
    await cluster.awaitReadiness('values damaged');
    expect((await cluster.run('lost-keys', '--drop', '--yes')).output).toBe(
      '/data/2\ndeleted 1 key\n',
    );
    expect(await readText(await cluster.client(), '/later')).toBe('kept');
    expect(await (await cluster.etcd()).get('/k3')).toBeNull();
    await cluster.expectValues(0, [2, 3]);
  });

  test('values that all members have lost cost their keys, and one command restores health', async (context) => {
    const cluster = await DamagedCluster.start(context, 3);
    const [client, etcd] = [await cluster.client(1), await cluster.etcd(1)];
    const probe = async (path) =>
      (await fetch(`http://${cluster.daemons[1].etcdAddress}${path}`)).status;
    const probes = () =>
      Promise.all(['/health', '/readyz', '/livez', '/health?serializable=true'].map(probe));
    const listAlarms = async () => (await etcd.call('alarm', { action: 'GET' })).alarms;
    cluster.damageEverywhere(2, 3, 4, 5);
    await expect(client.transact(swap('/data/2', '<', sampleValue(9)))).rejects.toMatchObject(
      corrupt,
    );
    expect((await client.transact(swap('/data/2', '=', sampleValue(9)))).succeeded).toBe(false);
    expect((await client.transact(swap('/data/4', '=', sampleValue(4)))).succeeded).toBe(true);
    await expect(etcd.call('put', { key: '/k3', ignoreValue: true })).rejects.toThrow('damaged');
    const { revision } = (await etcd.put('/k5', 'new')).header;
    const listed = await cluster.run('lost-keys', '--json');
    expect(
      listed.output
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line)),
    ).toEqual([
      { path: '/data/2', etcdKey: null, replacedAt: null },
      { path: '/etcd/k3=', etcdKey: '/k3', replacedAt: null },
      { path: '/etcd/k5=', etcdKey: '/k5', replacedAt: revision },
    ]);
    expect(await probes()).toEqual([503, 503, 200, 200]);
    expect(await listAlarms()).toMatchObject([{ alarm: 'CORRUPT' }]);
    expect(await cluster.readiness(1, '?exclude=values-damaged')).toBe('ready');
    const watch = etcd.stream('watch');
    await watch
      .send({ createRequest: { key: '/k5', startRevision: revision, prevKv: true } })
      .next();
    expect(await watch.next()).toMatchObject({ canceled: true, compactRevision: revision + 1 });
    expect((await cluster.run('lost-keys', '--drop')).errors).toContain('add --yes');
    const before = await client.revision();
    const dropped = await cluster.run('lost-keys', '--drop', '--yes');
    expect(dropped.output).toContain('deleted 2 keys, compacted');
    expect([await probes(), await listAlarms()]).toEqual([[200, 200, 200, 200], []]);
    expect(await etcd.get('/k5')).toBe('new');
    await expect(client.get('/data/2', { revision: before })).rejects.toMatchObject({
      code: 'ERR_COMPACTED',
    });
    for (const i of [0, 1, 2]) {
      await cluster.expectValues(i, [2, 3, 4, 5]);
      expect(await readSnapshot(await cluster.client(i))).toBeGreaterThan(70_000);
    }
  });

  test('a key that was written again through a follower is not listed if the leader is behind', async (context) => {
    const cluster = await DamagedCluster.start(context, 3);
    const client = await cluster.client(1);
    cluster.damageEverywhere(2, 4);
    const resumeLeader = suspendLoads(context, cluster.data(0));
    await client.transact(swap('/data/6', '=', sampleValue(6)));
    await client.set('/data/4', 'again');
    const leader = await (await cluster.client(0)).admin.health();
    expect([leader.role, leader.appliedIndex < leader.commitIndex]).toEqual(['leader', true]);
    const { health } = Admin.prototype;
    const checks = vi.spyOn(Admin.prototype, 'lostValues');
    // The leader stays behind until the command has checked it and waits for it.
    const polls = vi.spyOn(Admin.prototype, 'health').mockImplementation(function (...args) {
      if (checks.mock.contexts.includes(this)) resumeLeader();
      return health.apply(this, args);
    });
    context.onTestFinished(() => {
      for (const spy of [checks, polls]) spy.mockRestore();
    });
    expect(await cluster.run('lost-keys')).toMatchObject({ status: 1, output: '/data/2\n' });
  });

  test('the list is marked as outdated while the log is blocked, and is current once its value is back', async (context) => {
    const cluster = await DamagedCluster.start(context, 1);
    await cluster.restart();
    await (await cluster.etcd()).call('put', { key: '/k3', ignoreValue: true });
    await (await cluster.client()).set('/data/4', 'again');
    const [directory, oldVolume] = [join(cluster.data(), 'values'), cluster.data('old')];
    await cluster.restart(0, () => {
      cluster.damageEverywhere(4);
      cpSync(directory, oldVolume, { recursive: true });
      cluster.damageEverywhere(3);
    });
    await eventually(async () =>
      expect((await cluster.run('status')).output).toContain('new-epoch'),
    );
    const { errors } = await cluster.run('lost-keys');
    expect(errors).toContain('may be outdated');
    expect(errors).not.toContain('write the keys again');
    expect((await cluster.run('lost-keys', '--drop', '--yes', '--force')).errors).toMatch(
      /cannot apply its log.*nothing was deleted/s,
    );
    cpSync(oldVolume, directory, { recursive: true });
    expect(await cluster.run('lost-keys')).toMatchObject({ status: 0, output: '' });
    expect(await readText(await cluster.client(), '/data/4')).toBe('again');
  });

  test('a removed member prevents a drop, and supplies its values when it rejoins', async (context) => {
    const cluster = await DamagedCluster.start(context, 3);
    const { nodeId } = await (await cluster.client(2)).admin.health();
    await cluster.restart(2, async () => {
      await eventually(async () => expect((await cluster.run('kick', nodeId)).status).toBe(0));
      for (const i of [0, 1]) for (const n of [2, 3]) damage(cluster.data(i), sampleValue(n));
      const { errors } = await cluster.run('lost-keys', '--drop', '--yes');
      expect(errors).toMatch(/removed member may have copies.*nothing was deleted/s);
    });
    for (const i of [0, 1, 2]) {
      await cluster.awaitReadiness('ready', i);
      await cluster.expectValues(i);
    }
  });

  test('while its source lacks values, a damaged replica keeps its others, and a new one waits', async (context) => {
    const cluster = await DamagedCluster.start(context, 1);
    const options = { ...tinyValueCache, isReplica: true, attach: [cluster.daemons[0].address] };
    await (await cluster.nodes.start('r', options)).stop();
    cluster.damageEverywhere(2, 4);
    damage(cluster.nodes.data('r'), sampleValue(2));
    const { address } = await cluster.nodes.start('r', options);
    const newReplica = cluster.nodes.start('new', options);
    const client = await cluster.nodes.clientWith({ addresses: [address], onlyThese: true });
    await expect(client.get('/data/2')).rejects.toMatchObject(corrupt);
    expect((await fetch(`http://${address}/v1/tree/data/2`)).status).toBe(500);
    await eventually(async () => {
      const { pending } = await client.admin.lostValues({ recheck: 'none', from: 0 });
      expect(pending.join()).toContain('source cannot be searched');
    });
    // The command deletes nothing while a node is slow to respond.
    await eventually(async () => {
      const { errors, output } = await cluster.run('lost-keys', '--drop', '--yes');
      expect(output, errors).toContain('deleted 1 key, restored 1 from replicas');
    });
    await cluster.expectValues(0, [2]);
    await newReplica;
  });

  test('a stopped member prevents a drop, and a replica supplies what the members lack', async (context) => {
    const cluster = await DamagedCluster.start(context, 3);
    const attach = [cluster.daemons[0].address];
    const replica = await cluster.nodes.start('r', { isReplica: true, attach });
    await (
      await cluster.nodes.clientWith({ addresses: [replica.address], onlyThese: true })
    ).revision();
    await cluster.restart(2, async () => {
      cluster.damageEverywhere(2, 3);
      const { errors } = await cluster.run('lost-keys', '--drop', '--yes');
      expect(errors).toMatch(/has not responded.*nothing was deleted/s);
    });
    await eventually(async () => {
      const { output } = await cluster.run('lost-keys', '--drop', '--yes');
      expect(output).toContain('deleted 0 keys, restored 2 from replicas');
    });
    await cluster.expectValues();
  });
});
