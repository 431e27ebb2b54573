// `count` with a `ttl`, with one request and on a cluster that needs several.
import { describe, expect, it } from 'vitest';
import { isSingleFileLease } from '../../../src/core/tree/index.ts';
import { collectWarnings } from '../warnings.ts';
import { World } from '../world.ts';

async function connect(behaviourVersion: number) {
  const world = new World(1);
  const [node] = world.nodes;
  node.behaviourVersion = behaviourVersion;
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

describe.each([
  { version: 7, kind: 'expiringCount', first: ['expiringCount'] },
  { version: 6, kind: 'transact', first: ['transact', 'grant', 'transact'] },
] as const)('under behaviour version $version', ({ version, kind, first }) => {
  it('sets the expiry once, and needs one request for an existing counter', async () => {
    const { client, node, listLeases } = await connect(version);
    const app = client.namespace('/app');
    const created = await app.count('/n', -2, { ttl: '1m' });
    const next = await app.count('/n', 5, { ttlMs: 5000 });
    expect([created, next]).toEqual([
      { value: -2, revision: next.revision - 1 },
      { value: 3, revision: client.floor },
    ]);
    expect(node.requests.map((request) => request.kind)).toEqual([...first, kind]);
    expect(listLeases()).toEqual([[60_000, '/app/n']]);
  });

  it('leaves one lease after concurrent first counts', async () => {
    const { client, listLeases } = await connect(version);
    const counts = await Promise.all([1, 2, 3, 4].map(() => client.count('/n', 1, { ttl: '1m' })));
    expect(counts.map(({ value }) => value).sort()).toEqual([1, 2, 3, 4]);
    expect(listLeases()).toEqual([[60_000, '/n']]);
  });

  it('leaves no lease after a rejection', async () => {
    const { client, listLeases } = await connect(version);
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
      const { client, world, listLeases } = await connect(version);
      world.fates(kind, ...(version === 6 ? ['answer' as const] : []), fate);
      expect(await world.outcomeAfter(1000, client.count('/n', 1, { ttl: '1m' }))).toMatchObject({
        value: 1,
      });
      expect([world.cluster.textAt('/n'), listLeases()]).toEqual(['1', [[60_000, '/n']]]);
    },
  );
});

it('counts in steps if the node rejects the request', async () => {
  const { client, node, listLeases } = await connect(7);
  node.refuse = ({ kind }) => (kind === 'expiringCount' ? 'ERR_UNKNOWN_VERB' : null);
  expect((await client.count('/n', 1, { ttl: '1m' })).value).toBe(1);
  expect(listLeases()).toEqual([[60_000, '/n']]);
});

it('grants another lease if the first has expired before its use', async () => {
  const { client, node, world, listLeases } = await connect(6);
  node.refuse = (request) =>
    request.kind === 'transact' && request.ifFalse.length > 0 && world.of('grant').length === 1
      ? 'ERR_NO_LEASE'
      : null;
  expect((await client.count('/n', 1, { ttl: '1s' })).value).toBe(1);
  expect(listLeases()).toEqual([[1000, '/n']]);
});

it.each([
  [{ ttl: '60' }, 'a duration with a unit'],
  [{ ttl: '2d' }, 'from "1s" to "24h"'],
  [{ ttlMs: 5 }, 'ttlMs'],
  [{ ttl: '1m', ttlMs: 5000 }, 'only one of'],
])('ignores %j with a warning, as earlier releases did', async (options, message) => {
  const warnings = collectWarnings();
  const { client } = await connect(7);
  await client.count('/n', 1, options);
  expect((await client.get('/n')).lease).toBe(0);
  expect(warnings).toEqual([expect.stringMatching(message)]);
});
