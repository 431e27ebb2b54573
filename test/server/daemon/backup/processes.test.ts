// @slow
// Runs real copier processes against a directory store. Objects are backdated to make maintenance
// due.

import { mkdirSync, readdirSync, renameSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterEach, expect, test } from 'vitest';
import { Alarms } from '../../../../src/core/health/index.ts';
import { openStore } from '../../../../src/io/object-store/index.ts';
import { systemClock } from '../../../../src/io/system/index.ts';
import {
  findCluster,
  initStore,
  restore,
  startNextEpoch,
} from '../../../../src/server/backup/index.ts';
import { createCopierEnvironment } from '../../../../src/server/daemon/copier-environment.ts';
import { CopierProcess } from '../../../../src/server/daemon/copier-process.ts';
import { forkMaintenance } from '../../../../src/server/daemon/maintenance-process.ts';
import { createForkedSearch } from '../../../../src/server/daemon/search-process.ts';
import { computeChecksum } from '../../../../src/server/values/index.ts';
import { startProgram } from '../../../cli/program.ts';
import { nodeTls } from '../../../support/certificates.ts';
import { until } from '../../../support/until.ts';
import { silentLogger } from '../../api/rpc/support/silent.ts';
import { createBackupFixture } from '../../backup/fixture.ts';
import { runOfflineCommand, TestNodes } from '../support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

const dayMs = 86_400_000;

/** Creates an initialised directory store and the matching backup options. */
async function createStore(name) {
  const folder = nodes.data(name);
  mkdirSync(folder);
  const backupStore = { store: await openStore(folder), key: null };
  await initStore(backupStore, true);
  const backup = {
    url: folder,
    keyFile: null,
    everyMs: 100,
    keep: { everyMs: 7 * dayMs, dailyMs: 30 * dayMs },
    program: join(import.meta.dirname, '../../../../bin/doozerd.js'),
  };
  return { folder, backupStore, backup };
}

test('the copier connects to the listening address although the certificate names the advertised one', async () => {
  const { backupStore, backup } = await createStore('store');
  const tls = nodeTls('elsewhere');
  await nodes.start('a', { backup, minVoters: 1, tls, advertise: 'elsewhere.example' });
  await until(
    async () => (await findCluster(backupStore, null)) !== null,
    'the cluster is in the store',
  );
});

test('a maintenance run learns the retention that a member has published', async () => {
  const { backup } = await createStore('store');
  const keep = { everyMs: 90 * 60_000 + 1, dailyMs: 400 * dayMs };
  const { address } = await nodes.start('a', { backup: { ...backup, keep }, minVoters: 1 });
  const config = {
    backup,
    address,
    listen: address,
    clusterName: 'test',
    secret: '',
    logLevel: 'error',
    dataDirectory: null,
  };
  const { node } = await createCopierEnvironment(config, () => null);
  await expect.poll(() => node.readRetentionPolicies()).toEqual([keep]);
});

test("a node reports its backup's state, its errors, and that its cluster was replaced", async () => {
  const { folder, backupStore, backup } = await createStore('store');
  const node = await nodes.start('a', { backup, minVoters: 1 });
  const client = await nodes.client(node);
  const health = async () => (await client.admin.health()).backup;
  await until(async () => (await health()).newestMs !== null, 'the backup has data');
  expect(await health()).toMatchObject({ store: folder, state: 'copying', trouble: null });

  renameSync(folder, `${folder}.away`);
  await until(
    async () => (await health()).state === 'failing',
    'the copier notices the missing directory',
  );
  expect(await health()).toMatchObject({
    trouble: expect.stringContaining('mount it'),
    newestMs: expect.any(Number),
  });
  renameSync(`${folder}.away`, folder);

  const cluster = await findCluster(backupStore, null);
  const [epoch] = cluster.epochs;
  const parts = { ...backupStore, clock: systemClock() };
  const found = await restore(parts, epoch.claim.lineage, { kind: 'newest' });
  const claimant = { epochId: 'E', address: 'b:1', isForced: true };
  await startNextEpoch(parts, cluster, found, claimant, () => found.state);
  await until(
    async () => (await health()).state === 'stopped',
    'the copier has found the successor',
  );
  await expect(client.set('/a', 'x')).rejects.toMatchObject({ code: 'ERR_SUPERSEDED' });
  expect((await client.admin.health()).alarms).toMatchObject([
    { name: 'superseded', cause: expect.stringContaining('started at b:1') },
  ]);
});

test('a token that expires while the node is stopped returns neither with its restart nor with a restore', async () => {
  const { folder, backup } = await createStore('store');
  const node = await nodes.start('a', { backup, minVoters: 1 });
  const client = await nodes.client(node);
  await until(
    async () => (await client.admin.health()).backup.newestMs !== null,
    'the backup has data',
  );
  await client.set('/token', 'x', { ttl: '2s' });
  await client.set('/session', 'x', { ttl: '1h' });
  const writtenMs = Date.now();
  await node.stop();
  const args = ['--from', folder, '--cluster', 'test'];
  expect((await runOfflineCommand('restore', nodes.data('restored'), ...args)).status).toBe(0);
  await until(() => Date.now() > writtenMs + 4000, 'the token is two seconds overdue');
  for (const name of ['a', 'restored']) {
    const reader = await nodes.client(
      await nodes.start(name, { minVoters: 1, ...(name === 'a' && { backup }) }),
    );
    expect(await reader.get('/token')).toBeNull();
    expect((await reader.get('/session')).leftMs).toBeLessThan(3_598_000);
  }
});

test('a maintenance process verifies the backup and stores a full copy', async () => {
  const { folder, backup } = await createStore('store');
  const found = (part) =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(
      (name) => name.includes(part) && !name.includes('.draft-'),
    );
  const node = await nodes.start('a', { backup, minVoters: 1 });
  const client = await nodes.client(node);
  for (let i = 0; i < 3; i++) {
    const before = found('/log/').length;
    await client.set('/a', String(i));
    await until(async () => found('/log/').length > before, 'the write is copied');
  }
  const then = Date.now() / 1000 - 2 * 86_400;
  for (const name of [...found('/log/'), ...found('/full/')])
    utimesSync(join(folder, name), then, then);
  const fullCopyCount = found('/end').length;

  // At its lowest priority, the process would get almost no CPU time beside the other tests.
  const program = nodes.data('at-normal-priority.mjs');
  writeFileSync(
    program,
    `import os from 'node:os';
    import { syncBuiltinESMExports } from 'node:module';
    os.setPriority = () => {};
    syncBuiltinESMExports();
    await import(${JSON.stringify(pathToFileURL(backup.program))});`,
  );
  const orders = {
    backup: { ...backup, program },
    listen: node.address,
    address: node.address,
    clusterName: 'test',
    secret: '',
    logLevel: 'error',
    tls: null,
  };
  const proof = { atMs: null, tookMs: null, failedMs: null, trouble: null };
  const turn = { mayWork: true, isCopying: true, proof, latestCopyAgeMs: 0 };
  const { signal } = new AbortController();
  const done = await forkMaintenance(orders, turn, { signal, logger: silentLogger });
  expect(done).toEqual({
    isDeletionDenied: false,
    latestCopy: expect.stringContaining('/full/'),
    atMs: expect.any(Number),
    tookMs: expect.any(Number),
    failedMs: null,
    trouble: null,
  });
  expect(found('-final')).toHaveLength(1);
  expect(found('/end')).toHaveLength(fullCopyCount + 1);
});

test('doozerd restore -replace replaces a cluster and can be repeated after an interruption', async () => {
  const { folder, backup } = await createStore('store');
  const found = () =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) =>
      name.includes('/log/'),
    );
  const node = await nodes.start('a', { backup, minVoters: 1 });
  await until(() => found().length > 0, 'the backup has data');
  await node.stop();
  const then = Date.now() / 1000 - 3600;
  for (const name of found()) utimesSync(join(folder, name), then, then);
  const args = ['-from', folder, '-c', 'test', '-replace', '-l', node.address];
  for (const [name, epoch] of [
    ['interrupted', 2],
    ['again', 3],
  ]) {
    const { exit, said } = startProgram(['doozerd', 'restore', nodes.data(name), ...args]);
    expect(await exit, said.errors).toMatchObject({ code: 0 });
    expect(said.output).toContain(`becomes   epoch ${epoch} of that cluster`);
  }
});

/** Starts a fake copier that sends the next of `reports` for each `tls` message. */
function startFakeCopier(reports) {
  const program = join(nodes.folder, 'copier.mjs');
  writeFileSync(
    program,
    `const reports = ${JSON.stringify(reports)};
    const usual = { state: 'copying', behindMs: 0, trouble: null, successor: null, proof: { trouble: null } };
    process.on('message', ({ kind }) => kind === 'tls' && process.send({ kind: 'report', report: { ...usual, ...reports.shift() } }));
    process.on('disconnect', () => process.exit());`,
  );
  const alarms = new Alarms();
  const messages = [];
  const copier = new CopierProcess({
    getConfig: () => ({ backup: { program } }),
    alarms,
    clock: systemClock(),
    logger: silentLogger,
    onReport: (message) => messages.push(message),
  });
  copier.start();
  const next = async () => {
    const count = messages.length;
    copier.send({ kind: 'tls', tls: null });
    await until(async () => messages.length > count, 'the report has arrived');
    return messages.at(-1).report;
  };
  return { copier, alarms, next };
}

test('a failed verification raises an alarm until one succeeds', async () => {
  const { copier, alarms, next } = startFakeCopier([
    { proof: { trouble: 'an entry is missing' } },
    {},
  ]);
  await next();
  expect(alarms.active).toMatchObject([
    { name: 'backup-unproved', cause: expect.stringContaining('an entry is missing') },
  ]);
  await next();
  expect(alarms.active).toEqual([]);
  copier.stop();
});

test('a node still knows that its cluster was replaced while its copier cannot reach the store', async () => {
  const successor = { epoch: 2, address: 'b:1', why: 'it has a successor' };
  const { copier, alarms, next } = startFakeCopier([
    { successor, trouble: successor.why },
    { state: 'failing', trouble: 'the store is out of reach' },
    {},
  ]);
  await next();
  expect((await next()).successor).toEqual(successor);
  expect(alarms.active).toMatchObject([{ name: 'superseded' }]);
  expect((await next()).successor).toBe(null);
  expect(alarms.active).toEqual([]);
  copier.stop();
});

test('a search process finds values in batches, can be cancelled, and reports a missing store', async () => {
  const { folder, backupStore, backup } = await createStore('store');
  const { copied, fakeCluster, store } = await createBackupFixture();
  const body = new Uint8Array(1000).fill(7);
  fakeCluster.set('/a', body);
  await copied(2);
  for (const [name, { bytes }] of store.objects) await backupStore.store.create(name, bytes);
  const query = {
    cluster: fakeCluster.lineage.clusterId,
    lengths: new Int32Array(1000).fill(body.length),
    checksums: new Int32Array(1000).fill(computeChecksum(body)),
  };
  const search = createForkedSearch({
    getConfig: () => ({ backup, address: 'a:1', dataDirectory: null, logLevel: 'error' }),
  });
  const controller = new AbortController();
  const batches = [];
  const collect = async (batch) => void batches.push(batch);
  await search(query, collect, controller.signal);
  expect([batches.length, batches.flat().length]).toEqual([4, 1000]);
  expect(Uint8Array.from(batches[3][0].body)).toEqual(body);
  await expect(search(query, async () => controller.abort(), controller.signal)).rejects.toThrow(
    'cancelled',
  );
  renameSync(folder, `${folder}.away`);
  await expect(search(query, collect, new AbortController().signal)).rejects.toThrow('mount it');
});
