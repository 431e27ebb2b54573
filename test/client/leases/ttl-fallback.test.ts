// A `ttl` below behaviour version 9, where it takes a lease.
import { describe, expect, it } from 'vitest';
import { put } from '../../../src/client/index.ts';
import { isSingleFileLease } from '../../../src/core/tree/index.ts';
import { collectWarnings } from '../warnings.ts';
import { outcomeOf, World } from '../world.ts';

async function connect() {
  const world = new World(1);
  world.cluster.state = { ...world.cluster.state, behaviourVersion: 8 };
  const [node] = world.nodes;
  const client = world.client();
  await client.set('/else', '');
  node.requests.length = 0;
  /** Returns the length and the files of each lease, apart from sessions. */
  const listLeases = () =>
    [...world.cluster.state.leases.entries()]
      .filter(([, lease]) => lease.session === null || isSingleFileLease(lease))
      .map(([, { lengthMs, files }]) => [lengthMs, ...[...files.entries()].map(([path]) => path)]);
  return { world, node, client, listLeases };
}

const kind = 'expiringCount';

describe('set with a ttl', () => {
  it('renews its own lease, also in a namespace, until the time changes', async () => {
    const shop = (await connect()).client.namespace('/shop');
    const leases = [];
    for (const options of [{ ttl: '1h' }, { ttl: '1h' }, { ttl: '60m' }, { ttl: '2h' }, {}]) {
      await shop.set('/a', '', options);
      leases.push((await shop.get('/a')).lease);
    }
    expect(leases.slice(1).map((lease, i) => Math.sign(lease - leases[i]))).toEqual([1, 0, 1, -1]);
  });

  it('does not adopt the lease of a running program', async () => {
    const { client } = await connect();
    const lease = await client.grant(60_000);
    await client.set('/held', '', { lease });
    await client.set('/held', '', { ttl: '1m' });
    await lease.release();
    expect(await client.get('/held')).not.toBeNull();
  });

  it('leaves no lease after a failed condition', async () => {
    const { client, listLeases } = await connect();
    await expect(client.set('/else', '', { ifAbsent: true, ttl: '1m' })).rejects.toMatchObject({
      code: 'ERR_REV_MISMATCH',
    });
    expect(listLeases()).toEqual([]);
  });

  it.each([
    (client) => client.set('/a', '', { ttl: '25h' }),
    (client) => client.createNumbered('/a/', '', { ttl: '1m' }),
    (client) => client.transact({ ifTrue: [put('/a', '', { ttl: '1m' })] }),
  ])('advises the upgrade for what a lease cannot do: %s', async (write) => {
    const { client, world } = await connect();
    await expect(write(client)).rejects.toThrow('"doozer finish-upgrade"');
    expect(world.cluster.paths('/a')).toEqual([]);
  });
});

describe('count with a ttl', () => {
  it('sets the expiry once, and needs one write for an existing counter', async () => {
    const { client, node, listLeases } = await connect();
    const app = client.namespace('/app');
    const created = await app.count('/n', -2, { ttl: '1m' });
    const next = await app.count('/n', 5, { ttlMs: 5000 });
    expect([created, next]).toEqual([
      { value: -2, revision: next.revision - 1 },
      { value: 3, revision: client.floor },
    ]);
    expect(node.requests.map((request) => request.kind)).toEqual(['stat', kind, 'stat', kind]);
    expect(listLeases()).toEqual([[60_000, '/app/n']]);
  });

  it.each([
    ['a reset', (client) => client.set('/n', '0')],
    ['a late decrement', (client) => client.count('/n', -1)],
  ])('warns once of a counter that is permanent after %s', async (_, write) => {
    const warnings = collectWarnings();
    const { client, node, listLeases } = await connect();
    for (const _ of [1, 2]) await client.count('/fine', 1, { ttl: '1m' });
    await write(client);
    await client.count('/n', 1, { ttl: '1m' });
    expect(warnings).toEqual([expect.stringMatching(/"\/n" does not expire.*countInWindow/)]);
    expect(listLeases()).toEqual([[60_000, '/fine']]);
    node.requests.length = 0;
    await client.count('/n', 1, { ttl: '1m' });
    expect(node.count('stat')).toBe(0);
  });

  it('gives a permanent counter one lease, and loses no concurrent count in a window', async () => {
    const { client, world, listLeases } = await connect();
    await client.set('/app/n', '10');
    const counts = await Promise.all(
      [2, 3, 4, 5].map((seed) =>
        world.client({}, seed).namespace('/app').countInWindow('/n', 1, { ttl: '1m' }),
      ),
    );
    expect(counts.map(({ value }) => value).sort()).toEqual([11, 12, 13, 14]);
    expect(listLeases()).toEqual([[60_000, '/app/n']]);
  });

  it('returns the time that is left of a window, without extending it', async () => {
    const { client, node, world, listLeases } = await connect();
    const count = () => client.countInWindow('/n', 1, { ttlMs: 60_000 });
    expect(await count()).toEqual({ value: 1, revision: client.floor, leftMs: 60_000 });
    world.cluster.leftMs = () => 1234;
    expect(await count()).toMatchObject({ value: 2, leftMs: 1234 });
    expect(node.of('keepAlive').map(({ renew }) => renew)).toEqual([false]);
    node.refuse = ({ kind }) => (kind === 'keepAlive' ? 'ERR_ACCESS_DENIED' : null);
    expect(await count()).toMatchObject({ value: 3, leftMs: 60_000 });
    expect(listLeases()).toEqual([[60_000, '/n']]);
  });

  it('leaves one lease after concurrent first counts', async () => {
    const { client, listLeases } = await connect();
    const counts = await Promise.all([1, 2, 3, 4].map(() => client.count('/n', 1, { ttl: '1m' })));
    expect(counts.map(({ value }) => value).sort()).toEqual([1, 2, 3, 4]);
    expect(listLeases()).toEqual([[60_000, '/n']]);
  });

  it('leaves no lease after a rejection', async () => {
    const { client, listLeases } = await connect();
    await client.count('/n', 1);
    const codes = [];
    for (const [path, guard] of [
      ['/else/n', -1],
      ['/else', -1],
      ['/n', 0],
    ] as const)
      codes.push(await client.count(path, 1, { ttl: '1m', guard }).catch(({ code }) => code));
    expect(codes).toEqual(['ERR_NOT_DIRECTORY', 'ERR_BAD_ARGUMENT', 'ERR_REV_MISMATCH']);
    expect(listLeases()).toEqual([]);
  });

  it.each(['cutAfter', 'cutBefore', 'unknownDone', 'twice'] as const)(
    'counts once after the fault %s',
    async (fate) => {
      const { client, world, listLeases } = await connect();
      world.fates(kind, fate);
      expect(await world.outcomeAfter(1000, client.count('/n', 1, { ttl: '1m' }))).toMatchObject({
        value: 1,
      });
      expect([world.cluster.textAt('/n'), listLeases()]).toEqual(['1', [[60_000, '/n']]]);
    },
  );
});

it('does not make a file expire that is no counter', async () => {
  const { client, listLeases } = await connect();
  await expect(client.countInWindow('/else', 1, { ttl: '1m' })).rejects.toMatchObject({
    code: 'ERR_BAD_ARGUMENT',
  });
  expect(listLeases()).toEqual([]);
});

it('counts once and warns if other writes defeat every repair', async () => {
  const warnings = collectWarnings();
  const { client, node, world, listLeases } = await connect();
  await client.set('/n', '0');
  node.refuse = ({ kind }) => {
    if (kind === 'transact') world.cluster.set('/n', '5');
    return null;
  };
  expect((await client.countInWindow('/n', 1, { ttl: '1m' })).value).toBe(6);
  expect([warnings, listLeases()]).toEqual([[expect.stringMatching('other writes')], []]);
});

it.each([undefined, {}, { ttl: 60 }, { ttl: '1m', ttlMs: 5000 }, { ttl: '1m', guard: 0 }])(
  'rejects a window with the options %j',
  async (options) => {
    const { client } = await connect();
    await expect(client.countInWindow('/n', 1, options)).rejects.toThrow(TypeError);
  },
);

it('checks the expiry of one count at a time, and not after a denial', async () => {
  const { client, node } = await connect();
  const count = () => client.count('/n', 1, { ttl: '1m' });
  await Promise.all([count(), count(), count()]);
  expect(node.count('stat')).toBe(1);
  node.refuse = ({ kind }) => (kind === 'stat' ? 'ERR_ACCESS_DENIED' : null);
  expect([(await count()).value, (await count()).value, node.count('stat')]).toEqual([4, 5, 2]);
});

it('leaves a node at which counts time out, although it answers their checks', async () => {
  const { client, node, world } = await connect();
  node.mute = ({ kind }) => kind === 'expiringCount';
  for (const _ of [1, 2]) {
    outcomeOf(client.count('/n', 1, { ttl: '1m', timeoutMs: 100 }));
    await world.clock.advance(110);
  }
  await client.open();
  expect(node.hellos).toBe(2);
});

it.each([
  [{ ttl: '60' }, 'a duration with a unit'],
  [{ ttl: '2d' }, 'finish-upgrade'],
  [{ ttlMs: 5 }, 'ttlMs'],
  [{ ttl: '1m', ttlMs: 5000 }, 'only one of'],
])('rejects %j, and counts nothing', async (options, message) => {
  const { client } = await connect();
  await expect(client.count('/n', 1, options)).rejects.toThrow(message);
  expect(await client.get('/n')).toBeNull();
});
