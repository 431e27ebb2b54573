import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe, tracingChannel, unsubscribe } from 'node:diagnostics_channel';
import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { put } from '../../../src/client/connect/index.ts';
import { requestRules } from '../../../src/client/transport/retry.ts';
import { startCluster } from '../../../src/server/embed/index.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { until } from '../../support/until.ts';

function record(name) {
  const messages = [];
  const listener = (message) => messages.push(message);
  subscribe(name, listener);
  onTestFinished(() => unsubscribe(name, listener));
  return messages;
}

test('publishes requests and connections on diagnostics channels', async () => {
  const testNodes = new TestNodes();
  onTestFinished(() => testNodes.end());
  const node = await testNodes.start('a');
  const connected = record('doozer:connected');
  const disconnected = record('doozer:disconnected');
  const client = await testNodes.client(node);
  const finished = record('tracing:doozer:request:asyncEnd');
  await client.namespace('/traced').set('/a', 'x');
  await client.get('/traced').catch(() => {});
  expect(finished.filter(({ path }) => path?.startsWith('/traced'))).toMatchObject([
    { kind: 'set', path: '/traced/a' },
    { kind: 'get', path: '/traced', error: { code: 'ERR_IS_DIRECTORY' } },
  ]);
  const { address } = await client.admin.status();
  expect(connected).toContainEqual({ address });
  await node.stop();
  await until(() => disconnected.some((message) => message.address === address));
});

test("traces a write with a guard or a revision as the user's call, with its error", async () => {
  await using cluster = await startCluster(1);
  const client = (await cluster.connect()).namespace('/app');
  const lock = await client.lock('/lock');
  const { guard } = lock;
  await client.set('/dir/a', '1');
  const finished = record('tracing:doozer:request:asyncEnd');
  const trace = async (call) => {
    finished.length = 0;
    await call().catch(() => {});
    return finished.map(({ error, kind, path }) => [kind, path, error?.code].join(' ').trim());
  };
  expect(await trace(() => client.set('/a', '', { guard }))).toEqual(['set /app/a']);
  expect(await trace(() => client.set('/a', '', { guard, ifRevision: 1 }))).toEqual([
    'set /app/a ERR_REV_MISMATCH',
  ]);
  await lock.release();
  const calls = {
    'set /app/a': () => client.set('/a', '', { guard }),
    'delete /app/a': () => client.delete('/a', { guard }),
    'count /app/n': () => client.count('/n', 1, { guard }),
    'create /app/n-': () => client.createNumbered('/n-', '', { guard }),
    'transact ': () => client.transact({ ifTrue: [put('/a', '')] }, { guard }),
  };
  for (const [shown, call] of Object.entries(calls))
    expect(await trace(call)).toEqual([`${shown} ERR_LOCK_LOST`]);
  expect((await trace(() => client.update('/a', () => 'x', { guard }))).at(-1)).toBe(
    'update /app/a ERR_LOCK_LOST',
  );
  expect((await trace(() => client.deleteTree('/dir', { guard }))).at(-1)).toBe(
    'deleteTree /app/dir ERR_LOCK_LOST',
  );
});

test('traces each run of a job, around its requests', async () => {
  await using cluster = await startCluster(1);
  const client = (await cluster.connect()).namespace('/app');
  const finished = record('tracing:doozer:run:asyncEnd');
  const current = new AsyncLocalStorage();
  const { start } = tracingChannel('doozer:run');
  start.bindStore(current);
  onTestFinished(() => start.unbindStore(current));
  const error = new Error('broken');
  let context;
  await client.once('/good', () => (context = current.getStore()));
  await client.once('/bad', () => Promise.reject(error)).catch(() => {});
  const stop = new AbortController();
  await client.share('/shared', 1, () => stop.abort(), { signal: stop.signal });
  expect(finished).toEqual([
    { kind: 'once', path: '/app/good', result: 'done' },
    { kind: 'once', path: '/app/bad', error },
    { kind: 'share', path: '/app/shared', shard: '0', result: 'stopped' },
  ]);
  expect(context).toBe(finished[0]);
});

test('the reference lists every kind of request', () => {
  const page = readFileSync('docs/reference/client-behaviour.md', 'utf8');
  const section = page.slice(page.indexOf('## Tracing'));
  expect(Object.keys(requestRules).filter((kind) => !section.includes(`\`${kind}\``))).toEqual([]);
});
