// The differential test covers the semantics of KV. These tests cover what it cannot compare.
import { describe, expect, onTestFinished, test } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { decodeJson, methods, splitJson } from '../../../../src/protocol/etcd/index.ts';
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

  test('send the closing brackets of JSON without waiting again', () => {
    const parts: Uint8Array[] = [];
    const read = createFilled(1).call('range', all, {
      splitResponse: (message) => splitJson(methods.range.response, message),
      sendPart: (bytes) => void parts.push(bytes),
      hasCapacity: () => parts.every(({ length }) => length < mebibyte.length),
    });
    expect(read.status).toBe('ok');
    expect(JSON.parse(Buffer.concat(parts).toString()).kvs).toHaveLength(1);
  });

  test('are encoded as fast as the client reads, at the revision of their start', () => {
    const fake = createFilled(5);
    const read = fake.call('range', all, { capacity: 2 });
    expect(fake.call('deleteRange', all).status).toBe('ok');
    expect([read.status, read.partCount]).toEqual(['open', 2]);
    read.setCapacity(3);
    fake.clock.runAll();
    expect([read.status, read.responses[0].kvs.length]).toEqual(['ok', 5]);
    expect(fake.server.memory.usedBytes).toBe(0);
  });

  function createWithKeys(deps) {
    const fake = new FakeEtcd(deps);
    for (let i = 0; i < 20; i++)
      fake.write(Object.fromEntries(Array.from({ length: 100 }, (_, j) => [`/${i}/${j}`, ''])));
    return fake;
  }

  test('wait for memory before they start, and do not delay short ones', () => {
    const fake = createWithKeys({ clientBudget: { results: 100_000 } });
    const requestRange = { ...all, keysOnly: true };
    const first = fake.call('range', requestRange, { capacity: 0 });
    const later = [
      fake.call('range', requestRange),
      fake.call('txn', { success: [{ requestRange }] }),
    ];
    expect([fake.call('put', { key }).status, fake.call('range', { key }).status]).toEqual([
      'ok',
      'ok',
    ]);
    expect(later.map(({ status }) => status)).toEqual(['open', 'open']);
    first.input.cancel();
    fake.clock.runAll();
    expect(later.map(({ responses }) => responses[0].header.revision)).toEqual([22, 22]);
  });

  test('include the compares of a read-only transaction, which yield to other work', () => {
    const fake = createWithKeys({});
    const compare = Array(128).fill({ ...all, target: 'VERSION', version: 1 });
    const read = fake.open('txn', { compare });
    fake.write({ '/0/0': 'later' });
    expect(read.status).toBe('open');
    fake.clock.runAll();
    expect(read.responses).toMatchObject([{ succeeded: true, header: { revision: 21 } }]);
  });

  test('are rejected beyond the size limit, as an unknown outcome if they also write @slow', () => {
    const fake = createFilled(32);
    const success = Array(64).fill({ requestRange: all });
    const read = fake.call('txn', { success });
    expect([read.code, read.status]).toEqual([8, expect.stringContaining('in pages')]);
    const write = fake.call('txn', { success: [...success, { requestPut: { key } }] });
    expect(write.status).toBe('request timed out');
    expect(fake.call('txn', { success: success.slice(1) }, { capacity: 1 }).partCount).toBe(1);
  });

  test('have the same encoding as short ones, over both transports @slow', async () => {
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
