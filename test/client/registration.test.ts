// A registration keeps its file and lease in place through outages and interference.
import { describe, expect, it } from 'vitest';
import { createPrng, utf8 } from '../../src/base/index.ts';
import type { InstanceOptions } from '../../src/client/index.ts';
import { unknownOwnAddresses } from '../../src/client/services/instance-address.ts';
import { ActiveRegistration, validateInstance } from '../../src/client/services/registration.ts';
import type { Path } from '../../src/core/paths/index.ts';
import { parseInstance } from '../../src/core/services/index.ts';
import { collectWarnings } from './warnings.ts';
import { codeOf, outcomeOf, World } from './world.ts';

const file = '/service/web/i-7';
const web = { address: '10.0.0.5:8080', id: 'i-7' };
const lengthMs = 10_000;

async function registered(world = new World(), seed = 1) {
  const client = world.client({}, seed);
  const registration = await client.register('web', web);
  await world.settle();
  return { world, client, cluster: world.cluster, registration };
}

const leaseOf = ({ cluster }: World, path = file): number =>
  cluster.state.files.get(path as Path)?.lease ?? 0;

/** The maximum jitter before a rewrite, since other instances may have lost their leases too. */
const spreadMs = lengthMs / 3 + 100;

describe('a registration', () => {
  it('writes nothing while idle', async () => {
    const { cluster, world } = await registered();
    const { revision } = cluster;
    const index = cluster.state.appliedIndex;
    await world.clock.advance(60_000);
    expect(world.of('keepAlive').length).toBeGreaterThan(15);
    expect([cluster.revision, cluster.state.appliedIndex]).toEqual([revision, index]);
    expect(JSON.parse(cluster.textAt(file) ?? '')).toEqual({ address: web.address });
  });

  it('masks a password in a reported reason', async () => {
    const { cluster, registration, world } = await registered();
    registration.report('failing', `no reply from postgres://app:${'x'.repeat(300)}@db`);
    await world.settle();
    expect(JSON.parse(cluster.textAt(file) ?? '').reason).toBe(
      'no reply from postgres://app:(hidden)@db',
    );
  });

  it('keeps a large file readable whatever it reports, or refuses to register it', async () => {
    const world = new World();
    const client = world.client();
    const withMeta = (bytes: number) => ({ ...web, meta: { a: 'x'.repeat(bytes) } });
    await expect(client.register('web', withMeta(16_300))).rejects.toThrow('more than 16384 bytes');
    const registration = await client.register('web', withMeta(16_200));
    registration.report('failing', 'é'.repeat(200), { portTaken: true });
    await world.settle();
    expect(parseInstance(utf8(world.cluster.textAt(file)))).toMatchObject({
      state: 'failing',
      reason: expect.stringMatching(/^é+$/),
    });
  });

  it('writes reported changes, and coalesces them to the latest', async () => {
    const { cluster, registration, world } = await registered();
    const { revision } = cluster;
    registration.report('failing', 'GET /: 503');
    await world.settle();
    expect(JSON.parse(cluster.textAt(file) ?? '')).toMatchObject({
      state: 'failing',
      reason: 'GET /: 503',
    });
    registration.report('passing');
    registration.report('failing');
    registration.report('passing');
    registration.move('10.0.0.6:8080');
    await world.settle();
    expect(cluster.textAt(file)).toBe('{"address":"10.0.0.6:8080"}');
    expect(cluster.revision).toBe(revision + 2);
    expect(() => registration.move('db')).toThrow('use IP:PORT');
  });

  it('renews its existing lease after an outage of any length @slow', async () => {
    const { cluster, registration, world } = await registered();
    const { revision } = cluster;
    const lease = leaseOf(world);
    for (const node of world.nodes) node.die();
    await world.clock.advance(3_600_000);
    expect(registration.lost.aborted).toBe(false);
    for (const node of world.nodes) node.mood = 'up';
    const before = world.of('keepAlive').length;
    await world.clock.advance(3000);
    expect(
      world
        .of('keepAlive')
        .slice(before)
        .flatMap(({ leases }) => leases),
    ).toContain(lease);
    await world.clock.advance(60_000);
    expect([cluster.revision, leaseOf(world)]).toEqual([revision, lease]);
  });

  it('retries writes after temporary rejections', async () => {
    const { cluster, registration, world } = await registered();
    const [node] = world.nodes;
    for (const code of ['ERR_DISK_FULL', 'ERR_OVERLOADED', 'ERR_OUTCOME_UNKNOWN'] as const) {
      if (node !== undefined) node.refuse = ({ kind }) => (kind === 'set' ? code : null);
      registration.report('failing', code);
      await world.clock.advance(30_000);
      if (node !== undefined) node.refuse = () => null;
      await world.clock.advance(10_000);
      expect(cluster.textAt(file)).toContain(code);
    }
  });

  it('warns once while a full quota keeps it from being written', async () => {
    const warnings = collectWarnings();
    const world = new World();
    const setRefusal = (code) => {
      for (const node of world.nodes) node.refuse = ({ kind }) => (kind === 'set' ? code : null);
    };
    setRefusal('ERR_QUOTA_EXCEEDED');
    const registering = world.client().register('web', web);
    await world.clock.advance(30_000);
    expect(warnings).toEqual([expect.stringMatching(/web i-7 cannot be written.*QUOTA/)]);
    setRefusal(null);
    await world.clock.advance(10_000);
    await registering;
    expect(world.cluster.paths('/service/web/')).toEqual([file]);
  });

  it('is removed at once when it closes, although the cluster is full', async () => {
    const { cluster, registration, world } = await registered();
    for (const node of world.nodes) {
      node.refuse = ({ kind }) => (kind === 'set' ? 'ERR_QUOTA_EXCEEDED' : null);
    }
    await registration.close();
    expect(cluster.paths('/service/web/')).toEqual([]);
  });

  it('is rewritten after its lease is lost, with a jitter of up to a third of the length', async () => {
    const world = new World();
    const all = Array.from({ length: 30 }, async (_, i) =>
      world.client({}, i + 1).register('web', { address: `10.0.0.${i + 1}:80` }),
    );
    await Promise.all(all);
    await world.clock.advance(100);
    world.cluster.revokeAllLeases();
    expect(world.cluster.paths('/service/web/')).toEqual([]);
    const backAt = new Set<number>();
    const startMs = world.clock.now();
    let restored = 0;
    while (restored < 30 && world.clock.now() < startMs + 20_000) {
      await world.clock.advance(100);
      const now = world.cluster.paths('/service/web/').length;
      if (now > restored) backAt.add(world.clock.now());
      restored = now;
    }
    expect(restored).toBe(30);
    expect(backAt.size).toBeGreaterThan(10);
    expect(world.clock.now() - startMs).toBeLessThan(lengthMs / 3 + spreadMs);
  });

  it('moves to a new lease before one from an earlier epoch expires', async () => {
    const { cluster, world } = await registered();
    const old = leaseOf(world);
    cluster.leftMs = () => 6000;
    const took = await world.clock.runUntil(() => leaseOf(world) !== old, 20_000);
    expect(took).toBeLessThan(lengthMs / 3 + spreadMs);
    cluster.leftMs = (length) => length;
    expect(leaseOf(world)).toBeGreaterThan(0);
    const { revision } = cluster;
    await world.clock.advance(30_000);
    expect(cluster.revision).toBe(revision);
  });

  it('restores its file after a deletion or an overwrite', async () => {
    const { cluster, world } = await registered();
    const lease = leaseOf(world);
    for (const interfere of [
      () => cluster.delete(file),
      () => cluster.set(file, 'by hand'),
      // The same body without the lease would never expire.
      () => cluster.set(file, `{"address":"${web.address}"}`),
    ]) {
      interfere();
      await world.settle();
      expect(cluster.textAt(file)).toBe(`{"address":"${web.address}"}`);
      expect(leaseOf(world)).toBe(lease);
    }
  });

  it('restores its file even if the deletion event was compacted', async () => {
    const { cluster, world } = await registered();
    const [node] = world.nodes;
    node?.die();
    cluster.delete(file);
    cluster.oldest = cluster.nop();
    if (node !== undefined) node.mood = 'up';
    await world.clock.advance(5000);
    expect(cluster.textAt(file)).toBe(`{"address":"${web.address}"}`);
  });

  it('chooses a new id when another program registers with the same one', async () => {
    const { cluster, registration, world } = await registered();
    const other = await world.client({}, 2).register('web', web);
    await world.settle();
    expect(other.id).toBe('i-7');
    expect(registration.id).toMatch(/^i-7-[0-9a-z]{4}$/);
    expect(cluster.paths('/service/web/')).toEqual([file, `/service/web/${registration.id}`]);
    const { revision } = cluster;
    await world.clock.advance(30_000);
    expect(cluster.revision).toBe(revision);
  });

  it('does not take the id of an instance at another address, or of a static one', async () => {
    const { world } = await registered();
    const elsewhere = await world.client({}, 2).register('web', { ...web, address: '10.0.0.6:80' });
    expect(elsewhere.id).toMatch(/^i-7-/);
    world.cluster.set('/service/db/i-7', '{"address":"10.0.0.5:8080","static":true}');
    expect((await world.client({}, 3).register('db', web)).id).toMatch(/^i-7-/);
  });

  it('reuses its id after the program restarts', async () => {
    const world = new World();
    const { client } = await registered(world);
    const old = leaseOf(world);
    // Disconnect the first client, as in a crash.
    world.nodes[0]?.cut();
    void client.close();
    const again = await world.client({}, 2).register('web', web);
    expect(again.id).toBe('i-7');
    expect(leaseOf(world)).not.toBe(old);
  });

  it('reports draining before it deregisters, and then aborts its `lost` signal', async () => {
    const { client, cluster, registration } = await registered();
    const from = cluster.events.length;
    await Promise.all([registration.close(), registration.close()]);
    expect(cluster.events.slice(from).map(({ kind }) => kind)).toEqual(['set', 'delete']);
    expect(Buffer.from(cluster.events[from]?.body ?? []).toString()).toContain('draining');
    expect(registration.lost.reason).toMatchObject({ code: 'ERR_STOPPED' });
    registration.report('failing');
    await client.close();
    expect(cluster.textAt(file)).toBe(null);
  });

  it('is removed when its client is closed', async () => {
    const { client, cluster, registration } = await registered();
    await client.close();
    expect(cluster.textAt(file)).toBe(null);
    expect(registration.lost.aborted).toBe(true);
  });

  it('fails if its client is closed before it is stored', async () => {
    const world = new World(0);
    const client = world.client();
    const registering = outcomeOf(client.register('web', web));
    await world.settle();
    await client.close();
    await world.settle();
    expect(registering.of()).toMatchObject({ code: 'ERR_STOPPED' });
  });

  it('closes within four seconds when the cluster does not respond', async () => {
    const { registration, world } = await registered();
    for (const node of world.nodes) node.mood = 'frozen';
    expect(await world.outcomeAfter(4000, registration.close())).toBe(undefined);
  });

  it('can be cancelled while waiting for the cluster, and closed while waiting to be rewritten', async () => {
    const world = new World();
    for (const node of world.nodes) node.die();
    const client = world.client();
    const end = new AbortController();
    const waiting = codeOf(client.register('web', web, { signal: end.signal }));
    await world.clock.advance(60_000);
    end.abort();
    expect(await waiting).toBe('ERR_CANCELLED');
    for (const node of world.nodes) node.mood = 'up';
    const registration = await outcome(world, client.register('web', web));
    world.cluster.revokeAllLeases();
    await world.clock.advance(3400);
    await outcome(world, registration.close());
    await world.clock.advance(10_000);
    expect(world.cluster.textAt(file)).toBe(null);
  });

  it('is lost with ERR_ACCESS_DENIED when it loses write permission', async () => {
    const { registration, world } = await registered();
    for (const node of world.nodes) node.refuse = () => 'ERR_ACCESS_DENIED';
    registration.report('failing');
    await world.settle();
    expect(registration.lost.reason).toMatchObject({ code: 'ERR_ACCESS_DENIED' });
  });

  it('leaves no lease behind when it is rejected', async () => {
    const world = new World();
    for (const node of world.nodes) {
      node.refuse = ({ kind }) => (kind === 'set' ? 'ERR_ACCESS_DENIED' : null);
    }
    const client = world.client();
    expect(await codeOf(client.register('web', web))).toBe('ERR_ACCESS_DENIED');
    await world.settle();
    const leases = [...world.cluster.state.leases.entries()].map(([, { lengthMs }]) => lengthMs);
    expect(leases).not.toContain(lengthMs);
  });

  it('shares keep-alive requests with the other registrations of its client @slow', async () => {
    const world = new World();
    const client = world.client();
    const registrations = Array.from({ length: 200 }, (_, i) =>
      client.register('web', { address: `10.0.${i >> 8}.${i & 255}:80` }),
    );
    await outcome(world, Promise.all(registrations));
    const before = world.of('keepAlive').length;
    await world.clock.advance(30_000);
    expect(world.of('keepAlive').length - before).toBeLessThan(40);
    expect(world.cluster.paths('/service/web/')).toHaveLength(200);
  });
});

async function outcome<T>(world: World, promise: Promise<T>): Promise<T> {
  let isOver = false;
  void promise.finally(() => {
    isOver = true;
  });
  await world.clock.runUntil(() => isOver, 20_000);
  return promise;
}

describe('an invalid or cancelled registration', () => {
  it.each<[string, Partial<InstanceOptions>, string]>([
    ['Web', {}, 'as in "web"'],
    ['a_b', {}, 'as in "a-b"'],
    ['web', { id: '-' }, '"-" is not a valid name for an instance'],
    ['web', { address: 'db:80' }, 'use IP:PORT'],
    ['web', { address: 'http://10.0.0.5:80' }, 'use IP:PORT'],
    ['web', { ports: { metrics: 0 } }, '"ports" must be'],
    ['web', { lengthMs: 10 }, 'lengthMs must be from 1000'],
    ['web', { meta: { all: 'x'.repeat(20_000) } }, 'more than 16384 bytes'],
  ])('is rejected: %s %j', async (service, options, message) => {
    const world = new World();
    const registering = world.client().register(service, { ...web, ...options });
    await expect(registering).rejects.toThrow(message);
    expect(world.of('set')).toEqual([]);
  });

  it('ends immediately if its signal is already aborted', async () => {
    const world = new World();
    const parts = {
      clock: world.clock,
      prng: createPrng(1),
      keepAlives: { add() {}, remove() {} },
      leases: { async release() {} },
      ownAddresses: unknownOwnAddresses,
    };
    const instance = validateInstance('web', { address: '10.0.0.5:80' });
    const registered = new ActiveRegistration(
      world.client(),
      parts,
      'web',
      instance,
      () => '10.0.0.5:80',
    );
    const started = registered.startCancellable('Cannot register web', AbortSignal.abort());
    await expect(started).rejects.toMatchObject({ code: 'ERR_CANCELLED' });
    expect(registered.lost.aborted).toBe(true);
  });
});
