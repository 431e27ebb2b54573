// The catalog API of real nodes, and of a gateway that follows them.
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { startGateway } from '../../../../src/agent/gateway/index.ts';
import { limits } from '../../../../src/base/index.ts';
import { path } from '../../../../src/core/paths/index.ts';
import { lineLogger } from '../../../support/line-logger.ts';
import { until } from '../../../support/until.ts';
import { TestNodes } from '../../daemon/support/test-nodes.ts';
import { openWeb } from '../listeners/support/web.ts';
import { accessFile } from '../rpc/support/accounts.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

const instance = (n: number) => JSON.stringify({ address: `10.0.0.${n}:80`, static: true });

async function get(address: string, call: string, token?: string, method = 'GET') {
  const headers = token === undefined ? {} : { 'x-consul-token': token };
  const response = await fetch(`http://${address}/v1/${call}`, { headers, method });
  const index = Number(response.headers.get('x-consul-index'));
  return { status: response.status, index, text: await response.text() };
}

async function openGateway(address: string) {
  const gateway = await startGateway({
    cluster: { addresses: [address] },
    ...{
      httpAddresses: [],
      tls: null,
      trustedProxies: [],
      dnsAddresses: [],
      adminAddress: '127.0.0.1:0',
      domain: 'doozer',
    },
    tableFile: `${nodes.folder}/table`,
    logFormat: 'json',
    logger: lineLogger([]),
  });
  onTestFinished(() => gateway.stop());
  return { admin: gateway.boundAddresses.at(-1) ?? '', stop: gateway.stop };
}

test('uses one index on a node, on a gateway, and on a gateway restarted during an outage', async () => {
  const node = await nodes.start('0');
  const client = await nodes.client(node);
  await client.set('/service/web/a', instance(1), { ifAbsent: true });
  const first = await openGateway(node.address);
  const call = 'health/service/web';
  const before = await get(node.address, call);
  expect(before.text).toContain('"10.0.0.1"');
  await until(async () => (await get(first.admin, call)).status === 200);
  expect(await get(first.admin, call)).toEqual(before);

  const servers = [node.address, first.admin];
  const blocked = servers.map((server) => get(server, `${call}?index=${before.index}`));
  await client.set('/service/db/a', instance(3), { ifAbsent: true });
  await client.set('/service/web/b', instance(2), { ifAbsent: true });
  const [after, onGateway] = await Promise.all(blocked);
  expect(after?.text).toContain('"10.0.0.2"');
  expect(after?.index).toBeGreaterThan(before.index);
  expect(onGateway).toEqual(after);
  expect((await get(first.admin, `${call}?consistent`)).status).toBe(400);

  await first.stop();
  await client.close();
  await node.stop();
  const second = await openGateway(node.address);
  const again = () => get(second.admin, `${call}?index=${after?.index}&wait=10ms`);
  await until(async () => (await again()).status !== 503);
  expect(await again()).toEqual(after);
});

test('responds with 503 on a gateway without a table, and 501 to unsupported calls', async () => {
  const node = await nodes.start('0');
  expect((await get(node.address, 'kv/a')).status).toBe(501);
  expect((await get(node.address, 'agent/service/register', '', 'PUT')).status).toBe(501);
  await node.stop();
  const { admin } = await openGateway(node.address);
  expect((await get(admin, 'catalog/services')).status).toBe(503);
  expect((await get(admin, 'agent/service/register', '', 'PUT')).status).toBe(501);
});

test('shows each write to the next request, and drops a drained instance at once', async () => {
  const node = await nodes.start('0');
  const client = await nodes.client(node);
  expect((await get(node.address, 'catalog/services')).text).toBe('{}\n');
  const registration = await client.register('web', { address: '10.0.0.1:80', tags: ['a`b'] });
  expect((await get(node.address, 'catalog/services')).text).toBe('{"web":["a`b"]}\n');
  await registration.close();
  expect((await get(node.address, 'catalog/services')).text).toBe('{}\n');
});

test('applies permissions, also to a query that is waiting', async () => {
  const { served } = await openWeb({ secrets: { rw: 'w', ro: '' } });
  await served.listener.start();
  onTestFinished(() => served.listener.stop());
  const { node } = served;
  const address = served.listener.address();
  node.found();
  node.set('/service/web/a', instance(1));
  node.set('/service/db/a', instance(2));
  node.set(
    '/ctl/access/app',
    accessFile({ read: ['/service/web/**', '/service/db/b'] }, 'app.one'),
  );
  expect((await get(address, 'catalog/services')).status).toBe(401);
  expect((await get(address, 'catalog/services', 'w')).text).toBe('{"db":[],"web":[]}\n');
  expect((await get(address, 'catalog/services', 'app.one')).text).toBe('{"web":[]}\n');
  for (const call of ['prometheus/targets', 'health/state/any']) {
    expect((await get(address, call, 'app.one')).text).not.toContain('10.0.0.2');
  }
  for (const name of ['db', 'missing']) {
    expect((await get(address, `health/service/${name}`, 'app.one')).status).toBe(403);
  }
  const { index } = await get(address, 'health/service/web', 'app.one');
  const blocked = get(address, `health/service/web?index=${index}`, 'app.one');
  await get(address, 'catalog/services', 'w');
  node.apply({ kind: 'delete', path: path('/ctl/access/app'), guard: -1 });
  node.set('/service/web/b', instance(9));
  const { status, text } = await blocked;
  expect([401, 403]).toContain(status);
  expect(text).not.toContain('10.0.0.9');
});

test('refuses to list more services than its memory allows, and recovers when they shrink', async () => {
  const spy = vi.spyOn(limits, 'streamBytesMax', 'get').mockReturnValue(2 ** 21);
  onTestFinished(() => spy.mockRestore());
  const node = await nodes.start('0');
  const client = await nodes.client(node);
  const large = JSON.stringify({ ...JSON.parse(instance(1)), version: 'x'.repeat(15_000) });
  await client.set('/service/web/a', instance(1));
  expect((await get(node.address, 'catalog/services')).status).toBe(200);
  for (let n = 0; n < 30; n++) await client.set(`/service/large/i${n}`, large);
  for (const _ of ['after growing', 'while loading']) {
    expect(await get(node.address, 'catalog/services')).toMatchObject({
      status: 503,
      text: expect.stringContaining('The services need more than the 1 MiB'),
    });
  }
  await client.deleteTree('/service/large');
  expect((await get(node.address, 'catalog/services')).status).toBe(200);
});
