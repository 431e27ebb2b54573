// @slow
import { Worker } from 'node:worker_threads';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { memoryBudget } from '../../../../src/base/index.ts';
import { expectEstimate } from '../../../support/heap.ts';
import { pickShare } from '../../../support/scale.ts';
import { LiveViewFixture } from '../web/support/page.ts';
import { formatRequest, type PortName, serveAllPorts } from './support/all-ports.ts';
import { sendRequest } from './support/request.ts';

/** The clients have a heap of their own. They never read, and `null` closes them. */
const clients = new Worker(
  `const sockets = [];
  require('node:worker_threads').parentPort.on('message', (order) => {
    if (order === null) for (const socket of sockets.splice(0)) socket.resetAndDestroy();
    for (let i = 0; i < order?.count; i++) {
      sockets.push(require('node:net').connect(order.port, '127.0.0.1').on('error', () => {}));
      sockets.at(-1).write(order.request);
    }
  });`,
  { eval: true },
);
afterAll(() => clients.terminate());

/** Connections and streams each have a quarter of a small heap. */
const budget = memoryBudget({ heapBytes: 2 ** 27, processBytes: 2 ** 32 });
const connectionBytes = budget.clients.streams / budget.connectionsMax;

const watch = formatRequest('GET /v1/watch?glob=/a');
const headers = Array.from({ length: 500 }, (_, i) => `Header-${i}: ${i}\r\n`).join('');
const upgrade = `connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\nsec-websocket-key: ${btoa('0123456789abcdef')}\r\n`;
const large = 'x'.repeat(500_000);

const cases: readonly (readonly [string, PortName, number, string])[] = [
  ['an idle connection', 'main', 200, formatRequest('GET /v1/tree/missing')],
  ['a watch', 'main', 100, watch],
  ['headers', 'main', 30, formatRequest('GET /v1/watch?glob=/a', '', headers)],
  ['pipelined requests', 'main', 12, watch.repeat(60)],
  ['a blocking query', 'main', 100, formatRequest('GET /v1/catalog/services?index=INDEX')],
  ['an incomplete body', 'main', 8, formatRequest('PUT /v1/tree/a', large, '', 1_000_000)],
  [
    'a pending transaction',
    'main',
    8,
    formatRequest(
      'POST /v1/transaction',
      `{"ifTrue":[{"operation":"set","path":"/a","body":"${large}"}]}`,
    ),
  ],
  [
    'a JSON watch',
    'etcd',
    100,
    formatRequest('POST /v3/watch', '{"create_request":{"key":"YQ=="}}'),
  ],
  [
    'a pending JSON put',
    'etcd',
    8,
    formatRequest('POST /v3/kv/put', `{"key":"YQ==","value":"${large}"}`),
  ],
  ['a page of the web view', 'web', 200, formatRequest('GET /$live', '', upgrade)],
  ['an unread file of the web view', 'web', 4, formatRequest('GET /$file?path=/large').repeat(60)],
  ['an unread listing', 'main', 4, formatRequest('GET /v1/tree/large?recursive').repeat(60)],
];

test.each(pickShare(cases, 3))('the estimate covers %s', async (_, port, count, template) => {
  const { at, node, server } = await serveAllPorts();
  const { headers } = await sendRequest(at('main'), 'GET /v1/catalog/services');
  const request = template.replace('INDEX', `${headers['x-consul-index']}`);
  node.set('/large', large);
  node.holdsWrites = true;
  onTestFinished(() => clients.postMessage(null));
  let openCount = 0;
  const create = async (more: number) => {
    openCount += more;
    clients.postMessage({ ...at(port), count: more, request });
    const ports = [...server.clientPorts] as unknown as {
      stats: () => { receivedBytes: number };
    }[];
    const states: string[] = [];
    const hasSettled = () => {
      const stats = ports.map((each) => each.stats());
      if (stats.some(({ receivedBytes }) => receivedBytes >= openCount * request.length))
        states.push(JSON.stringify([stats, server.memory.usedBytes]));
      return states.length > 10 && new Set(states.slice(-10)).size === 1;
    };
    await expect.poll(hasSettled, { interval: 5 }).toBe(true);
  };
  const getEstimatedBytes = () => server.memory.usedBytes + openCount * connectionBytes;
  await expectEstimate({ count, create, getEstimatedBytes, slack: 5 });
  expect(server.memory.usedBytes).toBeGreaterThan(openCount * request.length * 0.5);
});

test('the estimate covers the lists of the web view', async () => {
  const served = new LiveViewFixture();
  for (let i = 0; i < 200; i++) served.node.set(`/directory/file-${i}`, 'x');
  let listCount = 0;
  const create = async (count: number) => {
    for (let i = 0; i < count; i++) {
      const page = served.page();
      page.ask({ kind: 'open', list: `f/directory/*${'*'.repeat(listCount++)}` });
      while (page.all('listing').length === 0) await served.pass();
      expect(page.last('listing').rows).toHaveLength(200);
      page.forget();
      page.freeMemoryBytes = -1;
    }
  };
  await expectEstimate({
    count: 60,
    create,
    getEstimatedBytes: () => served.memory.usedBytes,
    slack: 5,
  });
});
