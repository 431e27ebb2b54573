// The operations that plan a change or judge the cluster, with a node in this process.
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Client } from '../../src/client/index.ts';
import { planImport, toStep } from '../../src/operations/files/import.ts';
import { applySteps } from '../../src/operations/files/steps.ts';
import { planTransfer } from '../../src/operations/files/transfer.ts';
import { readStatus } from '../../src/operations/status/read-status.ts';
import { readUsage } from '../../src/operations/usage.ts';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';

const nodes = new TestNodes();
let client: Client;
beforeAll(async () => {
  client = await nodes.client(await nodes.start('0', { dataDirectory: null }));
});
afterAll(() => nodes.end());

const operation = { name: 'the test', resumeAdvice: 'repeat it' };
const list = async (glob: string) => (await client.walk(glob).toArray()).map(({ path }) => path);
const move = { isDirectory: true, isMove: true, ifAbsent: false };

test('the plan of a move writes nothing, and its execution refuses a target that has appeared', async () => {
  await client.set('/from/a', '1');
  const plan = await planTransfer(client, { ...move, source: '/from', target: '/to' });
  expect([plan.targetPaths, await list('/to/**')]).toEqual([['/to/a'], []]);
  await client.set('/to/a', 'theirs');
  await expect(applySteps(client, plan.readSteps(), operation)).rejects.toMatchObject({
    kind: 'conflict',
    effect: 'none',
  });
  expect(await list('/from/**')).toEqual(['/from/a']);
});

test('a step is skipped if it depends on a file that the caller leaves out', async () => {
  const revision = await client.set('/kept', 'only copy');
  const skipped = [];
  const onConflict = async (...conflict) => void skipped.push(conflict);
  const steps = [{ remove: { path: '/kept', revision }, dependsOn: '/source' }];
  await applySteps(client, steps, { ...operation, onConflict, excludedPaths: ['/source'] });
  expect([skipped, await list('/kept')]).toEqual([[['/kept', true]], ['/kept']]);
});

test('an import writes only what differs, and usage ranks the result by size', async () => {
  for (const name of ['same', 'surplus']) await client.set(`/in/${name}`, 'x');
  const files = new Map([
    ['/in/same', Buffer.from('x')],
    ['/in/large', Buffer.alloc(5000)],
  ]);
  const input = { files, lengthByListPath: new Map() };
  const { changes } = await planImport(client, '/in', input, { deletes: 'all', isDryRun: false });
  expect(changes.map(({ path }) => path)).toEqual(['/in/large', '/in/surplus']);
  await applySteps(client, changes.map(toStep), operation);
  expect((await readUsage(client, '/in')).rows.map(({ path }) => path)).toEqual([
    '/in',
    '/in/large',
    '/in/same',
  ]);
});

test('the status counts an invalid route', async () => {
  await client.set('/route/shop.example', '{"/": {"service": "shop"');
  const queryFirst = async () => ({
    kind: 'health',
    health: await client.admin.health(),
    clockOffset: null,
  });
  const status = await readStatus(client, { given: [], clusterName: null, queryFirst });
  expect([status.verdict, status.why.at(-1)]).toEqual([
    'degraded',
    '1 access or route file is invalid',
  ]);
});
