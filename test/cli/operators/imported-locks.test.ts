import { expect, onTestFinished, test } from 'vitest';
import { ImportCommands } from '../../../src/agent/mirror/import/import-commands.ts';
import { findLocks } from '../../../src/operations/locks/find-locks.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';

test("orders the queue of an imported etcd lock by etcd's create revisions", async () => {
  const nodes = new TestNodes();
  onTestFinished(() => nodes.end());
  const node = await nodes.start('0', { etcd: '127.0.0.1:0', dataDirectory: null });
  await node.waitForEtcd();
  const client = await nodes.client(node);
  const keys = [7, 8, 5].map((createRevision, i) => ({
    ...{ key: `/m/${i + 1}`, value: new Uint8Array(), lease: BigInt(i + 1) },
    ...{ createRevision, modRevision: 10 + i, version: 2 },
  }));
  const commands = new ImportCommands(client);
  await commands.begin();
  for (const { lease } of keys) await commands.addLease({ id: lease, ttl: 600 });
  await commands.addKeys(keys);
  await commands.finish(20, null);
  const { entries } = await findLocks(client, '/etcd/m', 0);
  expect(entries.map(({ file, isHeld }) => [file.path, isHeld])).toEqual([
    ['/etcd/m/3=', true],
    ['/etcd/m/1=', false],
    ['/etcd/m/2=', false],
  ]);
});
