// A caller may change or reuse every argument as soon as the call returns.
import { describe, expect, it } from 'vitest';
import { count, create, put, when } from '../../src/client/index.ts';
import { begin, opened, outcomeOf, settle } from './world.ts';

describe('a buffer that is overwritten after the call', () => {
  const writes = {
    set: (client, body) => client.set('/d/a', body),
    'set with ifRevision': (client, body) => client.set('/d/a', body, { ifRevision: 1 }),
    create: (client, body) => client.createNumbered('/d/', body),
    lock: (client, body) => client.lock('/d', { body }),
    tryLock: (client, body) => client.tryLock('/d', { body }),
    campaign: (client, body) => client.campaign('/d', body),
    'a hand-built operation': (client, body) =>
      client.transact({ ifTrue: [{ ...put('/d/a', ''), body }] }),
  };

  it.each(Object.entries(writes))('does not change what %s writes', async (_, write) => {
    const { client, world } = begin();
    world.cluster.set('/d/a', 'old');
    const body = Buffer.from('first');
    const written = write(client, body);
    body.write('later');
    await written;
    expect(world.cluster.paths('/d/').map((path) => world.cluster.textAt(path))).toContain('first');
  });

  it('does not change a compare or an operation', async () => {
    const { client, world } = begin();
    world.cluster.set('/a', '1');
    const body = Buffer.from('1');
    const compares = [when.value('/a', '=', body)];
    const ifTrue = [put('/b', body), create('/c/', body)];
    body.write('2');
    await client.transact({ compares, ifTrue });
    const paths = ['/b', ...world.cluster.paths('/c/')];
    expect(paths.map((path) => world.cluster.textAt(path))).toEqual(['1', '1']);
  });
});

it('runs a transaction as it was at the call', async () => {
  const { client, world } = begin();
  const operation = put('/a', 'x');
  const [compares, ifTrue, ifFalse] = [[when.exists('/none')], [], [operation, count('/n', 1)]];
  const decided = client.transact({ compares, ifTrue, ifFalse });
  compares.length = 0;
  ifFalse.length = 0;
  operation.path = '/other';
  expect(await decided).toMatchObject({ succeeded: false, results: [{}, { value: 1 }] });
  expect(world.cluster.textAt('/a')).toBe('x');
});

describe('options that change after the call', () => {
  it('do not stop a lease from being kept alive', async () => {
    const { client, world } = begin();
    const options = { keep: true };
    const granted = client.grant(1000, options);
    options.keep = false;
    const lease = await granted;
    await world.clock.advance(1500);
    expect(lease.isLost).toBe(false);
  });

  it.each(['list', 'walk', 'lease'])('do not cancel %s()', async (method) => {
    const { client, world } = begin();
    world.cluster.set('/a');
    const argument = { list: '/', walk: '/*', lease: await client.grant(1000) }[method];
    const options = {};
    const result = client[method](argument, options);
    options.signal = AbortSignal.abort();
    expect(await (result.toArray?.() ?? result)).toBeTruthy();
  });

  it('do not change the lock that is resumed', async () => {
    const { client, world } = begin();
    const { lease, path, token } = await client.lock('/l');
    const noted = { path, token, lease: lease.id };
    const resumed = world.client().resumeLock(noted);
    noted.token = 0;
    expect(await resumed).toMatchObject({ path, token });
  });
});

it('sends the arguments of an admin request as they were at the call', async () => {
  const { client, node } = await opened();
  node.refuse = () => 'ERR_ACCESS_DENIED';
  const [nodeId, other] = ['A'.repeat(16), 'B'.repeat(16)];
  const [change, at] = [
    { kind: 'remove', id: nodeId },
    { index: 3, term: 1 },
  ];
  const [leases, command] = [[7], Uint8Array.of(1)];
  const lineage = { clusterId: 'C'.repeat(16), epoch: 1, epochId: '' };
  const joiner = { nodeId, address: 'n9:1', clusterName: 'local', lineage, seenAt: null };
  const { admin } = client;
  const outcomes = [
    admin.changeMembership(change, at),
    admin.leftOf(leases, false),
    admin.relay(command),
    admin.join(joiner),
  ].map(outcomeOf);
  [change.id, at.index, leases[0], command[0], lineage.epoch] = [other, 4, 8, 2, 2];
  await settle();
  expect(outcomes.map((outcome) => outcome.of().code)).toEqual(Array(4).fill('ERR_ACCESS_DENIED'));
  expect(node.of('change')).toMatchObject([
    { change: { id: nodeId }, ifMembershipAt: { index: 3 } },
  ]);
  expect(node.of('keepAlive')).toMatchObject([{ leases: [7] }]);
  expect([...node.of('relay')[0].command]).toEqual([1]);
  expect(node.of('join')).toMatchObject([{ lineage: { epoch: 1 } }]);
});
