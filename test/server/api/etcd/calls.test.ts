import { expect, test } from 'vitest';
import { ClusterError, limits } from '../../../../src/base/index.ts';
import { FakeNode, otherId } from '../rpc/support/fake-node.ts';
import { FakeEtcd } from './fake-server.ts';

const key = '/a';
const watch = { createRequest: { key } };

test('rejects calls with code 14 until the API is enabled, and during an import', () => {
  const node = new FakeNode();
  node.found();
  const fake = new FakeEtcd({}, node);
  expect(fake.call('put', { key }).code).toBe(14);
  expect(fake.call('put', { key }).status).toContain('not enabled');
  node.apply({ kind: 'etcd', action: { kind: 'enable', historyBytesMax: 2 ** 20 } });
  expect(fake.call('range', { key }).status).toBe('ok');
  node.holdsReads = true;
  const waiting = fake.call('range', { key });
  node.apply({ kind: 'etcd', action: { kind: 'importBegin' } });
  node.releaseReads();
  for (const { code, status } of [waiting, fake.call('put', { key })]) {
    expect([code, status]).toEqual([14, expect.stringContaining('an import is in progress')]);
  }
});

test.each([
  ['ERR_OUTCOME_UNKNOWN', 'request timed out'],
  ['ERR_DISK_FAILED', 'request timed out'],
  ['ERR_NO_LEADER', 'no leader'],
  ['ERR_STOPPED', 'server stopped'],
  ['ERR_OVERLOADED', 'too many requests'],
  ['ERR_DISK_FULL', 'mvcc: database space exceeded'],
  ['ERR_QUOTA_EXCEEDED', 'mvcc: database space exceeded'],
] as const)('reports a write that fails with %s as "%s"', (code, status) => {
  const fake = new FakeEtcd();
  fake.node.failsWith = new ClusterError(code, '');
  expect(fake.call('put', { key }).status).toBe(status);
});

test.each([
  [limits.requestTimeoutMs, 'ERR_OVERLOADED', 'ok'],
  [limits.requestTimeoutMs, 'ERR_OUTCOME_UNKNOWN', 'request timed out'],
  [limits.etcdWriteWaitMs, 'ERR_OVERLOADED', 'too many requests'],
] as const)(
  'a write that the node gives up after %i ms with %s ends as "%s"',
  (ms, code, status) => {
    const fake = new FakeEtcd();
    fake.node.holdsWrites = true;
    const call = fake.call('put', { key });
    fake.clock.pass(ms);
    const [[, waiter]] = fake.node.heldWrites.splice(0);
    waiter.onFailed(new ClusterError(code, ''));
    fake.clock.runAll();
    fake.node.releaseWrites();
    expect(call.status).toBe(status);
  },
);

test('lets calls finish while the node stops, and then reports pending writes as unknown', () => {
  const fake = new FakeEtcd();
  const { node, connection } = fake;
  const stream = fake.call('watch', watch);
  expect(connection.hasOnlyLongLivedCalls).toBe(true);
  node.holdsWrites = true;
  const first = fake.call('put', { key });
  connection.rejectNewCalls();
  expect(fake.call('put', { key }).status).toBe('server stopped');
  expect(connection.hasOnlyLongLivedCalls).toBe(false);
  node.releaseWrites();
  expect([first.status, connection.hasOnlyLongLivedCalls, stream.status]).toEqual([
    'ok',
    true,
    'open',
  ]);
  connection.endAllCalls();
  expect(stream.status).toBe('server stopped');

  const other = { connection: fake.connect() };
  node.holdsWrites = true;
  node.holdsReads = true;
  const calls = [fake.call('put', { key }, other), fake.call('range', { key }, other)];
  fake.etcd.close();
  node.releaseWrites();
  expect(calls.map(({ status }) => status)).toEqual(['request timed out', 'server stopped']);
});

test('ends streams and rejects even serializable reads once the node has diverged', () => {
  const fake = new FakeEtcd();
  const stream = fake.call('watch', watch);
  fake.node.holdsWrites = true;
  const write = fake.call('put', { key });
  fake.node.diverge();
  expect(write.status).toBe('request timed out');
  for (const { code, status } of [stream, fake.call('range', { key, serializable: true })]) {
    expect([code, status]).toEqual([14, expect.stringContaining('differs')]);
  }
});

test('with hasleader, rejects calls at once and ends streams after 3 s without a leader', () => {
  const fake = new FakeEtcd();
  const { node, clock } = fake;
  const options = { requiresLeader: true };
  const [strict, lenient] = [fake.call('watch', watch, options), fake.call('watch', watch)];
  Object.assign(node, { leader: null, age: null });
  expect(fake.call('range', { key, serializable: true }, options).status).toBe('no leader');
  expect(fake.call('range', { key, serializable: true }).status).toBe('ok');
  clock.pass(limits.etcdLeaderlessMs - 500);
  Object.assign(node, { leader: otherId, age: 0 });
  clock.pass(500);
  Object.assign(node, { leader: null, age: null });
  clock.pass(limits.etcdLeaderlessMs - 500);
  expect(strict.status).toBe('open');
  clock.pass(1000);
  expect([strict.status, lenient.status]).toEqual(['no leader', 'open']);
});

test('with hasleader, a stream outlasts an election that takes as long as configured', () => {
  const fake = new FakeEtcd();
  const stream = fake.call('watch', watch, { requiresLeader: true });
  Object.assign(fake.node, { leader: null, age: null, timeoutScale: 5 });
  fake.clock.pass(14_000);
  expect(stream.status).toBe('open');
  fake.clock.pass(2000);
  expect(stream.status).toBe('no leader');
});

test('with hasleader, admits a stream during an election, but not after 3 s without a leader', () => {
  const fake = new FakeEtcd();
  const open = () => fake.call('watch', watch, { requiresLeader: true });
  Object.assign(fake.node, { leader: null, age: null });
  const resumed = open();
  expect(resumed.status).toBe('open');
  fake.clock.pass(limits.etcdLeaderlessMs + 1000);
  expect([resumed.status, open().status]).toEqual(['no leader', 'no leader']);
  Object.assign(fake.node, { leader: otherId, age: 0 });
  fake.clock.pass(1000);
  expect(fake.clock.timers).toBe(0);
  expect(open().status).toBe('open');
});

test('ends a stream at its deadline, and leaves no timer behind', () => {
  const fake = new FakeEtcd();
  const stream = fake.call('watch', watch, { timeoutMs: 100, requiresLeader: true });
  fake.clock.pass(100);
  expect(stream.code).toBe(4);
  expect(fake.clock.timers).toBe(0);
});

test('makes calls wait for the memory of a cancelled one until the node has completed it', () => {
  const fake = new FakeEtcd({ clientBudget: { requests: 100_000 } });
  fake.node.holdsWrites = true;
  const write = fake.call('put', { key, value: new Uint8Array(100_000) });
  write.input.cancel();
  const read = fake.call('range', { key });
  expect(read.status).toBe('open');
  expect(fake.call('leaseKeepAlive', { id: 1n }).responses).toHaveLength(1);
  expect(fake.call('range', { key }, { connection: fake.connect() }).status).toBe('ok');
  fake.node.releaseWrites();
  fake.clock.runAll();
  expect(write).toMatchObject({ status: 'request timed out', responses: [] });
  expect(read.responses).toMatchObject([{ kvs: [{ version: 1 }] }]);
});

test('ends unary calls at their deadlines, and never starts one that was still waiting', () => {
  const fake = new FakeEtcd({ clientBudget: { requests: 100_000 } });
  fake.node.holdsWrites = true;
  const request = { key, value: new Uint8Array(100_000) };
  const calls = [900, 300].map((timeoutMs) => fake.call('put', request, { timeoutMs }));
  fake.clock.pass(300);
  expect(calls.map(({ code }) => code)).toEqual([0, 4]);
  fake.clock.pass(600);
  expect(calls.map(({ code }) => code)).toEqual([14, 4]);
  fake.connection.close();
  expect(fake.server.memory.abandonedRequests.usedBytes).toBeGreaterThan(100_000);
  fake.node.releaseWrites();
  fake.clock.runAll();
  expect([fake.state.revision, fake.server.memory.usedBytes]).toEqual([2, 0]);
});

test('rejects streams beyond the memory of the node, until others end', () => {
  const fake = new FakeEtcd({ clientBudget: { streams: 400_000 } });
  const open = () => fake.call('leaseKeepAlive', {}, { connection: fake.connect() });
  const streams = Array.from({ length: 100 }, open);
  expect([streams[30].status, streams[99].status]).toEqual(['open', 'too many requests']);
  expect(fake.log).toEqual([expect.stringContaining('check clients for leaks')]);
  streams[0].input.cancel();
  expect(open().status).toBe('open');
});

test('fails only the call in which an exception is thrown', () => {
  const fake = new FakeEtcd({ shouldRethrow: false });
  const send = () => {
    throw new Error('a bug');
  };
  expect(fake.call('range', { key }, { send }).code).toBe(13);
  expect(fake.call('put', { key }, { send }).status).toBe('request timed out');
  expect(fake.server.errors.counts).toEqual([['etcd', 2]]);
  expect(fake.call('range', { key }).status).toBe('ok');
});

test('rejects a watch from a negative revision as etcd does', () => {
  const call = new FakeEtcd().call('watch', { createRequest: { key: 'a', startRevision: -1 } });
  const cancelReason = 'etcdserver: mvcc: required revision has been compacted';
  expect(call.responses).toMatchObject([
    { watchId: -1n, created: true, canceled: true, cancelReason },
  ]);
});
