// @slow
import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { Alarms } from '../../../../src/core/health/index.ts';
import { openStore } from '../../../../src/io/object-store/index.ts';
import { initStore } from '../../../../src/server/backup/index.ts';
import { CopierProcess } from '../../../../src/server/daemon/copier-process.ts';
import { restoreInto } from '../../../../src/server/daemon/index.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { until } from '../../../support/until.ts';
import { silentLogger } from '../../api/rpc/support/silent.ts';
import { TestNodes } from '../support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

test('K2: keys issued through a follower and a replica while the store is unreachable are not issued again', async () => {
  const url = nodes.data('store');
  mkdirSync(url);
  await initStore({ store: await openStore(url), key: null }, true);
  const keep = { everyMs: 86_400_000, dailyMs: 86_400_000 };
  const program = join(import.meta.dirname, '../../../../bin/doozerd.js');
  const backup = { url, keyFile: null, everyMs: 100, keep, program };
  const leader = await nodes.start('a', { backup, minVoters: 1 });
  const follower = await nodes.start('b', { attach: [leader.address] });
  const replica = await nodes.start('r', { attach: [leader.address], isReplica: true });
  const client = await nodes.client(leader);
  const post = ({ address }, count) =>
    fetch(`http://${address}/v1/keys/invoices?form=short&skip=10&n=${count}`, { method: 'POST' });
  const invoices = client.keys('invoices', { form: 'short', skip: 10 });
  await until(
    async () => (await client.admin.health()).backup.newestMs !== null,
    'the backup has data',
  );
  expect(await invoices.next()).toBe(1);

  renameSync(url, `${url}.away`);
  expect(await (await post(follower, 5)).text()).toBe('2\n3\n4\n5\n6\n');
  await until(
    async () =>
      (await client.admin.health()).alarms.some(({ name }) => name === 'keys-not-backed-up'),
    'the alarm is raised',
  );
  expect(await (await post(replica, 5)).text()).toBe('7\n8\n9\n10\n11\n');
  for (const refused of await Promise.all([post(follower, 1), post(replica, 1)])) {
    expect([refused.status, (await refused.json()).code]).toEqual([503, 'ERR_STORE_UNREACHABLE']);
  }

  // The store has been renamed, so the old nodes still cannot reach it.
  await restoreInto(nodes.data('restored'), {
    ...{ url: `${url}.away`, keyFile: null, cluster: 'test', restoreTarget: { kind: 'newest' } },
    ...{ address: '127.0.0.1:1', replacesCluster: true, isForced: true, secret: '', tls: null },
    onProgress: () => {},
  });
  const restored = await nodes.client(await nodes.start('restored', { minVoters: 1 }));
  expect(await restored.keys('invoices').next()).toBe(12);
  // Move the store back, so that the leader can stop without waiting for it.
  renameSync(`${url}.away`, url);
});

test('the backup is reported as failing if the copier process stops sending reports', async () => {
  const program = join(nodes.folder, 'copier.mjs');
  writeFileSync(
    program,
    `const report = { state: 'copying', behindMs: 0, trouble: null, successor: null, proof: { trouble: null } };
    process.on('message', () => process.send({ kind: 'report', report }));
    process.on('disconnect', () => process.exit());`,
  );
  const [alarms, clock, reports] = [new Alarms(), new FakeClock(), []];
  const copier = new CopierProcess({
    getConfig: () => ({ backup: { program } }),
    alarms,
    clock,
    logger: silentLogger,
    onReport: ({ report }) => reports.push(report),
  });
  copier.start();
  await until(async () => reports.length > 0, 'the copier has reported');
  clock.pass(limits.backupBehindMs);
  copier.stop();
  expect(reports[1]).toMatchObject({ state: 'failing', behindMs: limits.backupReportTimeoutMs });
  expect(alarms.active).toMatchObject([
    { name: 'backup-behind', cause: expect.stringContaining('does not respond') },
  ]);
});
