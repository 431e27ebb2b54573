// Runs the programs in docs/guides/recipes as real processes.

import { readdirSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Client } from '../../src/client/connect/index.ts';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';
import { until } from '../support/until.ts';
import { directory, startRecipe } from './run.ts';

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
