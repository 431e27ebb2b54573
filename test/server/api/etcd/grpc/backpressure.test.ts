// @slow
import { expect, test } from 'vitest';
import { limits } from '../../../../../src/base/index.ts';
import {
  ACK,
  data,
  frame,
  message,
  PING,
  reset,
  windowUpdate,
} from '../../../../protocol/http2/support.ts';
import { FakeEtcd } from '../fake-server.ts';
import { RawClient } from './support.ts';

const key = 'a';
const budget = 200_000;
const createFake = () =>
  new FakeEtcd({
    clientBudget: { input: budget, requests: budget, results: budget, responses: budget },
  });

test('serves more puts and gets at once than fit into memory, beside a keep-alive', async () => {
  const fake = createFake();
  const client = new RawClient(fake);
  fake.node.holdsWrites = true;
  const puts = Array.from({ length: 10 }, () =>
    client.open('put', { key, value: new Uint8Array(20_000) }),
  );
  const keepAlive = client.open('leaseKeepAlive', { id: 1n });
  await fake.clock.quiet();
  expect(fake.node.heldWrites).toHaveLength(3);
  expect(client.frames).toContainEqual(expect.stringContaining(`DATA ${keepAlive} `));
  const calls = [...puts, ...Array.from({ length: 50 }, () => client.open('range', { key }))];
  fake.node.holdsWrites = false;
  fake.node.releaseWrites();
  await fake.clock.quiet();
  expect(calls.map((id) => client.status(id))).toEqual(calls.map(() => '0'));
  client.transport.onClosed();
  expect(fake.server.memory.usedBytes).toBe(0);
});

test('refuses calls only when too many wait, and still serves other connections', async () => {
  const fake = createFake();
  const [flooder, other] = [new RawClient(fake), new RawClient(fake)];
  fake.node.holdsWrites = true;
  const ids = Array.from({ length: 400 }, () => flooder.open('put', { key }));
  const read = other.open('range', { key });
  await fake.clock.quiet();
  expect([flooder.status(ids[150]), flooder.status(ids[399]), other.status(read)]).toEqual([
    undefined,
    '8',
    '0',
  ]);
});

test('resets a stream that is not read only when its memory is needed, and keeps the connection', async () => {
  const fake = createFake();
  const client = new RawClient(fake, 1000);
  fake.write({ a: 'x'.repeat(30_000), b: 'x'.repeat(90_000) });
  const unread = client.open('range', { key });
  await fake.clock.advance(10 * limits.stallMs);
  expect(fake.log).toEqual([]);
  const slow = client.open('range', { key: 'b' });
  for (let i = 0; i < 100; i++) {
    await fake.clock.advance(500);
    client.write(windowUpdate(slow, 1000));
  }
  expect(client.frames).toContain(`RST ${unread} INTERNAL_ERROR`);
  expect([client.status(slow), client.isCut]).toEqual(['0', false]);
  expect(fake.log).toEqual([expect.stringContaining('192.0.2.1')]);
});

/** The keys need more than the memory for results, and the values more than that for responses. */
function createFilledFake(streams = 2 ** 25): FakeEtcd {
  const fake = new FakeEtcd({ clientBudget: { results: 100_000, responses: budget, streams } });
  for (let i = 0; i < 1000; i += 100)
    fake.write(
      Object.fromEntries(Array.from({ length: 100 }, (_, j) => [`a${i + j}`, 'x'.repeat(500)])),
    );
  return fake;
}

const allKeys = { key, rangeEnd: 'b' };

test.each([
  ['rangeStream', allKeys, 'window'],
  ['rangeStream', allKeys, 'socket'],
  ['rangeStream', { ...allKeys, sortTarget: 'MOD' }, 'window'],
  ['snapshot', {}, 'window'],
  ['watch', { createRequest: { ...allKeys, startRevision: 1 } }, 'window'],
  ['watch', { createRequest: { ...allKeys, startRevision: 1 } }, 'socket'],
])(
  'waits for readers of %s %j that pause by their %s, and serves others',
  async (name, request, by) => {
    const fake = createFilledFake();
    const clients = [0, 1].map(() => new RawClient(fake, by === 'window' ? 1000 : 2 ** 30));
    if (by === 'socket') for (const client of clients) client.pauseSocket();
    const calls = clients.flatMap((client) =>
      [0, 1].map(() => ({ client, id: client.open(name, request) })),
    );
    await fake.clock.advance(5 * limits.stallMs);
    const other = new RawClient(fake, 2 ** 30);
    const read = other.open('range', allKeys);
    await fake.clock.quiet();
    expect(other.status(read)).toBe('0');
    for (const { client, id } of calls) {
      client.resumeSocket();
      client.write(windowUpdate(id, 2 ** 29));
    }
    await fake.clock.quiet();
    expect(calls.map(({ client, id }) => client.status(id))).toEqual(
      calls.map(() => (name === 'watch' ? undefined : '0')),
    );
    expect(fake.server.memory.stallDisconnectCount).toBe(0);
    expect(fake.server.memory.pausedStreams.usedBytes).toBe(0);
  },
);

test('holds one small message for a paused RangeStream, and frees it with the connection', async () => {
  const fake = createFilledFake();
  const client = new RawClient(fake);
  client.open('rangeStream', allKeys);
  await fake.clock.advance(limits.stallMs);
  const { pausedStreams, pools } = fake.server.memory;
  expect(pausedStreams.usedBytes).toBeGreaterThan(0);
  expect(pausedStreams.usedBytes).toBeLessThan(2 * limits.etcdRangeMessageBytesMin);
  expect([pools.requests, pools.results, pools.responses].map((it) => it.usedBytes)).toEqual([
    0, 0, 0,
  ]);
  client.transport.onClosed();
  expect(fake.server.memory.usedBytes).toBe(0);
});

test('resets only the paused streams that exceed half of the memory for streams', async () => {
  const fake = createFilledFake(400_000);
  const clients = Array.from({ length: 40 }, () => new RawClient(fake, 1000));
  for (const client of clients) client.open('rangeStream', allKeys);
  await fake.clock.advance(5 * limits.stallMs);
  const resetCount = clients.filter(({ frames }) =>
    frames?.includes('RST 1 INTERNAL_ERROR'),
  ).length;
  expect(resetCount).toBeGreaterThan(0);
  expect(resetCount).toBeLessThan(22);
  expect(fake.server.memory.pausedStreams.usedBytes).toBeLessThan(220_000);
});

test('disconnects a client that stops inside an admitted message, even if it renews leases', async () => {
  const fake = createFake();
  const [stalled, other] = [new RawClient(fake), new RawClient(fake)];
  stalled.write(data(stalled.open('put'), message(Buffer.alloc(budget)).subarray(0, 100)));
  const keepAlive = stalled.open('leaseKeepAlive');
  const put = other.open('put', { key, value: new Uint8Array(32_000) });
  await fake.clock.quiet();
  expect(other.status(put)).toBeUndefined();
  for (let ms = 0; ms < 2 * limits.stallMs; ms += 500) {
    stalled.send(keepAlive, 'leaseKeepAlive', { id: 1n });
    await fake.clock.advance(500);
  }
  expect([stalled.isCut, other.status(put)]).toEqual([true, '0']);
});

test('stops reading a stream whose responses are not read, and resumes it later', async () => {
  const fake = new FakeEtcd();
  const client = new RawClient(fake);
  const request = { createRequest: { key } };
  const id = client.open('watch', request);
  fake.write({ a: 'x'.repeat(2 ** 20) });
  await fake.clock.quiet();
  for (let i = 0; i < 3; i++) client.send(id, 'watch', request);
  expect(fake.server.waitCounter.waitCount).toBe(1);
  client.write(windowUpdate(id, 2 ** 21));
  await fake.clock.quiet();
  expect(fake.server.waitCounter.waitCount).toBe(4);
});

test('serves a call that arrives after the first GOAWAY', async () => {
  const fake = new FakeEtcd();
  const client = new RawClient(fake);
  client.transport.stopReadingRequests();
  await fake.clock.quiet();
  expect(client.transport.isIdle).toBe(false);
  const id = client.open('put', { key });
  client.write(frame(PING, ACK, 0, 'shutdown'));
  await fake.clock.quiet();
  expect([client.status(id), client.transport.isIdle]).toEqual(['0', true]);
});

test('does not truncate a response when a shutdown ends the streams', async () => {
  const fake = new FakeEtcd();
  const client = new RawClient(fake);
  for (const name of 'abc') fake.write({ [name]: 'x'.repeat(2 ** 19) });
  const [read, watch] = [client.open('range', { key, rangeEnd: 'z' }), client.open('watch')];
  await fake.clock.quiet();
  client.transport.end();
  client.write(windowUpdate(read, 2 ** 21));
  await fake.clock.quiet();
  expect([client.status(read), client.status(watch)]).toEqual(['0', '14']);
});

test('makes locks wait for the proposals of cancelled ones', async () => {
  const fake = createFake();
  const client = new RawClient(fake);
  fake.node.holdsWrites = true;
  for (let i = 0; i < 200; i++) client.write(reset(client.open('lock', { name: key, lease: 1n })));
  await fake.clock.quiet();
  expect(fake.node.heldWrites.length).toBeLessThan(50);
  fake.node.releaseWrites();
  expect(fake.server.memory.pools.requests.usedBytes).toBe(0);
});
