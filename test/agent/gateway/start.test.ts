// A gateway with a real node: while the node runs, while it is down, and after it returns.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { request } from 'node:http';
import { hostname } from 'node:os';
import { afterAll, expect, test } from 'vitest';
import { type Gateway, startGateway } from '../../../src/agent/gateway/index.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { encodeQuery, formatAnswers, readMessage } from '../../support/dns.ts';
import { lineLogger } from '../../support/line-logger.ts';

const testNodes = new TestNodes();
const gateways = new Set<Gateway>();
afterAll(async () => {
  await Promise.all([...gateways].map((gateway) => gateway.stop()));
  await testNodes.end();
});

async function started(address: string, options = {}) {
  const lines: string[] = [];
  const gateway = await startGateway({
    cluster: { addresses: [address] },
    httpAddresses: ['127.0.0.1:0'],
    tls: null,
    trustedProxies: [],
    dnsAddresses: ['127.0.0.1:0'],
    adminAddress: '127.0.0.1:0',
    tableFile: `${testNodes.folder}/table`,
    domain: 'doozer',
    logFormat: 'json',
    logger: lineLogger(lines),
    ...options,
  });
  gateways.add(gateway);
  const [http = '', dns = '', admin = ''] = gateway.boundAddresses;
  return { gateway, lines, http, dns, admin };
}

async function ask(dns: string, name: string): Promise<string> {
  const socket = createSocket('udp4');
  try {
    socket.send(encodeQuery(name, 'A'), Number(dns.split(':')[1]), '127.0.0.1');
    const [answer] = (await once(socket, 'message')) as [Buffer];
    const message = readMessage(answer);
    return [message.rcode, ...formatAnswers(message)].join(' ');
  } finally {
    socket.close();
  }
}

async function get(admin: string, path: string, host = admin): Promise<string> {
  const [name, port] = admin.split(':');
  const asked = request({ host: name, port, path, headers: { host } }).end();
  const [response] = (await once(asked, 'response')) as [
    AsyncIterable<Buffer> & { statusCode: number },
  ];
  let text = '';
  for await (const chunk of response) text += chunk;
  return `${response.statusCode} ${text}`;
}

test('resolves names from the cluster, and keeps doing so during an outage', async () => {
  const node = await testNodes.start('0');
  const client = await testNodes.client(node);
  const one = JSON.stringify({ address: '10.0.0.5:80', static: true });
  await client.set('/service/web/a', one, { ifAbsent: true });
  // A file in a subdirectory of /route is not a route.
  await client.set('/route/old/shop.example', '{"/":"missing"}', { ifAbsent: true });
  const first = await started(node.address);
  await expect.poll(() => ask(first.dns, 'web.service.doozer')).toBe('NOERROR A 10.0.0.5');
  expect(await ask(first.dns, 'db.service.doozer')).toBe('NXDOMAIN');
  expect(await get(first.http, '/', 'shop.example')).toMatch(/^404 /);
  await client.set('/service/db/a', one.replace('.5:', '.6:'), { ifAbsent: true });
  await expect.poll(() => ask(first.dns, 'db.service.doozer')).toBe('NOERROR A 10.0.0.6');
  gateways.delete(first.gateway);
  await first.gateway.stop();

  await client.close();
  await node.stop();
  const second = await started(node.address);
  expect(await ask(second.dns, 'web.service.doozer')).toBe('SERVFAIL');
  expect(await get(second.admin, '/readyz')).toBe('503 no table yet\n');
  await expect.poll(() => ask(second.dns, 'db.service.doozer')).toBe('NOERROR A 10.0.0.6');
  expect(await get(second.admin, '/readyz')).toBe('200 ready\n');
  expect(await get(second.admin, '/services')).toMatch(
    /^200 \{"ageMs":\d+,"cluster":\{"name":"test",.*"web":\[\{"id":"a","instance":\{"address":"10.0.0.5:80"/,
  );
  expect(await get(second.admin, '/metrics')).toContain('\ndoozer_gateway_ready 1\n');
  // A web page could send this host after DNS rebinding.
  expect(await get(second.admin, '/services', 'stranger.example')).toMatch(/^403 /);

  const again = await testNodes.start('0', { listen: node.address });
  const other = await testNodes.client(again);
  await other.set('/service/db/a', one.replace('.5:', '.7:'));
  await expect.poll(() => ask(second.dns, 'db.service.doozer')).toBe('NOERROR A 10.0.0.7');
});

test('the admin port rejects requests through the gateway, and -implicit none hides services', async () => {
  const node = await testNodes.start('1');
  const client = await testNodes.client(node);
  const usual = await started(node.address);
  const strict = await started(node.address, { implicitRouteClients: ['none'] });
  await client.set('/service/spy/a', JSON.stringify({ address: usual.admin, static: true }));
  await client.set('/route/spy.local', '{"/":"spy"}');
  const rejected = /^403 .* through a gateway/;
  const poll = (gateway, host) => expect.poll(() => get(gateway.http, '/services', host));
  await poll(usual, 'spy.localhost').toMatch(rejected);
  await poll(strict, 'spy.local').toMatch(rejected);
  expect(await get(strict.http, '/services', 'spy.localhost')).toMatch(/^404 /);
  expect(await get(usual.admin, '/services')).toMatch(/^200 .*"spy"/);
});

test('the admin port masks the secrets in a hand-written instance, and only those', async () => {
  const node = await testNodes.start('masked');
  const client = await testNodes.client(node);
  const write = (id, fields) =>
    client.set(
      `/service/db/${id}`,
      JSON.stringify({ address: '10.0.0.5:80', static: true, state: 'failing', ...fields }),
    );
  await write('a', { reason: 'cannot reach postgres://app:hunter2@db/shop' });
  await write('b', { reason: 'invalid token: it has expired' });
  await write('c', { address: 'postgres://app:hunter2@db' });
  const { admin } = await started(node.address);
  await expect.poll(() => get(admin, '/readyz')).toBe('200 ready\n');
  const services = await get(admin, '/services');
  expect(services).toContain('cannot reach postgres://app:(hidden)@db/shop');
  expect(services).toContain('invalid token: it has expired');
  expect(services + (await get(admin, '/v1/health/service/db'))).not.toContain('hunter2');
});

test('the admin port shows the registry only to its clients, and probes and metrics to all', async () => {
  const { address } = await testNodes.start('3');
  const [usual, remote] = await Promise.all([
    started(address),
    started(address, { adminClients: ['10.1.0.0/16'] }),
  ]);
  for (const { admin } of [usual, remote])
    await expect.poll(() => get(admin, '/readyz')).toBe('200 ready\n');
  const forwarded = async (path) =>
    (await fetch(`http://${usual.admin}${path}`, { headers: { 'x-forwarded-for': '10.1.0.1' } }))
      .status;
  for (const path of ['/services', '/inherited', '/v1/catalog/services', '/v1/agent/self']) {
    expect(await get(usual.admin, path)).toMatch(/^200 /);
    expect(await get(usual.admin, path, hostname().split('.')[0])).toMatch(/^200 /);
    expect(await get(remote.admin, path)).toMatch(/^403 .*--admin-clients/);
    expect(await forwarded(path)).toBe(403);
    for (const host of ['evil', 'evil.local'])
      expect(await get(usual.admin, path, host)).toMatch(/^403 The Host/);
  }
  for (const path of ['/livez', '/readyz', '/metrics']) {
    expect(await get(remote.admin, path, 'gateway')).toMatch(/^200 /);
    expect(await forwarded(path)).toBe(200);
  }
  await expect(started(address, { adminClients: ['lan'] })).rejects.toThrow(
    'Invalid --admin-clients "lan"',
  );
});

test('falls back to a free admin port only if the port is the default', async () => {
  const { address } = await testNodes.start('2');
  await expect(started(address, { adminAddress: address })).rejects.toThrow(
    'the address is in use',
  );
  const { admin, lines } = await started(address, {
    adminAddress: address,
    allowsAdminPortFallback: true,
  });
  expect(admin).toMatch(/^127\.0\.0\.1:/);
  expect(await get(admin, '/livez')).toBe('200 live\n');
  expect(lines.join('\n')).toContain('the default admin port is in use');
});
