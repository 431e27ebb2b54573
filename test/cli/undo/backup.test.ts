// @slow
// Undoes mistakes that only the backup still has. All are made first, so that one backup serves every test.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { type Client, put } from '../../../src/client/connect/index.ts';
import type { Daemon } from '../../../src/server/daemon/index.ts';
import { openQueueFiles } from '../../client/jobs/queue/queue-files.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { eventually, until } from '../../support/until.ts';
import { FakeTerminal } from '../fake-terminal.ts';

const nodes = new TestNodes();
const url = nodes.data('store');
const historyRevisions = 100;
let daemon: Daemon;
let client: Client;
/** The revision before the mistakes. */
let revision: number;
let moveId: string;
let expiry: number;
let acceptedJobs: string[];

async function run(line: string, input = '') {
  const terminal = new FakeTerminal(input, { DOOZER_URI: daemon.address });
  const status = await doozer(line.split(' '), terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}

async function start(options) {
  daemon = await nodes.start('a', { minVoters: 1, historyRevisions, eventSeconds: 0, ...options });
  client = await nodes.client(daemon);
}

const write = (directory: string, names: string[], body: string) =>
  client.transact({ ifTrue: names.map((name) => put(`${directory}/${name}`, body)) });

async function read(directory: string) {
  const files = await client.walk(`${directory}/**`).toArray();
  return Object.fromEntries(
    files.map((file) => [file.path.slice(directory.length + 1), file.text()]),
  );
}

/** Writes elsewhere until the history has dropped all earlier writes. */
async function outrunHistory() {
  const query = {
    glob: '/**',
    unit: 'revision',
    after: await client.revision(),
    includesBodies: false,
  };
  const names = Array.from({ length: historyRevisions }, (_, n) => String(n));
  for (let i = 0; i < 3; i++) await write('/filler', names, '');
  await eventually(() => expect(client.admin.history(query)).rejects.toThrow('does not reach'));
}

beforeAll(async () => {
  mkdirSync(url);
  await doozer(['backup', 'init', url], new FakeTerminal());
  const program = join(import.meta.dirname, '../../../bin/doozerd.js');
  const keep = { everyMs: 1e9, dailyMs: 1e9 };
  await start({ backup: { url, keyFile: null, everyMs: 50, keep, program } });
  await until(async () => (await run('backup status')).status === 0, 'the backup has started');

  const records = ['kept/.layout', 'kept/checkpoints/1', 'gone/.layout', 'gone/checkpoints/1'];
  await write('/jobs', [...records, 'checkpoints/own'], 'old');
  await write('/late', ['job/.layout', 'job/checkpoints/1'], 'old');
  await client.set('/source', 'only copy');
  const [kept, gone] = ['kept', 'gone'].map((name) => openQueueFiles(client, `/queues/${name}`));
  const finished = [await kept.add({ data: 1 }), await gone.add({ data: 2 })];
  for (const name of ['key', 'logout']) await client.set(`/ttl/${name}`, 'x', { ttl: '7d' });
  expiry = (await client.get('/ttl/key')).lease;
  revision = await client.set('/ttl/permanent', 'y');

  await write('/jobs', [...records, 'checkpoints/own', 'gone/step/.once'], 'new');
  await write('/late', ['job/checkpoints/1'], 'in the backup');
  await run('rm -r /jobs/gone');
  for (const path of finished) await kept.finish(path);
  acceptedJobs = [await gone.add({ data: 3 }), await kept.add({ data: 4 })];
  await run('rm -r /queues/gone');
  await client.delete('/ttl/logout');
  await client.set('/ttl/newer', 'x', { ttl: '7d' });
  await run('rm -r /ttl');
  await run('mv /source /target');
  [moveId] = /\d+:[0-9a-f]{8}/.exec((await run('undo /target --json')).output);
  await outrunHistory();
  await client.set('/last', '');
  await until(
    async () => (await run(`backup get ${url} /last`)).status === 0,
    'the backup is current',
  );
});
afterAll(() => nodes.end());

it('warns if only the backup has the move whose target it undoes', async () => {
  expect((await run(`undo /target --change ${moveId} --dry-run`)).errors).toContain(
    'cannot check whether the change also moved files here',
  );
  expect(await run(`history --at ${revision} /source`)).toMatchObject({
    output: 'only copy',
    errors: expect.stringContaining('reading the backup'),
  });
});

it('restores the backlog that a command has deleted, and leaves the work of queues alone', async () => {
  expect((await run(`undo /queues --to ${revision} --yes`)).errors).toContain('from the backup');
  const jobs = await client.walk('/queues/*/.queue/ready/*').toArray();
  expect(jobs.map(({ path }) => path)).toEqual(acceptedJobs);
});

it('restores the files with a TTL that a command has deleted', async () => {
  const { errors } = await run(`undo /ttl --to ${revision} --yes`);
  expect(errors).toContain('from the backup: 3 to restore, 0 to revert, 0 to delete, 1 skipped');
  expect(await read('/ttl')).toEqual({ key: 'x', newer: 'x', permanent: 'y' });
  expect((await client.get('/ttl/key')).lease).toBe(expiry);
});

it('puts a file back with its expiry, or from another cluster with its date', async () => {
  const file = JSON.parse((await run(`backup get --json --at ${revision} ${url} /ttl/key`)).output);
  const dayMs = 86_400_000;
  expect(Math.round((Date.parse(file.expiresAt) - Date.now()) / dayMs)).toBe(7);
  const inDays = (count: number) => new Date(Date.now() + count * dayMs).toISOString();
  const changes = {
    own: {},
    'own-passed': { lease: 1e15 },
    other: { clusterId: 'other', expiresAt: inDays(2) },
    'other-passed': { clusterId: 'other', expiresAt: inDays(-1) },
    restored: { epoch: file.epoch + 1, expiresAt: inDays(2) },
    'set-aside': { epoch: undefined, expiresAt: undefined },
    undated: { clusterId: undefined, expiresAt: undefined },
  };
  const lines = Object.entries(changes).map(([name, change]) =>
    JSON.stringify({ ...file, path: `/put/${name}`, ...change }),
  );
  const { errors, output, status } = await run('backup put', lines.join('\n'));
  expect([status, output.match(/^\w+/gm).join(' ')]).toEqual([
    0,
    'put expired put expired put put left',
  ]);
  expect(errors).toContain('left 1 file with a TTL');
  const files = await client.walk('/put/*').toArray();
  expect(files.map(({ lease, leftMs }) => lease === expiry || Math.round(leftMs / dayMs))).toEqual([
    2,
    true,
    2,
    true,
  ]);
});

it('rewinds no job, and restores its deleted records as it left them', async () => {
  const { errors } = await run(`undo /jobs --to ${revision} --yes`);
  expect(errors).toContain('from the backup: 3 to restore, 1 to revert, 0 to delete, 2 skipped');
  expect(errors).not.toContain('warning');
  expect(await read('/jobs')).toEqual({
    'checkpoints/own': 'old',
    'gone/.layout': 'new',
    'gone/checkpoints/1': 'new',
    'gone/step/.once': 'new',
    'kept/.layout': 'new',
    'kept/checkpoints/1': 'new',
  });
});

// This stops the backup, so it is the last test.
it('warns, and restores the records of the target state, if the log ends before the history starts', async () => {
  await client.close();
  await daemon.stop();
  await start({ isBackupOff: true });
  await write('/late', ['job/checkpoints/1', 'step/.once'], 'after the backup');
  await client.deleteTree('/late');
  await outrunHistory();
  const { errors, status } = await run(`undo /late --to ${revision} --backup ${url} --yes`);
  expect(errors).toMatch(
    /warning: the deleted records of jobs return as they were in that state.*it ends at revision \d+/,
  );
  expect([status, await read('/late')]).toEqual([
    0,
    { 'job/.layout': 'old', 'job/checkpoints/1': 'old' },
  ]);
});
