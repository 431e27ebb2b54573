// The changes for which the web view's history offers an undo.

import { afterAll, expect, test } from 'vitest';
import { count, del, put } from '../../src/client/connect/index.ts';
import { describeChanges } from '../../src/operations/history/changes.ts';
import { GrpcClient } from '../server/api/etcd/support.ts';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';

const nodes = new TestNodes();
afterAll(() => nodes.end());

test("a program's routine writes get no offer, unlike bulk changes", async () => {
  const node = await nodes.start('0', {
    etcd: '127.0.0.1:0',
  });
  const client = await nodes.client(node);
  async function findOffers(write: () => Promise<unknown>) {
    const min = (await client.revision()) + 1;
    await write();
    return (await describeChanges(client, '/', { min, max: await client.revision() })).changes;
  }
  const paths = Array.from({ length: 12 }, (_, n) => `/jobs/${n}`);
  const setAll = () => Promise.all(paths.map((path) => client.set(path, 'job')));
  expect(await findOffers(setAll)).toEqual([]);
  expect(await findOffers(setAll)).toMatchObject([{ isDeletion: false, isGuess: true }]);
  expect(
    await findOffers(() => client.transact({ ifTrue: paths.map((path) => put(path, '')) })),
  ).toMatchObject([{ isGuess: false }]);
  const runJobs = async () => {
    for (const path of paths.slice(2)) {
      await client.transact({ ifTrue: [count(`${path}-attempts`, 1)] });
      await client.transact({ ifTrue: [del(path), del(`${path}-attempts`)] });
    }
  };
  expect(await findOffers(runJobs)).toEqual([]);
  expect(await findOffers(() => client.deleteTree('/jobs'))).toMatchObject([
    { isDeletion: true, isGuess: false },
  ]);

  const etcd = new GrpcClient(node.etcdAddress);
  for (const key of ['/a', '/b']) await etcd.put(key, '');
  expect(
    await findOffers(() => etcd.call('deleteRange', { key: '/', rangeEnd: '0' })),
  ).toMatchObject([{ isDeletion: true, isGuess: false }]);
  etcd.close();
});
