// Stall scenarios for large messages, HTTP, the legacy protocol and operator requests.
import { once } from 'node:events';
import { connect } from 'node:net';
import { inParallel, range, transaction } from './probe.mjs';

/** Encodes a legacy GET of `/ctl/name` with a three-byte tag. */
function doozerGet(tag) {
  const path = [...Buffer.from('/ctl/name')];
  const fields = [
    8,
    128 | (tag & 127),
    128 | ((tag >> 7) & 127),
    1 + (tag >> 14),
    16,
    1,
    34,
    path.length,
    ...path,
  ];
  return Buffer.from([0, 0, 0, fields.length, ...fields]);
}

/** Sends `count` requests in one write and resolves when all responses have arrived. */
async function pipelineDoozer(address, count) {
  const [host, port] = address.split(':');
  const socket = connect({ host, port: Number(port) });
  await once(socket, 'connect');
  socket.write(Buffer.concat(range(count, doozerGet)));
  let rest = Buffer.alloc(0);
  let left = count;
  for await (const chunk of socket) {
    rest = Buffer.concat([rest, chunk]);
    for (; rest.length >= 4 && rest.length >= 4 + rest.readUInt32BE(0); left--) {
      rest = rest.subarray(4 + rest.readUInt32BE(0));
    }
    if (left === 0) return;
  }
  throw new Error(`the connection closed with ${left} requests unanswered`);
}

export const wireScenarios = [
  {
    name: 'frames',
    figures: [
      'oversizedTransactionMs',
      'oversizedKeepAliveMs',
      'oversizedPathMs',
      'doozerPipelineMs',
    ],
    run: async (probe) => {
      const refused = async (key, request) => {
        const raw = await probe.connectRaw();
        // The node may refuse the request or close the connection.
        await probe.stall(key, () => raw.ask([request]).catch(() => {}));
      };
      await refused(
        'oversizedTransactionMs',
        transaction(
          'get',
          range(1_500_000, () => '/'),
        ),
      );
      await refused('oversizedKeepAliveMs', {
        kind: 'keepAlive',
        leases: range(7_000_000, () => 1),
        renew: true,
      });
      await refused('oversizedPathMs', { kind: 'get', path: '/a'.repeat(3_500_000), rev: null });
      await probe.stall('doozerPipelineMs', () => pipelineDoozer(probe.address, 40_000));
    },
  },
  {
    name: 'http',
    figures: [
      'httpTransactionMs',
      'httpNestedJsonMs',
      'httpWideJsonMs',
      'httpMibValuesMs',
      'httpWalkMs',
    ],
    run: async (probe) => {
      const send = async (method, path, body) => {
        const response = await fetch(`http://${probe.address}/v1/${path}`, { method, body });
        const text = await response.text();
        if (!response.ok) throw new Error(`${method} ${path}: ${text}`);
      };
      const refused = (body) => () => send('POST', 'transaction', body).catch(() => {});
      const ifTrue = range(128, (i) => ({
        operation: 'set',
        path: `/h/${i}`,
        body: '\n'.repeat(8000),
      }));
      await probe.stall('httpTransactionMs', () =>
        send('POST', 'transaction', JSON.stringify({ ifTrue })),
      );
      await probe.stall('httpNestedJsonMs', refused(`${'['.repeat(1e6)}${']'.repeat(1e6)}`));
      await probe.stall(
        'httpWideJsonMs',
        refused(JSON.stringify({ ifTrue: range(690_000, () => ({})) })),
      );
      const body = new Uint8Array(1 << 20).fill(1);
      await probe.stall('httpMibValuesMs', () =>
        inParallel(30, 10, (i) => send('PUT', `tree/m/${i}`, body)),
      );
      await probe.stall('httpWalkMs', () => send('GET', 'tree/m?recursive'));
    },
  },
  {
    name: 'operators',
    figures: ['batchStatusMs', 'batchHealthMs', 'metricsMs', 'listConnectionsMs'],
    run: async (probe) => {
      const raw = await probe.connectRaw();
      await probe.stall('batchStatusMs', () => raw.run(range(4096, () => ({ kind: 'status' }))));
      await probe.stall('batchHealthMs', () => raw.run(range(4096, () => ({ kind: 'health' }))));
      const scrape = async () => (await fetch(`http://${probe.address}/metrics`)).text();
      await probe.stall('metricsMs', () => inParallel(100, 10, scrape));
      await inParallel(800, 20, () => probe.connectRaw());
      await probe.stall('listConnectionsMs', () =>
        inParallel(200, 200, () => probe.client.admin.connections()),
      );
    },
  },
];
