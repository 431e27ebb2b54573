// Writes that wait for their account's rate while a deadline or a lease runs out, on a fake clock.
import { expect, it, onTestFinished } from 'vitest';
import { put } from '../../../../../src/client/index.ts';
import { ClientListener } from '../../../../../src/server/api/listeners/index.ts';
import { Cluster } from '../../../../support/cluster.ts';
import { until } from '../../../../support/until.ts';
import { FakeEtcd } from '../../etcd/fake-server.ts';
import { accessFile } from '../support/accounts.ts';
import { ServedNode } from '../support/reader.ts';
import { silentLogger } from '../support/silent.ts';

const secrets = { rw: 'operator', ro: '' };
const accountFile = (writesPerSecond: number) =>
  JSON.stringify({
    ...JSON.parse(accessFile({ write: ['/**'] }, 'app.secret')),
    limits: { writesPerSecond },
  });

it('names the limit to an etcd client before its deadline', () => {
  const fake = new FakeEtcd({ secrets });
  fake.node.set('/ctl/access/app', accountFile(1));
  const account = fake.as('app');
  const success = Array.from({ length: 100 }, (_, n) => ({ requestPut: { key: `/${n}` } }));
  expect(fake.call('txn', { success }, account).status).toBe('ok');
  const call = fake.call('put', { key: '/late' }, { ...account, timeoutMs: 1000 });
  fake.clock.pass(999);
  expect([call.code, call.status]).toEqual([8, expect.stringContaining('--writes-per-second N')]);
  fake.clock.pass(200_000);
  expect(fake.call('range', { key: '/late' }, account).responses).toMatchObject([{ kvs: [] }]);
});

it('writes an expiring file that waits for longer than it lasts', async () => {
  const cluster = await Cluster.found();
  await cluster.write('A', '/ctl/access/app', accountFile(10));
  const served = new ServedNode(cluster, 'A', secrets);
  const listener = new ClientListener({
    address: '127.0.0.1:0',
    server: served.server,
    clock: cluster.clock,
    logger: silentLogger,
    handlePeerUpgrade: () => '404 Not Found',
  });
  await listener.start();
  onTestFinished(() => served.settle(listener.stop()));
  const client = served.client('app.secret');
  const ifTrue = Array.from({ length: 50 }, (_, n) => put(`/${n}`, ''));
  await served.settle(client.transact({ ifTrue }));

  const leaseCount = () => cluster.node('A').view().leases.size;
  const before = leaseCount();
  const response = fetch(`http://${listener.address()}/v1/tree/http?length=2s`, {
    method: 'PUT',
    headers: { authorization: 'Bearer app.secret' },
  });
  // The fake clock advances only after the request has arrived over the real socket.
  await until(() => cluster.clock.quiet().then(() => leaseCount() > before));
  const written = client.set('/library', '', { ttlMs: 2000 });
  const bodies = () => ['/http', '/library'].map((path) => cluster.body('A', path));
  await cluster.run(3500);
  expect(bodies()).toEqual([null, null]);
  await served.settle(written);
  expect(bodies()).toEqual(['', '']);
  expect((await response).status).toBe(201);
});
