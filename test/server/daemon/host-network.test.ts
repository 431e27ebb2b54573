import { createServer, connect as dial } from 'node:net';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { connectByRoutes } from '../../../src/client/connect/routed/index.ts';
import { createClientTlsLoader } from '../../../src/io/tls/index.ts';
import { createHostNetwork, listOwnCandidates } from '../../../src/server/daemon/host-network.ts';
import { nodeTls, pemFile } from '../../support/certificates.ts';
import { findFreeAddresses } from '../../support/free-addresses.ts';
import { captureLog, TestNodes } from './support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

test.each([
  ['127.0.0.2:1', '127.0.0.2:1', true, true],
  ['127.0.0.2:1', '127.0.0.2:2', true, false],
  ['127.0.0.2:1', '127.0.0.1:1', false, false],
  ['127.0.0.1:1', '[::1]:1', true, false],
  ['0.0.0.0:1', '127.0.1.1:1', true, true],
  ['0.0.0.0:1', '127.0.0.1:2', true, false],
  ['[::]:1', '203.0.113.9:1', false, false],
])('for a node at %s, %s is its machine: %s, and its socket: %s', (listen, at, ...expected) => {
  const { isListenAddress, isOnThisMachine } = createHostNetwork(listen);
  expect([isOnThisMachine(at), isListenAddress(at)]).toEqual(expected);
});

test.each([
  ['0.0.0.0:1', ['172.17.0.1', '10.0.0.9'], ['10.0.0.1:1'], false, ['10.0.0.9']],
  ['0.0.0.0:1', ['172.17.0.1', '10.0.0.9'], ['192.0.2.1:1'], false, ['172.17.0.1', '10.0.0.9']],
  ['[::]:1', ['172.17.0.1', 'fd00::9'], ['[fd00::1]:1'], true, ['fd00::9']],
  ['[::]:1', ['fd00::9', 'fd00::2'], ['[fd00::1]:1', '[fd00::2]:1'], true, ['fd00::2']],
  ['[::]:1', ['172.17.0.1', 'fd00::9'], ['[fd00::1]:1'], false, ['172.17.0.1', 'fd00::9']],
])(
  'a node on %s of %j with the seeds %j chooses by its routes (%#)',
  async (listen, own, seeds, mayChangeFamily, expected) => {
    const routes = { '10.0.0.1': '10.0.0.9', 'fd00::1': 'fd00::9' };
    const machine = { own: () => own, findSource: async (ip) => routes[ip] ?? null };
    expect(await listOwnCandidates(listen, seeds, mayChangeFamily, machine)).toEqual(expected);
  },
);

test('a node whose only seed is localhost starts alone', async () => {
  const [listen] = await findFreeAddresses(1);
  const daemon = await nodes.start('a', {
    listen,
    seeds: [listen.replace('127.0.0.1', 'localhost')],
  });
  expect(await (await nodes.client(daemon)).set('/a', 'x', { ifAbsent: true })).toBeGreaterThan(0);
});

test('a node that reaches itself through a proxy waits, and joins once that leads to a member', async () => {
  const [listen] = await findFreeAddresses(1);
  let backend = listen;
  const proxy = createServer((socket) => {
    const upstream = dial(Number(backend.split(':')[1]), '127.0.0.1');
    upstream.on('error', () => socket.destroy());
    socket
      .on('error', () => upstream.destroy())
      .pipe(upstream)
      .pipe(socket);
  });
  await new Promise((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void proxy.close());
  const log = captureLog();
  const seeds = [`127.0.0.1:${proxy.address().port}`];
  const starting = nodes.start('a', { listen, seeds, ...log.options });
  await expect.poll(log.text).toContain('set --seed-count');
  const member = await nodes.start('b');
  backend = member.address;
  await starting;
  expect((await (await nodes.client(member)).admin.members()).membership.learners).toHaveLength(1);
});

test('a connection to one address of a name verifies the certificate against the name', async () => {
  const { address } = await nodes.start('a', { tls: nodeTls() });
  const getTls = createClientTlsLoader({ caFile: pemFile('ca') });
  const connectTo = (name, openTimeoutMs) =>
    connectByRoutes(() => [{ headers: {}, getTls }], {
      addresses: [address.replace('127.0.0.1', name)],
      ip: '127.0.0.1',
      openTimeoutMs,
    }).then((client) => client.close());
  await connectTo('localhost', 60_000);
  await expect.poll(() => connectTo('servers.test', 1000).catch(String)).toMatch(/certificate/);
});
