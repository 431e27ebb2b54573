// What the commands of an operator, and an outage, do to the stores.
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { rateLimitStore, sessionStore } from '../../../src/client/stores/index.ts';
import { useRealNode } from '../../cli/real-node.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';

const { client, run } = useRealNode();

function open(directory, owner = client()) {
  const store = sessionStore(owner, directory);
  const names = ['get', 'set', 'destroy'];
  return Object.fromEntries(names.map((name) => [name, promisify(store[name].bind(store))]));
}

test('neither an undo of / nor backup put brings back a destroyed session', async () => {
  const store = open('/sessions');
  await store.set('secret-id', { user: 'ada' });
  const [file] = await client().walk('/sessions/*').toArray();
  const revision = await client().set('/colour', 'red');
  await store.destroy('secret-id');
  await run('put /colour blue');

  const undone = await run(`undo / --to ${revision} --yes`);
  expect((await client().get('/colour')).text(), undone.errors).toBe('red');
  const line = { path: file.path, body: file.text(), lease: file.lease };
  const expiresAt = new Date(Date.now() + file.leftMs).toISOString();
  const restored = await run('backup put', JSON.stringify({ ...line, expiresAt }));
  expect(restored.output + restored.errors).toContain(file.path);
  expect(await store.get('secret-id')).toBe(null);
  expect(JSON.stringify([undone, await run('history / --json')])).not.toContain('secret-id');
});

test('an undo takes back the deletion of all sessions', async () => {
  const store = open('/removed');
  for (const id of ['live', 'destroyed']) await store.set(id, { id });
  await store.destroy('destroyed');
  await run('rm -rf /removed');
  await run('undo --last --yes');
  expect([await store.get('live'), await store.get('destroyed')]).toEqual([{ id: 'live' }, null]);
});

test('a full quota refuses a new session, but no logout', async () => {
  const store = open('/full');
  await store.set('a', {});
  expect(await run('quota /full --files 1')).toMatchObject({ status: 0 });
  await expect(store.set('b', {})).rejects.toMatchObject({ code: 'ERR_QUOTA_EXCEEDED' });
  for (const id of ['a', 'b']) await store.destroy(id);
  expect(await store.get('a')).toBe(null);
});

test('each call fails by its timeout if the node is gone', async () => {
  const nodes = new TestNodes();
  onTestFinished(() => nodes.end());
  const daemon = await nodes.start('gone', { dataDirectory: null });
  const owner = await nodes.clientWith({ uri: daemon.address, requestTimeoutMs: 200 });
  await daemon.stop();
  const store = open('/sessions', owner);
  const calls = [
    store.get('a'),
    store.set('a', {}),
    store.destroy('a'),
    rateLimitStore(owner, '/hits').increment('a'),
  ];
  for (const { reason } of await Promise.allSettled(calls))
    expect(reason?.name).toBe('ClusterError');
});
