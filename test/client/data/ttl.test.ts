// Writes with a time to live. Each is one request, and one command in the log.
import { expect, it } from 'vitest';
import { utf8 } from '../../../src/base/index.ts';
import { count, create, put, when } from '../../../src/client/index.ts';
import { collectWarnings } from '../warnings.ts';
import { World } from '../world.ts';

const weekMs = 7 * 86_400_000;

async function connect() {
  const world = new World(1);
  const client = world.client();
  const revision = await client.set('/old', '5');
  const { guard } = await client.lock('/lock');
  return { world, node: world.nodes[0], client, revision, guard };
}

const writes = [
  ['set', (c) => c.set('/new', '', { ttl: '7d' })],
  ['a namespace', (c) => c.namespace('/new').setJson('/a', 1, { ttlMs: weekMs })],
  ['ifAbsent', (c) => c.set('/new', '', { ttl: '7d', ifAbsent: true })],
  ['ifRevision', (c, { revision }) => c.set('/old', '', { ttl: '7d', ifRevision: revision })],
  ['a guarded set', (c, { guard }) => c.set('/new', '', { ttl: '7d', guard })],
  ['createNumbered', (c) => c.createNumbered('/new/', '', { ttl: '7d' })],
  [
    'a guarded createNumbered',
    (c, { guard }) => c.createNumbered('/new/', '', { ttl: '7d', guard }),
  ],
  ['count', (c) => c.count('/new', 1, { ttl: '7d' })],
  ['a guarded count', (c, { guard }) => c.count('/new', 1, { ttl: '7d', guard })],
  ['a window that repairs', (c) => c.countInWindow('/old', 1, { ttl: '7d' })],
  ['a guarded window', (c, { guard }) => c.countInWindow('/old', 1, { ttl: '7d', guard })],
  ['put', (c) => c.transact({ ifTrue: [put('/new', '', { ttl: '7d' }), put('/order', '')] })],
  ['create', (c) => c.transact({ ifTrue: [create('/new/', '', { ttl: '7d' })] })],
  [
    'ifFalse',
    (c) =>
      c.transact({ compares: [when.absent('/old')], ifFalse: [count('/old', 1, { ttl: '7d' })] }),
  ],
];

it.each(writes)('%s takes one request and no lease', async (_, write) => {
  const { client, node, world, ...terms } = await connect();
  const before = world.cluster.state;
  node.requests.length = 0;
  await write(client, terms);
  const { appliedIndex, leases } = world.cluster.state;
  expect([node.requests.length, appliedIndex, leases.size]).toEqual([
    1,
    before.appliedIndex + 1,
    before.leases.size,
  ]);
  const files = await client.walk('/**').toArray();
  expect(files.flatMap(({ leftMs }) => leftMs ?? [])).toEqual([weekMs]);
});

it.each(writes)(
  '%s stores nothing if the cluster has not finished its upgrade',
  async (_, write) => {
    const { client, world, ...terms } = await connect();
    const before = { ...world.cluster.state, behaviourVersion: 8 };
    world.cluster.state = before;
    await expect(write(client, terms)).rejects.toMatchObject({
      code: 'ERR_UNKNOWN_VERB',
      effect: 'none',
    });
    expect(world.cluster.state.appliedIndex).toBe(before.appliedIndex);
  },
);

it('reports the time that is left, which update keeps and a plain set removes', async () => {
  const { client, world } = await connect();
  await client.set('/a', '1', { ttl: '1m' });
  world.cluster.state = { ...world.cluster.state, clusterTime: 20_000 };
  await client.update('/a', () => '2');
  const readLeftMs = async () => [
    (await client.get('/a')).leftMs,
    (await client.stat('/a')).leftMs,
  ];
  expect(await readLeftMs()).toEqual([40_000, 40_000]);
  const revision = client.floor + 1;
  expect(await client.countInWindow('/a', 1, { ttl: '1h' })).toEqual({
    value: 3,
    revision,
    leftMs: 40_000,
  });
  const { results } = await client.transact({ ifTrue: [count('/a', 1, { ttl: '1h' })] });
  expect(results).toEqual([{ value: 4, revision: revision + 1, leftMs: 40_000 }]);
  await client.set('/a', '3');
  expect(await readLeftMs()).toEqual([undefined, undefined]);
});

it('gives an update its ttl, also if the body is unchanged', async () => {
  const { client } = await connect();
  for (const path of ['/old', '/new']) {
    const file = await client.update(path, () => '5', { ttl: '7d' });
    const { lease, leftMs, revision } = await client.get(path);
    expect([file.text(), file.lease, file.revision, leftMs]).toEqual([
      '5',
      lease,
      revision,
      weekMs,
    ]);
  }
});

it.each([
  ['fails', {}, { code: 'ERR_NO_LEASE', effect: 'none' }, undefined],
  ['with a ttl starts again', { ttl: '7d' }, { body: utf8('new') }, weekMs],
])('an update whose file expires meanwhile %s', async (_, options, outcome, leftMs) => {
  const { client, world } = await connect();
  await client.set('/a', 'old', { ttl: '1m' });
  const updater = (file) => {
    if (file === null) return 'new';
    world.cluster.state = { ...world.cluster.state, clusterTime: 61_000 };
    world.cluster.do({ kind: 'expireFiles', paths: ['/a'], wallSeconds: 0 });
    return 'changed';
  };
  expect(await world.outcomeAfter(1000, client.update('/a', updater, options))).toMatchObject(
    outcome,
  );
  const files = await client.walk('/a').toArray();
  expect(files.map((file) => file.leftMs)).toEqual(leftMs ? [leftMs] : []);
});

it.each([
  ['fails if the file had a lease', true, null],
  ['creates a permanent file again', false, 'new'],
])('an update whose file is deleted meanwhile %s', async (_, isLeased, text) => {
  const { client, world } = await connect();
  await client.set('/a', 'old', isLeased ? { lease: await client.grant(60_000) } : {});
  const updater = (file) => (file === null ? 'new' : client.delete('/a').then(() => 'changed'));
  await world.outcomeAfter(1000, client.update('/a', updater));
  expect(world.cluster.textAt('/a')).toBe(text);
});

it('does not let a later write overtake one with a ttl', async () => {
  const { client } = await connect();
  await Promise.all([client.set('/a', '', { ttl: '1m' }), client.delete('/a')]);
  expect(await client.get('/a')).toBeNull();
});

it.each(['cutAfter', 'cutBefore', 'unknownDone', 'twice'] as const)(
  'counts once in a window after the fault %s',
  async (fate) => {
    const { client, world } = await connect();
    world.fates('count', fate);
    const counted = await world.outcomeAfter(1000, client.countInWindow('/n', 1, { ttl: '1m' }));
    expect([counted, world.cluster.textAt('/n')]).toMatchObject([
      { value: 1, leftMs: 60_000 },
      '1',
    ]);
  },
);

it('gives a permanent counter the ttl of a count, and does not extend it', async () => {
  const warnings = collectWarnings();
  const { client } = await connect();
  await client.count('/old', 1);
  expect((await client.get('/old')).lease).toBe(0);
  await client.count('/old', 1, { ttl: '1m' });
  expect(await client.count('/old', 1, { ttl: '1h' })).toMatchObject({ value: 8 });
  expect([(await client.get('/old')).leftMs, warnings]).toEqual([60_000, []]);
});

it.each([undefined, {}, { ttl: '1m', guard: 0 }])(
  'rejects a window with the options %j',
  async (options) => {
    const { client } = await connect();
    await expect(client.countInWindow('/n', 1, options)).rejects.toThrow(TypeError);
  },
);

it('says that an expiry cannot be renewed or revoked', async () => {
  const { client } = await connect();
  await client.set('/a', '', { ttl: '1m' });
  const { lease } = await client.get('/a');
  await expect(client.renew(lease)).rejects.toThrow('write the file again');
  await expect(client.revoke(lease)).rejects.toThrow('delete the file');
});

it.each([
  [{ ttl: '367d' }, 'from "1s" to "366d"'],
  [{ ttl: '999ms' }, 'from "1s" to "366d"'],
  [{ ttlMs: 31_622_400_001 }, 'from 1000 to 31622400000'],
  [{ ttl: 60 }, 'with a unit'],
  [{ ttl: '1m', ttlMs: 5000 }, 'only one of'],
  [{ ttl: '1m', lease: 5 }, 'lease'],
])('rejects %j in every call, and sends nothing', async (options, message) => {
  const { client, node } = await connect();
  node.requests.length = 0;
  for (const write of [client.set, client.createNumbered, put, create])
    await expect((async () => write('/a', '', options))()).rejects.toThrow(message);
  for (const write of [client.count, client.countInWindow, count])
    await expect((async () => write('/a', 1, options))()).rejects.toThrow(message);
  expect(node.requests).toEqual([]);
});
