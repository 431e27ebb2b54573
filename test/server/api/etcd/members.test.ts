import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { etcdErrors } from '../../../../src/protocol/etcd/index.ts';
import { OperatorCall } from '../../../../src/server/api/etcd/cluster/operator-call.ts';
import { Node } from '../../../../src/server/node/node.ts';
import { findFreeAddresses } from '../../../support/free-addresses.ts';
import { eventually, until } from '../../../support/until.ts';
import { EtcdNode, type GrpcClient, startEtcdCluster } from './support.ts';

const fails = (call: Promise<unknown>, error: object) => expect(call).rejects.toMatchObject(error);
const list = async (client: GrpcClient) =>
  (await client.call('memberList', { linearizable: true })).members;
const ownId = async (client: GrpcClient) => (await client.call('status')).header.memberId;

/** Repeats a call that the cluster refuses while a member is slow. One that timed out may still complete. */
const retry = (call: () => Promise<unknown>, errorOnceDone = etcdErrors.memberNotFound) =>
  until(() =>
    call().then(
      () => true,
      ({ message }) => message === errorOnceDone.message,
    ),
  );

async function start(options = {}, overrides = {}) {
  const node = await EtcdNode.start(options, { promoteAfterMs: 50, ...overrides });
  onTestFinished(() => node.stop(true));
  return node;
}

async function addNode(through: EtcdNode, isLearner: boolean) {
  const [listen] = await findFreeAddresses(1);
  const { member } = await through
    .grpc()
    .call('memberAdd', { peerUrls: [`http://${listen}`], isLearner });
  const node = await start({ listen }, { attach: [through.daemon.address] });
  return { id: member.id, node, client: node.grpc() };
}

describe('a single member', () => {
  let node: EtcdNode;
  let client: GrpcClient;
  beforeAll(async () => {
    node = await EtcdNode.start({ secret: 'a-long-enough-secret' });
    client = await node.grpc().logIn('root', 'a-long-enough-secret');
    await list(client);
  });
  afterAll(() => node.stop());

  test('lists a reservation as unstarted, and keeps its quorum', async () => {
    const peerUrls = ['http://127.0.0.1:1'];
    const results = await Promise.allSettled(
      [1, 2, 3].map(() => client.call('memberAdd', { peerUrls })),
    );
    expect(results.flatMap((it) => it.reason ?? [])).toMatchObject([
      etcdErrors.peerUrlExists,
      etcdErrors.peerUrlExists,
    ]);
    const { id } = results.find((it) => it.value).value.member;
    expect(await list(client)).toContainEqual({
      id,
      name: '',
      peerUrls,
      clientUrls: [],
      isLearner: false,
    });
    await client.put('a', 'b');
    await fails(client.call('moveLeader', { targetId: id }), etcdErrors.badTransferee);
    const { members } = await client.call('memberUpdate', { id, peerUrls: ['https://[::1]:2'] });
    expect(members.find((it) => it.id === id).peerUrls).toEqual(['https://[::1]:2']);
    expect((await client.call('memberRemove', { id })).members).toHaveLength(1);
    await fails(client.call('memberRemove', { id }), etcdErrors.memberNotFound);
    expect(node.log.join()).toContain(`remove member ${id.toString(16)}`);
  });

  test.each([[], ['a:1'], ['http://a'], ['http://a:1/b'], ['http://a:65536'], ['http://a\nb:1']])(
    'rejects the peer URL %j',
    (...peerUrls) => fails(client.call('memberAdd', { peerUrls }), etcdErrors.memberBadUrls),
  );

  test('can be neither removed nor promoted', async () => {
    const id = await ownId(client);
    await fails(client.call('memberRemove', { id }), etcdErrors.notEnoughStarted);
    await fails(client.call('memberPromote', { id }), etcdErrors.memberNotLearner);
  });

  test.each([
    'memberAdd',
    'memberRemove',
    'memberUpdate',
    'memberPromote',
    'moveLeader',
    'hash',
    'hashKv',
  ])('denies %s to a client that may only read', (name) =>
    fails(node.grpc().call(name), etcdErrors.userNameEmpty),
  );

  test('limits the reservations, also over JSON @slow', async () => {
    const add = (port) =>
      node
        .post(
          '/v3/cluster/member/add',
          { peerURLs: [`http://127.0.0.1:${port}`] },
          { authorization: client.headers.token },
        )
        .then((it) => it.json());
    for (let port = 1; port < limits.membersMax; port++)
      expect((await add(port)).members).toHaveLength(port + 1);
    expect(await add(100)).toMatchObject({
      code: 9,
      message: expect.stringContaining('at most 64'),
    });
  });
});

test('a learner keeps its reserved id, and takes no empty slot until it is promoted', async () => {
  const first = await start();
  const native = await first.native();
  await native.set('/ctl/cal/1', '', { ifAbsent: true });
  const { client, id } = await addNode(first, true);
  await until(async () => (await native.admin.members()).membership.parked.length === 1);
  expect((await list(client)).find((it) => it.id === id).isLearner).toBe(true);
  expect(await ownId(client)).toBe(id);
  await fails(client.put('a', 'b'), etcdErrors.notSupportedForLearner);
  expect((await client.call('range', { key: 'a', serializable: true })).count).toBe(0);
  await retry(() => client.call('memberPromote', { id }), etcdErrors.memberNotLearner);
  expect((await native.admin.members()).membership.voters).toHaveLength(2);
  await client.put('a', 'b');
});

test.each(['the leader', 'itself'])(
  'a learner has left when %s confirms its removal',
  async (via) => {
    const first = await start();
    const native = await first.native();
    const { client, id } = await addNode(first, true);
    await (via === 'itself' ? client : first.grpc()).call('memberRemove', { id });
    expect((await native.admin.members()).membership.learners).toEqual([]);
  },
);

describe('a reservation that is removed while its node joins', () => {
  async function reserve() {
    const first = await start();
    const [listen] = await findFreeAddresses(1);
    const client = first.grpc();
    const { member } = await client.call('memberAdd', { peerUrls: [`http://${listen}`] });
    const native = await first.native();
    return {
      first,
      listen,
      remove: () => client.call('memberRemove', { id: member.id }),
      listLearners: async () => (await native.admin.members()).membership.learners,
    };
  }

  function runBefore(prototype, method, action) {
    const original = prototype[method];
    const spy = vi.spyOn(prototype, method).mockImplementationOnce(async function (...args) {
      await action(this);
      return original.apply(this, args);
    });
    onTestFinished(() => spy.mockRestore());
  }

  test('keeps the node out if the removal commits first', async () => {
    const { first, listen, listLearners, remove } = await reserve();
    runBefore(Node.prototype, 'changeMembership', remove);
    const joining = start({ listen }, { attach: [first.daemon.address] });
    await expect(joining).rejects.toThrow('permanently removed');
    expect(await listLearners()).toEqual([]);
  });

  test('removes the node if the join commits first', async () => {
    const { listen, listLearners, remove } = await reserve();
    runBefore(OperatorCall.prototype, 'tryCommit', ({ context }) =>
      context.node.changeMembership({ kind: 'add', id: 'A'.repeat(16), address: listen }, null),
    );
    await remove();
    expect(await listLearners()).toEqual([]);
  });
});

test('a removed leader exits, and its address stays out until it is added again @slow', async () => {
  const first = await start();
  const firstId = await ownId(first.grpc());
  const { client, id, node } = await addNode(first, false);
  await until(async () => !(await client.call('status')).isLearner);
  await retry(() => client.call('memberRemove', { id: firstId }));
  await expect(first.daemon.stopped).rejects.toThrow('permanently removed');
  expect(await list(client)).toMatchObject([{ id }]);
  expect((await (await node.native()).admin.health()).emptySlots).toEqual([]);

  const { address } = first.daemon;
  const restart = () => start({ listen: address }, { attach: [node.daemon.address] });
  await expect(restart()).rejects.toThrow('permanently removed');
  const { member } = await client.call('memberAdd', { peerUrls: [`http://${address}`] });
  const again = (await restart()).grpc();
  await until(async () => (await ownId(again)) === member.id);
});

test('S4: a transfer of leadership that reaches its deadline has an unknown outcome', async () => {
  const first = await start();
  const { client, id } = await addNode(first, false);
  await until(async () => !(await client.call('status')).isLearner);
  const spy = vi.spyOn(Node.prototype, 'transferLeadership').mockReturnValue(new Promise(() => {}));
  onTestFinished(() => spy.mockRestore());
  const move = () => first.grpc().call('moveLeader', { targetId: id }, { 'grpc-timeout': '200m' });
  // On a slow machine, the deadline can pass before the transfer starts.
  await eventually(() => fails(move(), { code: 2, message: etcdErrors.timedOut.message }));
});

test('with one of three voters down, only that one can be removed', async () => {
  const { nodes, stop } = await startEtcdCluster();
  onTestFinished(stop);
  const [, liveId, deadId] = await Promise.all(nodes.map((node) => ownId(node.grpc())));
  await nodes[2].stop(true);
  const natives = await Promise.all([nodes[0].native(), nodes[1].native()]);
  const isNoticed = ({ members, role }) =>
    role === 'leader' && members.some(({ silentMs }) => silentMs > limits.memberAvailableMs);
  await until(async () =>
    (await Promise.all(natives.map((it) => it.admin.health()))).some(isNoticed),
  );
  const client = nodes[0].grpc();
  await until(() =>
    client.call('memberRemove', { id: liveId }).then(
      () => false,
      ({ message }) => message === etcdErrors.unhealthy.message,
    ),
  );
  await retry(() => client.call('memberRemove', { id: deadId }));
  expect(await list(client)).toHaveLength(2);
});
