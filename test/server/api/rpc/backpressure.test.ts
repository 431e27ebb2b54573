// @slow
// Tests that native and legacy clients wait for memory, and that only stalled ones are disconnected.
import { expect, test, vi } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { request as legacy } from './support/doozer.ts';
import { request, set } from './support/native.ts';
import { createServer } from './support/piped-clients.ts';

const mib = 1024 * 1024;
const budget = { input: mib, requests: mib, responses: mib };
const large = 'x'.repeat(100_000);
const tagged = (count, one) => Array.from({ length: count }, (_, i) => ({ ...one, tag: i + 1 }));
const kinds = ({ replies }) => replies.map(({ kind }) => kind);

const largeReads = [
  ['get', 'native', request('get', { path: '/a' })],
  ['walk', 'native', request('walk', { glob: '/*' })],
  ['wait', 'native', request('wait', { glob: '/a', rev: 1 })],
  ['watch', 'native', request('watch', { glob: '/a' })],
  ['transact', 'native', request('transact', { ifTrue: [{ kind: 'get', path: '/a' }] })],
  ['GET', 'legacy', legacy('GET', { path: '/a' })],
  ['WALK', 'legacy', legacy('WALK', { path: '/*', offset: 0 })],
  ['WAIT', 'legacy', legacy('WAIT', { path: '/a', rev: 1 })],
];

test.each(largeReads)(
  'N3: responses to %s are produced as they are read',
  async (_, protocol, one) => {
    const { clock, connect, node, server } = createServer(budget);
    node.found();
    node.set('/a', large);
    const [slow, leaving] = [connect(protocol), connect(protocol)];
    for (const client of [slow, leaving]) {
      client.isFrozen = true;
      client.request(tagged(40, one));
    }
    for (let round = 0; round < 40; round++) {
      await clock.advance(1000);
      expect(slow.unsentBytes + leaving.unsentBytes).toBeLessThan(1.25 * mib);
      expect(server.memory.usedBytes).toBeLessThan(2.5 * mib);
      if (round === 2) leaving.destroy();
      slow.read();
    }
    const served = slow.replies.filter(({ code, errCode }) => !code && !errCode);
    expect(new Set(served.map(({ tag }) => tag)).size).toBe(40);
    slow.destroy();
    await clock.quiet();
    expect(server.memory.usedBytes).toBe(0);
  },
);

test('frozen clients with many watches hold little, and later receive every event', async () => {
  const { clock, connect, node, pools } = createServer(budget);
  const clients = Array.from({ length: 3 }, () => connect());
  for (const client of clients) {
    client.request(tagged(30, request('watch', { glob: '/**', credits: 1000 })));
    client.isFrozen = true;
  }
  const revisions = [];
  for (let i = 0; i < 100; i++) {
    revisions.push(node.set('/a', 'x'.repeat(300)));
    await clock.advance(100);
  }
  expect(pools.responses.usedBytes).toBeLessThan(0.6 * mib);
  for (const client of clients) client.thaw();
  await clock.quiet();
  for (const { replies } of clients) {
    const events = replies.filter(({ tag }) => tag === 30).flatMap((reply) => reply.events);
    expect(events.map(({ revision }) => revision)).toEqual(revisions);
  }
});

test('frozen clients that fill the memory are disconnected and logged, and others are served', async () => {
  const { clock, connect, logged, node } = createServer(budget);
  node.set('/a', large.repeat(6));
  const clients = [connect('native', '127.0.0.2'), connect('native', '127.0.0.3'), connect()];
  for (const [i, client] of clients.entries()) {
    client.isFrozen = i < 2;
    client.request([request('get', { path: '/a' })]);
  }
  clients[2].request([set(2, '/b', 'x'), request('ping')]);
  await clock.quiet();
  expect(kinds(clients[2])).toEqual(['revision', 'pong']);
  await clock.advance(limits.stallMs + 1000);
  expect(kinds(clients[2])).toEqual(['revision', 'pong', 'value']);
  expect(clients.map(({ isClosed }) => isClosed)).toEqual([true, true, false]);
  expect(logged.map(({ from }) => from)).toEqual(['127.0.0.2', '127.0.0.3']);
});

test.each([
  ['native writes', 'native', set(0, '/a', large), 10],
  ['native reads', 'native', request('rev'), 500],
  ['legacy writes', 'legacy', legacy('SET', { path: '/a', value: large, rev: -1 }), 10],
  ['legacy reads', 'legacy', legacy('REV', {}), 500],
])('%s wait for memory, and are all served in order', async (_, protocol, one, count) => {
  const { clock, connect, node, pools, server } = createServer(budget);
  Object.assign(node, { holdsWrites: true, holdsReads: true });
  const clients = Array.from({ length: 8 }, () => connect(protocol));
  const requests = tagged(count, one);
  for (const client of clients) client.request(requests);
  await clock.advance(2 * limits.stallMs);
  expect(clients.every((client) => client.isPaused())).toBe(true);
  while (node.heldWrites.length + node.heldReads.length > 0) {
    expect(pools.requests.usedBytes).toBeLessThan(1.6 * mib);
    node.releaseWrites();
    node.releaseReads();
    await clock.quiet();
  }
  for (const client of clients) {
    expect(client.replies.map(({ tag }) => tag)).toEqual(requests.map(({ tag }) => tag));
    expect(client.isPaused()).toBe(false);
  }
  expect(server.memory.usedBytes).toBe(0);
});

test('keep-alives and health checks are served while every pool is full', async () => {
  const { clock, connect, node, server } = createServer(budget);
  const client = connect();
  node.holdsWrites = true;
  client.request([set(1, '/a', large)]);
  for (const stage of Object.keys(budget)) server.memory.open(null)[stage].charge(2 * mib);
  client.connection.onPartialMessage(100);
  expect(client.isPaused()).toBe(false);
  client.request([request('keepAlive', { leases: [1] }), request('ping'), request('status')]);
  client.request([request('rev')]);
  await clock.quiet();
  expect(kinds(client)).toEqual(['leases', 'pong', 'status']);
});

test('a client whose pings wait behind its requests hears from the node while that is ready', async () => {
  const { clock, connect, node, server } = createServer(budget);
  const client = Object.assign(connect(), { reportProgress: vi.fn() });
  server.memory.open(null).requests.charge(mib);
  client.request([set(1, '/a', large), request('ping')]);
  await clock.advance(4 * limits.pausedReportMs);
  expect(client.reportProgress).toHaveBeenCalledTimes(4);
  Object.assign(node, { leader: null, isLeading: false });
  await clock.advance(4 * limits.pausedReportMs);
  expect(client.reportProgress).toHaveBeenCalledTimes(4);
});

test('the node stops reading from a client that does not read even its pongs', async () => {
  const { clock, connect } = createServer(budget);
  const client = connect();
  client.isFrozen = true;
  let count = 0;
  for (; !client.isPaused() && count < 10_000; count++) {
    client.request([request('ping')]);
    await Promise.resolve();
  }
  expect(client.isPaused()).toBe(true);
  client.thaw();
  await clock.quiet();
  expect([client.replies.length, client.isPaused()]).toEqual([count, false]);
});

test('the writes of a closed connection count until they have an outcome', async () => {
  const { clock, connect, node, pools } = createServer(budget);
  node.holdsWrites = true;
  const client = connect();
  client.request([set(1, '/a', large)]);
  client.destroy();
  await clock.quiet();
  expect(pools.requests.usedBytes).toBeGreaterThan(large.length);
  node.releaseWrites();
  expect(pools.requests.usedBytes).toBe(0);
});

test('a batch of slow requests is handled in time slices, with the connection paused', () => {
  const { clock, connect, node } = createServer();
  const client = connect();
  node.onEtcdChange(() => clock.jump(limits.requestSliceMs / 2));
  client.request(tagged(3, set(0, '/a', 'x')));
  expect([node.proposed.length, client.isPaused()]).toEqual([2, true]);
  clock.turn();
  expect([node.proposed.length, client.isPaused()]).toEqual([3, false]);
});

test('watches beyond their memory are rejected, and the node reports that it is full', async () => {
  const { clock, connect, server } = createServer({ streams: mib });
  const clients = [connect(), connect()];
  for (const client of clients) client.request(tagged(500, request('watch', { glob: '/a' })));
  await clock.quiet();
  expect(clients[1].replies.at(-1)).toMatchObject({ code: 'ERR_OVERLOADED', effect: 'none' });
  const used = 1000 - clients.flatMap(kinds).length;
  expect(server.watchUsage).toEqual({ used, max: used });
});
