// Runs the programs in docs/guides/recipes as real processes.

import { readdirSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Client } from '../../src/client/connect/index.ts';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';
import { until } from '../support/until.ts';
import { addJobs, directory, startRecipe } from './run.ts';

const testNodes = new TestNodes();
let client: Client;
let address = '';

beforeAll(async () => {
  const [node] = await testNodes.voters(1, { pulseMs: 3_600_000 });
  client = await testNodes.client(node);
  address = node?.address ?? '';
});

afterAll(() => testNodes.end());

const run = (name: string, ...args: string[]) => startRecipe(address, name, ...args);
const logLength = async () => (await client.admin.status()).appliedIndex;

/** Writes while the program is suspended, so that it finds a backlog of changes. */
async function withBacklog(program: ReturnType<typeof run>, path: string, last: string) {
  program.kill('SIGSTOP');
  await Promise.all(Array.from({ length: 300 }, () => client.set(path, '0')));
  await client.set(path, last);
  program.kill('SIGCONT');
}

test('recipes.md links to every recipe', () => {
  const page = readFileSync(new URL('../recipes.md', directory), 'utf8');
  for (const name of readdirSync(directory)) expect(page).toContain(`(recipes/${name})`);
});

test('the feature flag recipe enables a flag for a percentage of the users @slow', async () => {
  const flags = run('flags', 'new-cart', 'ada');
  await flags.prints('off');
  await withBacklog(flags, '/flags/new-cart', '100\n');
  await flags.prints('on');
  expect(flags.lines()).toEqual(['new-cart for ada: off', 'new-cart for ada: on']);
  flags.kill();
  const restarted = run('flags', 'new-cart', 'ada');
  await restarted.prints(': on');
  await client.set('/flags/new-cart', 'all');
  await restarted.prints(': off');
});

test('the second candidate takes over when the leader dies', async () => {
  const one = run('leader', 'one');
  await one.prints('one leads');
  const two = run('leader', 'two');
  await until(async () => {
    const entries = await client.list('/leader/report').toArray();
    return entries.length === 2;
  }, 'the second candidate has joined');
  // A file that is no candidate must not block the election.
  await client.set('/leader/report/-stray', '');
  // A long queue of later candidates must not delay the takeover.
  const lease = await client.grant(60_000);
  await Promise.all(
    Array.from({ length: 200 }, () => client.createNumbered('/leader/report/', '', { lease })),
  );
  one.kill();
  // Revoke the leader's lease rather than wait ten seconds for it to expire.
  const [held] = await client.walk('/leader/report/0*').toArray();
  await client.revoke(held?.lease ?? 0);
  await two.prints('two leads');
  await until(async () => (await client.get('/report'))?.text().startsWith('by two'), 'two works');
});

test('a job is set aside if it keeps throwing or crashing, or its count is invalid @slow', async () => {
  const add = async (text, attempts) => {
    const { path } = await client.createNumbered('/jobs/todo/', text);
    await client.set(path.replace('todo', 'attempts'), `${attempts}`);
  };
  await add('crash', 4);
  expect(await run('queue+faulty', 'work').ended).toBe('does crash\n9');
  await client.revoke((await client.walk('/jobs/taken/*').toArray())[0].lease);
  await add('throw', 3);
  const invalid = ['many', -1, Number.MAX_SAFE_INTEGER];
  for (const attempts of invalid) await add('miscounted', attempts);
  const { path } = await client.createNumbered('/jobs/todo/', 'miscounted');
  const stray = `${path.replace('todo', 'attempts')}/stray`;
  await client.set(stray, '');
  await add('fine', 0);
  const worker = run('queue+faulty', 'work');
  await until(async () => (await client.stat(path)) === null, 'the directory has failed its job');
  await client.delete(stray);
  await until(async () => (await client.stat('/jobs')) === null, 'no job is left');
  const failed = await client.walk('/failed-jobs/**').toArray();
  expect(failed.map((file) => file.text())).toEqual([
    'its last worker died',
    'crash',
    'Error: bad job',
    'throw',
    ...[...invalid, stray].flatMap(() => [
      expect.stringContaining('not a number of attempts'),
      'miscounted',
    ]),
  ]);
  await worker.prints('attempt 5 of');
  expect(
    worker
      .lines()
      .filter((line) => line.startsWith('does'))
      .sort(),
  ).toEqual(['does fine', 'does throw', 'does throw']);
});

test('a worker runs each queued job @slow', async () => {
  expect(await run('queue', 'add').ended).toMatch(/^usage: .*\n1$/);
  expect(await run('queue', 'add', 'first').ended).toMatch(/^added \/jobs\/todo\/\d{16}\n0$/);
  const worker = run('queue', 'work');
  await worker.prints('does first');
  expect(await run('queue', 'add', 'second').ended).toMatch(/\n0$/);
  await worker.prints('does second');
  await until(async () => (await client.stat('/jobs/todo')) === null, 'no job is left');
});

test.each([
  [1, 2.5],
  [3, 4.5],
])(
  '%i workers run a backlog of jobs once each, in at most %f log entries per job @slow',
  async (count, entriesPerJob) => {
    const jobs = await addJobs(client, 61);
    const before = await logLength();
    const workers = Array.from({ length: count }, () => run('queue', 'work'));
    await until(async () => (await client.stat('/jobs')) === null, 'no job is left');
    expect((await logLength()) - before).toBeLessThanOrEqual(jobs.length * entriesPerJob);
    const lines = () => workers.flatMap((worker) => worker.lines());
    await until(() => lines().length >= jobs.length, 'all output has arrived');
    expect(lines().sort()).toEqual(jobs.map((job) => `does ${job}`).sort());
  },
);

test('a job whose worker died is run by another one', async () => {
  const lease = await client.grant(60_000);
  const { path } = await client.createNumbered('/jobs/todo/', 'orphan');
  await client.set(path.replace('todo', 'taken'), '', { lease });
  await client.createNumbered('/jobs/todo/', 'free');
  const worker = run('queue', 'work');
  await worker.prints('does free');
  await lease.release();
  await worker.prints('does orphan');
  expect(worker.lines()).toEqual(['does free', 'does orphan']);
});
