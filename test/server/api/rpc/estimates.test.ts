// @slow
// Compares the memory that the account counts for native and legacy clients with the real heap.

import { once } from 'node:events';
import { test } from 'vitest';
import { WebSocket } from 'ws';
import {
  encodeClientHello,
  encodeRequests,
  nativeProtocol,
} from '../../../../src/protocol/native/index.ts';
import { estimateReply } from '../../../../src/server/api/rpc/native/sizes.ts';
import { Cluster } from '../../../support/cluster.ts';
import { expectEstimate } from '../../../support/heap.ts';
import { pickShare } from '../../../support/scale.ts';
import { until } from '../../../support/until.ts';
import { ServedNode } from '../listeners/support/served.ts';
import { request as legacy } from './support/doozer.ts';
import { NativeConversation, request, set } from './support/native.ts';
import { createServer } from './support/piped-clients.ts';

const future = 1_000_000;
const longGlob = (n) =>
  `/${n}/${'*abcdefghijklmnopqrstuvwxyz?ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789'.repeat(8)}*`;
const operations = (n) => Array.from({ length: 20 }, (_, i) => set(0, `/some/file/${n}/${i}`, 'x'));

/** Serves a real node. Its loop runs only when the clock advances, so requests stay in flight. */
async function serveRealNode(budget = {}) {
  const cluster = await Cluster.of('A', { controller: null });
  await cluster.write('A', '/file', 'x');
  return createServer(budget, cluster.node('A'), cluster.clock);
}

/** Sends `count` requests with new tags, each in its own message. */
function createSender(client, createRequest) {
  let tag = 0;
  return (count) => {
    for (let i = 0; i < count; i++) client.request([{ ...createRequest(++tag), tag }]);
  };
}

test.each(
  pickShare(
    [
      [
        'a queued read',
        'native',
        3000,
        (n) => request('stat', { path: `/some/file/${n}`, least: 0 }),
      ],
      ['a write', 'native', 3000, (n) => set(0, `/some/file/${n}`, 'x')],
      ['a large write', 'native', 100, (n) => set(0, `/some/file/${n}`, 'x'.repeat(50_000))],
      ['a transaction', 'native', 400, (n) => request('transact', { ifTrue: operations(n) })],
      ['a keep-alive', 'native', 3000, (n) => request('keepAlive', { leases: [n] })],
      [
        'a legacy write',
        'legacy',
        3000,
        (n) => legacy('SET', { path: `/${n}`, value: 'x', rev: -1 }),
      ],
    ],
    3,
  ),
)('%s in flight', async (_, protocol, count, createRequest) => {
  const { connect, server } = await serveRealNode();
  const create = createSender(connect(protocol), createRequest);
  await expectEstimate({
    count,
    create,
    getEstimatedBytes: () => server.memory.usedBytes,
    // One estimate serves all kinds of request.
    slack: 20,
  });
});

test.each(
  pickShare(
    [
      ['a watch', 'native', (n) => request('watch', { glob: `/some/${n}/**`, from: future })],
      [
        'a watch with a long pattern',
        'native',
        (n) => request('watch', { glob: longGlob(n), from: future }),
      ],
      ['a wait', 'legacy', (n) => legacy('WAIT', { path: `/some/${n}/*`, rev: 2 })],
      [
        'a read of a future revision',
        'native',
        (n) => request('get', { path: `/${n}`, least: future }),
      ],
    ],
    2,
  ),
)('%s', async (_, protocol, createRequest) => {
  const { clock, connect, server } = await serveRealNode();
  const send = createSender(connect(protocol), createRequest);
  const create = (count) => {
    send(count);
    clock.runAll();
  };
  await expectEstimate({
    count: 3000,
    create,
    getEstimatedBytes: () => server.memory.usedBytes,
    slack: 4,
  });
});

test('a message that waits for admission', async () => {
  const { connect, node, server } = createServer({ requests: 1 });
  node.holdsReads = true;
  const create = createSender(connect(), () => request('rev'));
  await expectEstimate({ count: 30_000, create, getEstimatedBytes: () => server.memory.usedBytes });
});

test('a scan between two time slices', async () => {
  const { node, server } = new NativeConversation({ limits: { scanSliceSteps: 16 } });
  for (let i = 0; i < 200; i++) node.set(`/d/${i}`, '');
  const sink = { sendResponse: () => {}, hasCapacity: () => true };
  const sessions = Array.from({ length: 1000 }, () => server.openLegacySession(sink, () => {}));
  let next = 0;
  const create = (count) => {
    for (let i = 0; i < count; i++) {
      sessions[next].handle(legacy('WALK', { path: `/**/x${next++}*`, offset: 0 }));
      server.environment.clock.turn();
    }
  };
  await expectEstimate({ count: 800, create, getEstimatedBytes: () => server.memory.usedBytes });
});

test.each([
  ['files', request('walk', { glob: '/**', limit: 100 })],
  ['events', request('watch', { glob: '/**', previous: true })],
])('a reply with %s that is not encoded yet', async (_, one) => {
  const { clock, node, replies, session } = new NativeConversation();
  node.found();
  for (let i = 0; i < 100; i++) session.handle(set(1, `/some/file/${i}`, 'x'));
  const create = (count) => {
    for (let i = 0; i < count; i++) session.handle({ ...one, tag: replies.length + i });
    clock.runAll();
  };
  const getEstimatedBytes = () => replies.reduce((sum, reply) => sum + estimateReply(reply), 0);
  await expectEstimate({ count: 200, create, getEstimatedBytes, slack: 5 });
});

test("a small message in a WebSocket's send buffer", async () => {
  const { listener, node, server } = await ServedNode.open();
  const { responses } = server.memory.pools;
  const socket = new WebSocket(`ws://${listener.address()}/client`);
  await once(socket, 'open');
  socket.pause();
  socket.send(
    encodeClientHello({
      version: nativeProtocol.newest,
      clusterName: null,
      secret: '',
      client: '',
    }),
  );
  socket.send(encodeRequests([request('watch', { glob: '/a', credits: 1000 })]));
  await until(() => node.watches.size === 1);
  // Fill the kernel's buffers, whatever their size.
  while (responses.usedBytes < 4_000_000) {
    node.set('/a', 'x'.repeat(1_000_000));
    await new Promise(setImmediate);
  }
  const create = async (count) => {
    for (let i = 0; i < count; i++) await Promise.resolve(node.tellMembers());
  };
  await expectEstimate({ count: 5000, create, getEstimatedBytes: () => responses.usedBytes });
  socket.terminate();
});
