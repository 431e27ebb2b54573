import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { expect, it, onTestFinished } from 'vitest';
import { SingletonLock, type SingletonLockOptions } from '../../../src/agent/registration/index.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { connected, serve } from '../../client/fake-server.ts';
import { until } from '../../support/until.ts';

const lock = '/run/shop/lock';

/** Creates a fake cluster, and a function that starts competing for the lock. */
async function machine(service: SingletonLockOptions['service'] = null) {
  const cluster = new FakeCluster();
  const server = await serve(cluster);
  const lines: string[] = [];
  const fatalErrors: unknown[] = [];
  const start = (options: Partial<SingletonLockOptions> = {}) => {
    const one = new SingletonLock({
      cluster: { addresses: [server.address] },
      name: 'shop',
      lengthMs: 15_000,
      lockFileBody: '',
      service,
      localRecord: { read: () => null, write: () => true },
      log: (line) => lines.push(line),
      boot: 'first',
      hasSurvivor: false,
      onLeaseChanged: () => undefined,
      onRecordChanged: () => undefined,
      onFatal: (error) => fatalErrors.push(error),
      ...options,
    });
    onTestFinished(one.close);
    one.update(true, null);
    return one;
  };
  return { cluster, node: server.node, address: server.address, said: lines, fatalErrors, start };
}

/** Advances the machine's uptime by a minute. */
function aMinuteLater(): void {
  const { uptime } = os;
  os.uptime = () => uptime() + 60;
  syncBuiltinESMExports();
  onTestFinished(() => {
    os.uptime = uptime;
    syncBuiltinESMExports();
  });
}

async function waitForToken(one: SingletonLock): Promise<number> {
  await until(() => one.lease?.isConfirmed === true);
  return one.lease.token;
}

it('fails immediately with a wrong secret', async () => {
  const { cluster, fatalErrors, start } = await machine();
  cluster.secret = 'another';
  start();
  await until(() => fatalErrors.length > 0);
  expect(fatalErrors[0]).toMatchObject({ code: 'ERR_ACCESS_DENIED' });
});

it('stays on standby while the cluster temporarily rejects it', async () => {
  const { address, cluster, fatalErrors, node, said: lines, start } = await machine();
  const held = await (await connected({ addresses: [address] })).lock(lock);
  const one = start();
  await until(() => node.count('create') + node.count('enqueue') === 2);
  aMinuteLater();
  cluster.secret = 'another';
  node.cut();
  await until(() => lines.some((line) => line.includes('permission denied')));
  cluster.secret = '';
  // All leases have expired meanwhile.
  for (const { path } of [...cluster.events]) cluster.delete(path);
  expect(await waitForToken(one)).toBeGreaterThan(held.token);
  expect(fatalErrors).toEqual([]);
});

it('logs why the service could not be registered, and still releases the lock to a waiting machine', async () => {
  const service = { name: 'shop', advertisedAddress: '127.0.0.1:8080', instance: {} };
  const { address, node, said: lines, start } = await machine(service);
  node.refuse = (request) =>
    JSON.stringify(request).includes('/service/') ? 'ERR_ACCESS_DENIED' : null;
  const one = start();
  await waitForToken(one);
  one.reportHealth({ state: 'failing', reason: '' });
  await until(() => lines.length > 0);
  expect(one.lease.hasWaiters).toBe(false);
  const other = (await connected({ addresses: [address] })).lock(lock);
  await until(() => one.lease.hasWaiters);
  one.release();
  expect(one.lease).toBeNull();
  await other;
  expect(lines).toEqual([expect.stringContaining('shop is not registered')]);
});

it('queues for the lock only once the program could start', async () => {
  const { address, node, start } = await machine();
  const one = start();
  one.update(false, null);
  await until(() => node.count('members') > 0);
  const other = await (await connected({ addresses: [address] })).lock(lock, { timeoutMs: 30_000 });
  await other.release();
  one.update(true, null);
  expect(await waitForToken(one)).toBeGreaterThan(other.token);
});

it('does not resume the lock in a disk image, but queues behind the original', async () => {
  const { node, start } = await machine();
  let line = '';
  const write = (text: string) => {
    line = text;
    return true;
  };
  const original = start({ localRecord: { read: () => null, write } });
  const token = await waitForToken(original);
  const copy = start({ boot: 'second', localRecord: { read: () => line, write: () => true } });
  await until(() => node.count('create') + node.count('enqueue') === 2);
  expect(copy.lease).toBeNull();
  original.release();
  expect(await waitForToken(copy)).toBeGreaterThan(token);
});
