// The differential test covers the semantics of KV. These tests cover what it cannot compare.
import { describe, expect, onTestFinished, test } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { decodeJson, methods } from '../../../../src/protocol/etcd/index.ts';
import { FakeEtcd } from './fake-server.ts';
import { bytes, EtcdNode } from './support.ts';

const key = '/a';
const all = { key: '\0', rangeEnd: '\0' };
const mebibyte = new Uint8Array(2 ** 20);

test('waits for the read barrier unless every operation is a serializable range', () => {
  const fake = new FakeEtcd();
  fake.node.holdsReads = true;
  const [stale, fresh] = [true, false].map((serializable) => ({
    requestRange: { key, serializable },
  }));
  const calls = [
    fake.call('range', { key, serializable: true }),
    fake.call('txn', { success: [stale] }),
    fake.call('range', { key }),
    fake.call('txn', { success: [stale], failure: [fresh] }),
    fake.call('txn', { compare: [{ key }] }),
  ];
  expect(calls.map(({ status }) => status)).toEqual(['ok', 'ok', 'open', 'open', 'open']);
  fake.node.releaseReads();
  fake.clock.runAll();
  expect(calls.every(({ status }) => status === 'ok')).toBe(true);
  expect(fake.node.proposed).toEqual([]);
});

test('logs the limit that a request exceeds, but not for every request', () => {
  const fake = new FakeEtcd();
  const value = new Uint8Array(limits.etcdRequestBytesMax);
  for (const request of [{ key, value }, { key, value }, { key: ' '.repeat(2000) }]) {
    expect(fake.call('put', request)).toMatchObject({ code: 3, status: 'request is too large' });
  }
  expect(fake.log).toEqual([
    expect.stringContaining('a request may have 1572864 bytes'),
    expect.stringContaining('the path of a key may have 4096 bytes'),
  ]);
});

test('reports an applied write as unknown if its results were compacted before the reply', () => {
  const fake = new FakeEtcd();
  const { node } = fake;
  node.holdsWrites = true;
  const call = fake.call('put', { key, prevKv: true });
  const [command, waiter] = node.heldWrites.splice(0)[0];
  const reply = node.apply(command);
  node.apply(command);
  node.apply({ kind: 'etcd', action: { kind: 'compact', revision: 3 } });
  waiter.onApplied(reply);
  expect(call.status).toBe('request timed out');
});

describe('long reads', () => {
  function createFilled(count: number) {
    const fake = new FakeEtcd();
    for (let i = 0; i < count; i++) fake.call('put', { key: `/${i}`, value: mebibyte });
    return fake;
  }

  test('run a few at a time, at the revision of their request, and do not delay short ones', () => {
    const fake = createFilled(5);
    const reads = Array.from({ length: 6 }, () =>
      fake.open('range', all, { connection: fake.connect() }),
    );
    let lastStatus = '';
    fake.open('deleteRange', all, { send: () => (lastStatus = reads[5].status) });
    let mostRunning = 0;
    for (let turn = 0; turn < 100; turn++) {
      const running = reads.filter(({ isSliced, status }) => isSliced && status === 'open');
      mostRunning = Math.max(mostRunning, running.length);
      if (running.includes(reads[0])) reads[0].input.cancel();
      fake.clock.turn();
    }
    expect(lastStatus).toBe('open');
    expect(mostRunning).toBe(limits.etcdLongReadsMax);
    expect(reads.map(({ responses }) => responses[0]?.kvs.length)).toEqual([
      undefined,
      5,
      5,
      5,
      5,
      5,
    ]);
  });

  test('wait while the node has too many unsent bytes, and displace a client that reads nothing', () => {
    const fake = createFilled(5);
    fake.unsent.usedBytes = fake.unsent.bytesMax + 1;
    fake.closeSlowestConnection = () => (fake.unsent.usedBytes = 0);
    const read = fake.call('range', all);
    expect(fake.call('range', { key: '/0' }).status).toBe('ok');
    fake.clock.pass(limits.etcdBacklogStallMs - 100);
    fake.clock.runAll();
    expect(read.status).toBe('open');
    fake.clock.pass(200);
    fake.clock.runAll();
    expect(read.responses[0].kvs.length).toBe(5);
  });

  test('are rejected beyond the size limit, as an unknown outcome if they also write', () => {
    const fake = createFilled(4);
    const success = Array(limits.etcdResponseBytesMax / 2 ** 22).fill({ requestRange: all });
    const read = fake.call('txn', { success });
    expect([read.code, read.status]).toEqual([8, expect.stringContaining('in pages')]);
    const write = fake.call('txn', { success: [...success, { requestPut: { key } }] });
    expect(write.status).toBe('request timed out');
    expect(fake.call('txn', { success: success.slice(1) }).status).toBe('ok');
  });

  test('have the same encoding as short ones, over both transports', async () => {
    const node = await EtcdNode.start();
    onTestFinished(() => node.stop());
    const client = node.grpc();
    const values = ['a', 'b', 'c', 'd', 'e'].map((letter) => letter.repeat(900_000));
    for (const [i, value] of [...values, '', 'x'].entries()) await client.put(`/${i}`, value);
    const summarise = (response) =>
      JSON.stringify(response, (name, it) => {
        if (name === 'value') return `${it.length} ${it[0]} ${it.at(-1)}`;
        return typeof it === 'bigint' ? `${it}` : it;
      });
    const kvs = [];
    for (let i = 0; i < 7; i++) kvs.push(...(await client.call('range', { key: `/${i}` })).kvs);
    const range = await client.call('range', { ...all, limit: 6 });
    expect(summarise(range.kvs)).toBe(summarise(kvs.slice(0, 6)));
    expect(range).toMatchObject({ count: 7, more: true, header: { revision: 8 } });

    const nested = {
      request_txn: { success: [{ request_range: { key: 'AA==', range_end: 'AA==' } }] },
    };
    const json = { success: [{ request_range: { key: 'eA==' } }, nested] };
    const overGrpc = await client.call(
      'txn',
      decodeJson(methods.txn.request, bytes(JSON.stringify(json))),
    );
    const body = await (await node.post('/v3/kv/txn', json)).text();
    expect(summarise(overGrpc.responses[1].responseTxn.responses[0].responseRange.kvs)).toBe(
      summarise(kvs),
    );
    expect(JSON.parse(body).succeeded).toBe(true);
    expect(summarise(decodeJson(methods.txn.response, bytes(body)))).toBe(summarise(overGrpc));
  });
});
