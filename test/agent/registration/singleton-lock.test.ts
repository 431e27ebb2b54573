import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { expect, it, onTestFinished } from 'vitest';
import { SingletonLock, type SingletonLockOptions } from '../../../src/agent/registration/index.ts';
import type { ClusterError } from '../../../src/base/index.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { connected, serve } from '../../client/fake-server.ts';
import { until } from '../../support/until.ts';

const lock = '/run/shop/lock';

/** Creates a fake cluster, and a function that starts competing for the lock. */
async function machine(service: SingletonLockOptions['service'] = null) {
  const cluster = new FakeCluster();
  const server = await serve(cluster);
  const lines: string[] = [];
  const start = () => {
    const one = new SingletonLock({
      cluster: { addresses: [server.address] },
      lockPath: lock,
      lengthMs: 15_000,
      lockFileBody: '',
      service,
      localRecord: { read: () => null, write: () => undefined },
      log: (line) => lines.push(line),
    });
    onTestFinished(one.close);
    return one;
  };
  return { cluster, node: server.node, address: server.address, said: lines, start };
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

it('fails immediately with a wrong secret', async () => {
  const { cluster, start } = await machine();
  cluster.secret = 'another';
  const { signal } = new AbortController();
  await expect(start().waitForTenure(signal)).rejects.toMatchObject({ code: 'ERR_ACCESS_DENIED' });
});

it('stays on standby while the cluster temporarily rejects it', async () => {
  const { address, cluster, node, said: lines, start } = await machine();
  const held = await (await connected({ addresses: [address] })).lock(lock);
  const turn = start().waitForTenure(new AbortController().signal);
  turn.catch((error: ClusterError) => lines.push(`gone: ${error.message}`));
  await until(() => node.count('create') === 2);
  aMinuteLater();
  cluster.secret = 'another';
  node.cut();
  await until(() => lines.some((line) => line.includes('permission denied')));
  cluster.secret = '';
  // All leases have expired meanwhile.
  for (const { path } of [...cluster.events]) cluster.delete(path);
  expect((await turn)?.fencingToken).toBeGreaterThan(held.token);
});

it('logs why the service could not be registered, and still releases the lock to a waiting machine', async () => {
  const service = { name: 'shop', advertisedAddress: '127.0.0.1:8080', instance: {} };
  const { address, node, said: lines, start } = await machine(service);
  node.refuse = (request) =>
    JSON.stringify(request).includes('/service/') ? 'ERR_ACCESS_DENIED' : null;
  const one = start();
  const turn = await one.waitForTenure(new AbortController().signal);
  one.reportHealth('failing');
  await until(() => lines.length > 0);
  const other = (await connected({ addresses: [address] })).lock(lock);
  await until(() => node.count('create') === 2);
  one.setHandoverOffer(true);
  await until(() => turn?.stopSignal.aborted);
  void one.waitForTenure(new AbortController().signal);
  await other;
  expect(lines).toEqual([expect.stringContaining('shop is not registered')]);
});

it('keeps the lock if a handover was offered only while it was on standby', async () => {
  const service = { name: 'shop', advertisedAddress: '127.0.0.1:8080', instance: {} };
  const { address, cluster, node, start } = await machine(service);
  const { signal } = new AbortController();
  const held = await (await connected({ addresses: [address] })).lock(lock);
  const one = start();
  const waiting = one.waitForTenure(signal);
  await until(() => node.count('create') === 2);
  const next = (await connected({ addresses: [address] })).lock(lock).catch(() => null);
  await until(() => node.count('create') === 3);
  one.setHandoverOffer(true);
  one.reportHealth('passing');
  await held.release();

  const { fencingToken, stopSignal } = await waiting;
  // The instance is published after the first look at the offer.
  await until(() => cluster.events.some(({ path }) => path.startsWith('/service/')));
  expect(stopSignal.aborted).toBe(false);
  const afterRestart = await Promise.race([one.waitForTenure(signal), next]);
  expect(afterRestart?.fencingToken).toBe(fencingToken);
});

it('keeps the lock if the offer is withdrawn while it looks for waiting machines', async () => {
  const service = { name: 'shop', advertisedAddress: '127.0.0.1:8080', instance: {} };
  const { address, cluster, node, start } = await machine(service);
  const one = start();
  const { stopSignal } = await one.waitForTenure(new AbortController().signal);
  (await connected({ addresses: [address] })).lock(lock).catch(() => null);
  await until(() => node.count('create') === 2);
  node.refuse = (request) => {
    if (request.kind !== 'stat' || request.path !== lock) return null;
    one.setHandoverOffer(false);
    one.reportHealth('passing');
    return null;
  };
  one.setHandoverOffer(true);
  await until(() => cluster.events.some(({ path }) => path.startsWith('/service/')));
  expect(stopSignal.aborted).toBe(false);
});

it('queues for the lock only once the program could start', async () => {
  const { address, node, start } = await machine();
  const one = start();
  await until(() => node.count('members') > 0);
  const other = await (await connected({ addresses: [address] })).lock(lock, { timeoutMs: 30_000 });
  await other.release();
  const { fencingToken } = await one.waitForTenure(new AbortController().signal);
  expect(fencingToken).toBeGreaterThan(other.token);
});

it('ends the work of the previous tenure when it releases the lock, but not for a restart', async () => {
  const { address, start } = await machine();
  const { signal } = new AbortController();
  const one = start();
  const first = await one.waitForTenure(signal);
  const second = await one.waitForTenure(signal);
  expect(first.killSignal.aborted).toBe(false);
  const other = (await connected({ addresses: [address] })).lock(lock);
  one.setHandoverOffer(true);
  await until(() => second.stopSignal.aborted);
  expect(second.killSignal.aborted).toBe(false);
  void one.waitForTenure(AbortSignal.abort());
  await other;
  expect(second.killSignal.aborted).toBe(true);
});

it('ends the work of the previous tenure if the lease runs out just before a restart', async () => {
  const { start } = await machine();
  const one = start();
  const { killSignal } = await one.waitForTenure(new AbortController().signal);
  aMinuteLater();
  void one.waitForTenure(AbortSignal.abort());
  expect(killSignal.aborted).toBe(true);
});
