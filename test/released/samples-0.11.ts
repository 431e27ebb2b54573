// The checks of the formats that 0.11.0 introduced.

import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { expect, onTestFinished } from 'vitest';
import { z } from 'zod';
import { connect } from '../../src/client/connect/index.ts';
import { openDisk } from '../../src/io/system/disk.ts';
import { readRevertRecord } from '../../src/server/wal/starts.ts';
import { eventually } from '../support/until.ts';
import { parseLines, setClock, survivesRestore } from './sample-support.ts';
import { patienceMs } from './support.ts';

export const checks = [];
const sample = (title, options, run) => checks.push({ title, since: '0.11.0', ...options, run });

const dayMs = 86_400_000;
const doozer = 'doozer -a 127.0.0.1:15200';
const withJobs = { needs: ['jobs', 'store-jobs'] };

/** Sets the clock of the sandbox's processes to the time of the last write to `jobs`. */
function setClockToSample(sandbox) {
  const times = sandbox.read('expected-jobs-files.txt').matchAll(/\|(\d{13}) /g);
  sandbox.env = setClock(Math.max(...times.map(([, ms]) => Number(ms))));
}

function openJobs(sandbox) {
  setClockToSample(sandbox);
  return sandbox.open('jobs', 15200, 'jobs', ' --backup store-jobs');
}

async function expectExpiries(client) {
  const files = await client.walk('/**').toArray();
  const daysByPath = files
    .filter(({ leftMs }) => leftMs !== undefined)
    .map(({ leftMs, path }) => [path.replace(/\d{16}$/, 'N'), Math.round(leftMs / dayMs)]);
  expect(daysByPath).toEqual([
    ['/hits/log', 30],
    ['/hits/snapshot', 30],
    ['/jobs/hooks/checkpoints/gone', 30],
    ['/mail/N', 1],
    ['/mail/N', 1],
    ['/seen/log-week', 7],
    ['/seen/log-year', 366],
    ['/seen/snapshot-week', 7],
    ['/seen/snapshot-year', 366],
  ]);
}

/** Runs a worker until `count` shards have started, and returns their checkpoints by name. */
async function readCheckpoints(client, path, division, count) {
  const checkpoints = {};
  const stopping = new AbortController();
  const work = async ({ checkpoint, name, signal }) => {
    checkpoints[name] = checkpoint?.text();
    if (Object.keys(checkpoints).length === count) stopping.abort();
    if (!signal.aborted) await once(signal, 'abort');
  };
  await client.share(path, division, work, { signal: stopping.signal, lengthMs: patienceMs });
  return checkpoints;
}

async function expectFinishedWork(sandbox, client) {
  const steps = [];
  for (const step of [1, 2])
    await client.once(`/migrations/${step}`, () => void steps.push(step), { lengthMs: patienceMs });
  expect(steps).toEqual([2]);

  // This job also has the barrier that 0.11.0 stored for earlier workers.
  await expect(client.share('/jobs/converted', 4, () => {})).rejects.toThrow('a count of 8');
  expect(Object.values(await readCheckpoints(client, '/jobs/converted', 8, 8))).toEqual(
    Array.from({ length: 8 }, (_, id) => `from ${id % 4}`),
  );

  const stopping = new AbortController();
  const dues = [];
  const tick = ({ due }) => {
    dues.push(due.getTime());
    stopping.abort();
  };
  const options = { catchUp: 'all', lengthMs: patienceMs, signal: stopping.signal };
  await client.schedule('/jobs/ticks', '*/3 * * * * *', tick, options);
  expect(dues).toEqual([Date.parse(sandbox.read('expected-jobs-last-due.txt').trim()) + 3000]);
}

sample(
  'files from the snapshot and from the log keep their expiries',
  withJobs,
  async (sandbox) => {
    const client = await openJobs(sandbox);
    await sandbox.expectFiles(client, 'jobs');
    await expectExpiries(client);
    const { leftMs, value } = await client.countInWindow('/hits/snapshot', 1, { ttl: '1m' });
    expect([value, Math.round(leftMs / dayMs)]).toEqual([4, 30]);
    await client.admin.finishUpgrade();
    await client.set('/after', '');
    await expectExpiries(client);
  },
);

sample('jobs show their records, and continue from them', withJobs, async (sandbox) => {
  const client = await openJobs(sandbox);
  const due = sandbox.read('expected-jobs-last-due.txt').trim().replace('.000', '');
  expect(parseLines(await sandbox.output(`${doozer} locks --json /jobs`))).toMatchObject([
    { path: '/jobs/broken', details: [{ failures: 6, error: 'no route to the tenant' }] },
    { path: '/jobs/converted', shards: 8, workers: [] },
    { path: '/jobs/failing', last: { error: 'the database is away' } },
    { path: '/jobs/hooks', each: '/tenants/*.yaml', workers: [{ shards: ['acme', 'bolt'] }] },
    { path: '/jobs/ticks', schedule: '*/3 * * * * * UTC', last: { due, error: null } },
  ]);
  await expectFinishedWork(sandbox, client);

  // The lease of the killed worker lasts a day.
  for (const { lease } of await client.walk('/jobs/hooks/.share/leases/*').toArray())
    await sandbox.output(`${doozer} lease revoke ${lease}`);
  await client.set('/tenants/gone.yaml', 'price: 4');
  expect(await readCheckpoints(client, '/jobs/hooks', { each: '/tenants/*.yaml' }, 3)).toEqual({
    acme: 'offset acme',
    bolt: 'offset bolt',
    gone: 'offset gone',
  });
});

sample(
  'a backup has the expiries and the records of jobs',
  { needs: ['store-jobs'], isMain: true },
  async (sandbox) => {
    setClockToSample(sandbox);
    const { client } = await sandbox.restore('jobs', 'store-jobs');
    await sandbox.expectFiles(client, 'jobs', survivesRestore);
    await expectExpiries(client);
    await expectFinishedWork(sandbox, client);
  },
);

sample('a node remembers that it had a backup', { needs: ['jobs'] }, async (sandbox) => {
  setClockToSample(sandbox);
  const line = 'doozerd -c jobs -l 127.0.0.1:15200 -w false --data-dir jobs';
  const { code, err } = await sandbox.run('current', line);
  expect(code).not.toBe(0);
  expect(err).toContain('Cannot start without a backup,');
  await sandbox.expectFiles(await sandbox.open('jobs', 15200, 'jobs', ' --backup none'), 'jobs');
  await eventually(() => expect(existsSync(sandbox.path('jobs/needs-backup'))).toBe(false));
});

sample('configs starts from its cache without a node', { needs: [] }, async (sandbox) => {
  const client = await connect({ addresses: ['127.0.0.1:15200'], background: true });
  onTestFinished(() => client.close());
  const options = { cacheFile: sandbox.path('tenants.cache'), onError: () => {} };
  using tenants = await client.configs('/tenants/*.yaml', z.object({ price: z.number() }), options);
  expect([tenants.get('acme'), tenants.get('bolt'), tenants.status.isCurrent]).toEqual([
    { price: 4 },
    { price: 4 },
    false,
  ]);
});

/** A node takes an unreadable record for an empty one, so its start does not show that it can read it. */
const readReverts = async (directory) => readRevertRecord(await openDisk(directory));

sample(
  'nodes have their records of reverts',
  { needs: ['reverted-15201', 'reverted-15203'] },
  async (sandbox) => {
    expect(await readReverts(sandbox.path('reverted-15201'))).toMatchObject({
      unconfirmedBy: ['ZAOY5R7VLUBLZCZH'],
    });
    expect(await readReverts(sandbox.path('reverted-15203/aside/1'))).toMatchObject({
      reverts: { count: 15 },
      isContested: true,
      isReverted: true,
    });
  },
);

const revertedPorts = [15201, 15202, 15203];

sample(
  'a reverted cluster has its files, and reports the write that it has set aside',
  { needs: revertedPorts.map((port) => `reverted-${port}`) },
  async (sandbox) => {
    const clients = await Promise.all(
      revertedPorts.map((port) => sandbox.open('reverted', port, `reverted-${port}`)),
    );
    for (const client of clients) await sandbox.expectFiles(client, 'reverted');
    await eventually(async () =>
      expect((await clients[2].admin.health()).alarms).toContainEqual(
        expect.objectContaining({ name: 'writes-set-aside' }),
      ),
    );
    expect(await sandbox.output('doozerd read reverted-15203/aside/1')).toContain('/order');
  },
);
