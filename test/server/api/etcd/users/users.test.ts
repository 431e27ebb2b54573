import { expect, it, onTestFinished, vi } from 'vitest';
import { emptyMembership } from '../../../../../src/base/index.ts';
import { connect } from '../../../../../src/client/connect/index.ts';
import { encodeStartsReport } from '../../../../../src/protocol/index.ts';
import { startProgram } from '../../../../cli/program.ts';
import { nodeTls, pemFiles } from '../../../../support/certificates.ts';
import { findFreeAddresses } from '../../../../support/free-addresses.ts';
import { until } from '../../../../support/until.ts';
import { nodeB, TestPeer } from '../../../peer/websocket/support.ts';
import { addUsers, appKeys, enableAuth, startNode } from './support.ts';

const denied = { code: 'ERR_ACCESS_DENIED' };

it('ends the streams of a client that stops being an operator, before they see the change @slow', async () => {
  const node = await startNode();
  const root = node.grpc();
  await addUsers(root);
  const expectCutOff = async (secret: string, change: () => Promise<unknown>) => {
    const client = await node.native(secret);
    const outcome = client
      .wait('/ctl/etcd-auth/**', (await client.revision()) + 1)
      .catch((error) => error);
    await client.get('/ctl/etcd-auth/status');
    await change();
    expect(await outcome).toMatchObject(denied);
    await expect(client.get('/ctl/etcd-auth/status')).rejects.toMatchObject(denied);
  };
  await expectCutOff('', () => root.call('authEnable'));
  await root.logIn('root', 'root-pw');
  await root.call('userGrantRole', { user: 'alice', role: 'root' });
  await expectCutOff('alice:alice-pw', () =>
    root.call('userRevokeRole', { name: 'alice', role: 'root' }),
  );
});

it('cancels a watch that loses its permission, and invalidates tokens with the password', async () => {
  const node = await startNode({}, { logLevel: 'info' });
  const root = await enableAuth(node.grpc());
  const alice = await node.grpc().logIn('alice', 'alice-pw');
  const watch = alice.stream('watch').send({ createRequest: appKeys });
  expect(await watch.next()).toMatchObject({ canceled: false });
  await root.call('roleRevokePermission', { role: 'app', ...appKeys });
  expect((await watch.next()).cancelReason).toContain('permission denied');
  await root.call('userChangePassword', { name: 'alice', password: 'new-pw' });
  expect(await watch.ended).toMatchObject({ code: 16 });
  await expect(alice.get('/app/a')).rejects.toThrow('invalid auth token');
  await expect(alice.logIn('alice', 'alice-pw')).rejects.toThrow('authentication failed');
  const { token } = (await alice.logIn('alice', 'new-pw')).headers;
  await expect(
    alice.call('userList', {}, { token: token.replace('alice', 'root') }),
  ).rejects.toThrow('invalid auth token');
  await until(() => /user:root.*auth setPassword/.test(node.log.join('')));
  expect(node.log.join('')).not.toMatch(/-pw|\$2b\$/);
});

it('accepts a token with the prefix Bearer, in gRPC and JSON @slow', async () => {
  const node = await startNode();
  const { token } = (await enableAuth(node.grpc())).headers;
  for (const [credential, isValid] of [
    [`Bearer ${token}`, true],
    [`Bearer x${token}`, false],
  ] as const) {
    const headers = { authorization: credential };
    const outcome = await node
      .grpc()
      .call('userList', {}, headers)
      .catch((error) => error);
    expect(outcome).toMatchObject(
      isValid ? { users: expect.arrayContaining(['root']) } : { code: 16 },
    );
    expect((await node.post('/v3/auth/user/list', {}, headers)).status).toBe(isValid ? 200 : 401);
  }
});

it('reports that the role root may read and write all keys', async () => {
  const client = (await startNode()).grpc();
  await expect(client.call('roleGet', { role: 'root' })).rejects.toThrow('role name not found');
  await client.call('roleAdd', { name: 'root' });
  expect((await client.call('roleGet', { role: 'root' })).perm).toEqual([
    { permType: 'READWRITE', key: '', rangeEnd: '\0' },
  ]);
});

it('expires a token that is not used @slow', async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  onTestFinished(() => void vi.useRealTimers());
  const node = await startNode({}, { server: { etcdTokenTtlMs: 60_000 } });
  const { headers } = await enableAuth(node.grpc());
  const useAfter = (ms: number) => {
    vi.setSystemTime(Date.now() + ms);
    return node.grpc().call('userList', {}, headers);
  };
  await useAfter(50_000);
  await useAfter(50_000);
  await expect(useAfter(61_000)).rejects.toThrow('invalid auth token');
});

it('keeps secrets working, hides users from readers, and stays closed after auth disable @slow', async () => {
  const node = await startNode({ secret: 'the-secret', readOnlySecret: 'the-reader' });
  const operator = await node.grpc().logIn('root', 'the-secret');
  await addUsers(operator);
  await operator.call('authEnable');
  const alice = await node.grpc().logIn('alice', 'alice-pw');
  await (await node.native('alice:alice-pw')).set('/etcd/app/a=', 'native');
  expect(await alice.get('/app/a')).toBe('native');
  const reader = await node.native('the-reader');
  expect(await reader.get('/etcd/app/a=')).not.toBeNull();
  await expect(reader.get('/ctl/etcd-auth/users/root')).rejects.toMatchObject(denied);
  const { said, exit } = startProgram([
    'doozer',
    '-a',
    `doozer:?ca=${node.daemon.address}&sk=root:root-pw`,
    'access',
  ]);
  await exit;
  expect(said.output).toMatch(/alice +yes +app\n.*app +read and write prefix "\/app\/"/s);
  await operator.call('authDisable');
  await expect(alice.get('/app/a')).rejects.toThrow('invalid auth token');
  await expect(node.grpc().get('/app/a')).rejects.toThrow('user name is empty');
});

it('identifies users by certificate, and tells them from nodes with the same CA @slow', async () => {
  const node = await startNode({ tls: nodeTls('node', 'ca', true) });
  const root = await enableAuth(node.grpc());
  const user = 'doozer test node-b';
  await root.call('userAdd', { name: user, options: { noPassword: true } });
  await root.call('userGrantRole', { user, role: 'app' });
  const tenant = node.grpc(pemFiles('node-b', 'ca'));
  await tenant.put('/app/a', '1');
  await expect(tenant.put('/other', '1')).rejects.toThrow('permission denied');
  await expect(node.grpc(pemFiles('client', 'ca')).get('/app/a')).rejects.toThrow(
    'permission denied',
  );
  expect(await (await node.native()).get('/etcd/app/a=')).not.toBeNull();
  for (const name of ['node-b', 'elsewhere', 'client']) {
    const client = await connect({
      addresses: [node.daemon.address],
      tls: pemFiles(name, 'ca'),
      client: 'doozerd',
    });
    await expect(client.get('/etcd/app/a='), name).rejects.toMatchObject(denied);
    await client.close();
  }
});

it('admits a node without a secret only at an address that root has added @slow', async () => {
  const node = await startNode();
  const root = await enableAuth(node.grpc());
  const attach = [node.daemon.address];
  await expect(startNode({}, { attach })).rejects.toThrow('etcdctl member add');
  await expect(startNode({}, { attach, isReplica: true })).rejects.toMatchObject(denied);
  const [listen] = await findFreeAddresses(1);
  await root.call('memberAdd', { peerUrls: [`http://${listen}`], isLearner: true });
  const candidate = await connect({ addresses: attach, client: 'doozerd', sessionLengthMs: null });
  onTestFinished(() => candidate.close());
  const [nodeId] = (await candidate.admin.members()).membership.voters;
  const move = {
    nodeId,
    address: listen,
    clusterName: 'local',
    lineage: null,
    seenAt: null,
  };
  await expect(candidate.admin.join(move)).rejects.toMatchObject(denied);
  const learner = await startNode({ listen }, { attach });
  expect((await learner.grpc().call('userList', {}, root.headers)).users).toEqual([
    'alice',
    'root',
  ]);
});

it('closes the peer link that a non-member has opened before auth enable @slow', async () => {
  const node = await startNode();
  const outsider = await new TestPeer(nodeB, { clusterName: 'local' }).start();
  const client = await connect({ addresses: [node.daemon.address] });
  const id = await client.self();
  await client.close();
  outsider.report = encodeStartsReport({
    ...{ own: [], yours: null, waitingElsewhere: null },
    ...{ isElsewhere: false, isReverted: false, isInDoubt: false, isWaiting: false },
    ...{ term: 0, membershipAt: { term: 0, index: 0 }, membership: emptyMembership },
    revertReport: {
      reverts: { count: 0, after: { term: 0, index: 0 } },
      lastPosition: { term: 0, index: 0 },
      hasRunUnconfirmed: false,
    },
  });
  outsider.links.setPeers(new Map([[id, node.daemon.address]]));
  await until(() => node.log.some((line) => line.includes(nodeB) && line.includes('link up')));
  expect(outsider.links.connectedPeers()).toEqual([id]);
  await enableAuth(node.grpc());
  await until(() => outsider.links.lastErrorFor(id)?.includes('authentication is enabled'));
  expect(outsider.links.connectedPeers()).toEqual([]);
});

it('enables authentication with a replica only if the nodes have a peer secret @slow', async () => {
  const startReplica = async (overrides: object) => {
    const { daemon } = await startNode({}, overrides);
    return startNode({}, { ...overrides, attach: [daemon.address], isReplica: true });
  };
  await expect((await startReplica({})).grpc().call('authEnable')).rejects.toThrow(
    'DOOZERD_PEER_SECRET',
  );
  const replica = await startReplica({ secrets: { rw: 'for-peers', ro: '', isPeerOnly: true } });
  await enableAuth(replica.grpc());
  const alice = await replica.grpc().logIn('alice', 'alice-pw');
  await alice.put('/app/a', '1');
  await expect(alice.put('/other', '1')).rejects.toThrow('permission denied');
  await expect(replica.grpc().get('/app/a')).rejects.toThrow('user name is empty');
});

it('rejects names, passwords and hashes that it cannot store', async () => {
  const client = (await startNode()).grpc();
  await expect(client.call('roleAdd', { name: 'x'.repeat(70_000) })).rejects.toThrow(
    'may have 250',
  );
  await expect(client.call('userAdd', { name: 'a', password: 'é'.repeat(37) })).rejects.toThrow(
    '72 bytes',
  );
  const hashedPassword = btoa(`$2a$31$${'a'.repeat(53)}`);
  await expect(client.call('userAdd', { name: 'a', hashedPassword })).rejects.toThrow(
    'cost of at most',
  );
});
