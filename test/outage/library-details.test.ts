// @slow
// The library's errors, events and warnings during an outage, beyond the rules of the table.
import { expect, test } from 'vitest';
import { ClusterError } from '../../src/base/index.ts';
import { collectWarnings } from '../client/warnings.ts';
import { SimulatedCluster } from './library/simulated-cluster.ts';
import { settle } from './library/tools.ts';

const scenario = (title: string, run) =>
  test(title, () => {
    const cluster = new SimulatedCluster();
    return cluster.run(async () => {
      await cluster.bootstrap();
      await run(cluster, (options) => cluster.createClient(options).client);
    });
  });

const errorOf = async (promise) => (await settle(promise)).error;

scenario(
  'a timeout of withLock distinguishes a holder from an outage',
  async (cluster, connect) => {
    const client = connect();
    await connect().lock('/lock', { lengthMs: 600_000 });
    const wait = () => errorOf(client.withLock('/lock', () => {}, { timeoutMs: 1000 }));
    const timeout = { code: 'ERR_TIMEOUT', effect: 'none' };
    const held = await wait();
    expect(held).toMatchObject({ ...timeout, isHeld: true });
    expect(held.message).toMatch(/1000 ms; another client holds it$/);
    expect(JSON.parse(JSON.stringify(held)).isHeld).toBe(true);

    const hasty = await errorOf(connect().lock('/free', { timeoutMs: 1 }));
    expect([hasty.code, hasty.isHeld]).toEqual(['ERR_TIMEOUT', undefined]);

    // The waiter has seen the holder, and its node stays up.
    const pinned = connect({ addresses: ['a:1'], onlyThese: true });
    const interrupted = errorOf(pinned.lock('/lock', { timeoutMs: 1000 }));
    await cluster.sleep(500);
    await cluster.kill(1, 2);
    expect(await interrupted).toMatchObject({ ...timeout, isHeld: false });

    await cluster.kill(0);
    await cluster.sleep(100);
    const cause = { code: 'ERR_UNREACHABLE' };
    expect(await wait()).toMatchObject({ ...timeout, isHeld: false, cause });
  },
);

scenario('a permanent error inside withLock still ends lead', async (_, connect) => {
  const client = connect();
  const denial = new ClusterError('ERR_ACCESS_DENIED', 'denied');
  const task = () => client.withLock('/lock', () => Promise.reject(denial));
  expect(await errorOf(client.lead('/election', 'me', task))).toBe(denial);
  expect(denial.effect).toBe('unknown');
});

scenario(
  'a background client reports the outage, and connects after it',
  async (cluster, connect) => {
    await cluster.kill(0, 1, 2);
    const client = connect({ background: true });
    const events = [];
    client.on('disconnected', ({ code }) => events.push(code));
    client.on('connected', () => events.push('connected'));
    await cluster.sleep(20_000);
    expect([client.isConnected, ...events]).toEqual([false, 'ERR_UNREACHABLE']);
    await cluster.start(0, 1, 2);
    await cluster.untilServing();
    await cluster.sleep(1100);
    expect([client.isConnected, ...events]).toEqual([true, 'ERR_UNREACHABLE', 'connected']);
  },
);

scenario(
  'failFast fails requests at once, but only if no node responds',
  async (cluster, connect) => {
    const client = connect({ failFast: true });
    await client.set('/a', '1');
    const { address } = await client.admin.status();
    await cluster.kill('abc'.indexOf(address[0]));
    await client.set('/a', '2');

    await cluster.kill(0, 1, 2);
    await cluster.sleep(50);
    const { nowMs } = cluster.world;
    const calls = [
      client.get('/a'),
      client.set('/a', '3'),
      client.keys('k').next(),
      client.lock('/l'),
    ];
    for (const error of await Promise.all(calls.map(errorOf)))
      expect(error).toMatchObject({ code: 'ERR_UNREACHABLE', effect: 'none' });
    expect(cluster.world.nowMs).toBe(nowMs);

    const opened = client.open({ timeoutMs: 60_000 });
    const followed = client.follow('/a').next();
    await cluster.sleep(10_000);
    await cluster.start(0, 1, 2);
    await opened;
    expect((await followed).value.get('/a').text()).toBe('2');
  },
);

scenario(
  'an idempotent request whose response is lost has an unknown effect',
  async (cluster, connect) => {
    const client = connect();
    await client.open();
    const setting = errorOf(client.admin.logLevel('debug'));
    await cluster.sleep(0.1);
    await cluster.kill(0, 1, 2);
    expect(await setting).toMatchObject({ code: 'ERR_UNREACHABLE', effect: 'unknown' });
  },
);

scenario('a loss that nothing listens to causes a warning', async (cluster, connect) => {
  const warnings = collectWarnings();
  const [careless, careful] = [connect(), connect()];
  const instance = { address: '10.0.0.1:80' };
  const signals = [(await careful.grant(2000)).lost, (await careful.register('b', instance)).lost];
  await (await careless.grant(2000)).release();
  await careless.register('a', instance);
  const service = await careless.service('a');
  await cluster.kill(0, 1, 2);
  await cluster.sleep(3000);
  expect(warnings).toEqual([]);

  await cluster.bootstrapAgain();
  await cluster.sleep(15_000);
  expect(signals.map(({ reason }) => reason.code)).toEqual(['ERR_NO_LEASE', 'ERR_WRONG_CLUSTER']);
  expect(service.pick().address).toBe(instance.address);
  expect(warnings.splice(0).sort()).toEqual([
    expect.stringMatching(
      /^The instances of service a are no longer updated: .* belongs to cluster/,
    ),
    expect.stringMatching(/^a 10-0-0-1-80 is no longer registered: .* belongs to cluster/),
  ]);

  await connect().grant(2000);
  await cluster.kill(0, 1, 2);
  await cluster.sleep(3000);
  expect(warnings).toEqual([expect.stringMatching(/^A lease is lost/)]);
});

scenario('a client notices that all data directories were reverted', async (cluster, connect) => {
  const warnings = collectWarnings();
  const client = connect();
  await client.set('/a', 'old');
  await cluster.sleep(1000);
  cluster.saveEarlierState();
  for (let i = 0; i < 50; i++) await client.set('/a', 'lost');
  const lock = await client.lock('/lock', { lengthMs: 600_000 });
  await client.register('web', { address: '10.0.0.1:80' });
  const watching = errorOf(client.watch('/a').next());
  const following = client.follow('/a');
  await following.next();
  const reloaded = following.next();
  await cluster.sleep(200);
  await cluster.kill(0, 1, 2);
  await cluster.revert();

  expect(await watching).toMatchObject({ code: 'ERR_COMPACTED' });
  expect((await reloaded).value.get('/a').text()).toBe('old');
  expect((await client.get('/a', { local: true })).text()).toBe('old');
  expect(lock.isLost).toBe(true);
  expect(warnings).toEqual([expect.stringMatching(/^The cluster went back from revision/)]);
  await cluster.sleep(10_000);
  const [instance] = await client.walk('/service/web/*').toArray();
  expect(instance.revision).toBeLessThan(lock.token);
});

scenario(
  'releasing a lock from before a revert spares its next holder',
  async (cluster, connect) => {
    collectWarnings();
    const [first, second] = [connect(), connect()];
    await Promise.all([first.nop(), second.nop()]);
    await cluster.sleep(1000);
    cluster.saveEarlierState();
    for (let i = 0; i < 30; i++) await first.nop();
    const old = await first.lock('/lock', { lengthMs: 20_000 });
    await cluster.sleep(200);
    await cluster.kill(0, 1, 2);
    await cluster.revert();
    await cluster.untilServing();
    await cluster.sleep(1500);
    expect(old.isLost).toBe(true);

    let lease = await second.grant(20_000);
    while (lease.id < old.lease.id) lease = await second.grant(20_000);
    expect(lease.id).toBe(old.lease.id);
    await old.release();
    await old.lease.release();
    expect(await second.renew(lease)).toBeGreaterThan(0);
  },
);

scenario(
  'a background client keeps dialling after a permanent refusal',
  async (cluster, connect) => {
    const client = connect({ background: true });
    await client.open();
    await cluster.sleep(1000);
    cluster.saveEarlierState();
    await cluster.kill(0, 1, 2);
    await cluster.bootstrapAgain();
    await cluster.sleep(10_000);
    expect(await errorOf(client.open())).toMatchObject({ code: 'ERR_WRONG_CLUSTER' });
    await cluster.kill(0, 1, 2);
    await cluster.revert();
    await cluster.sleep(20_000);
    expect(client.isConnected).toBe(true);
  },
);
