// A service table that was too full for an instance gets it once there is room. The limit is lowered to 3.
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { startGateway } from '../../../src/agent/gateway/index.ts';
import { limits, utf8 } from '../../../src/base/index.ts';
import { ServiceTable, TableReloads } from '../../../src/core/services/index.ts';
import { ServiceFollower } from '../../../src/operations/services/follower.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { lineLogger } from '../../support/line-logger.ts';

beforeEach(() => {
  const spy = vi.spyOn(limits, 'serviceFilesMax', 'get').mockReturnValue(3);
  return () => spy.mockRestore();
});

const nodes = new TestNodes();
afterEach(() => nodes.end());

const toBody = (id: number, more = {}) => JSON.stringify({ address: `127.0.0.1:${id}`, ...more });
const toFile = (id: number) => ({
  path: `/service/web/${id}`,
  body: utf8(toBody(id)),
  lease: 1,
  atMs: null,
});

test('a reload is due once a fallback has made room, and then at most once in an interval', () => {
  const [table, reloads] = [new ServiceTable(), new TableReloads()];
  for (const id of [1, 2, 3]) table.set(toFile(id));
  table.delete(toFile(1).path, 0);
  table.set(toFile(4));
  expect(reloads.takeReload(table, 0)).toBe(false);
  const roomAtMs = limits.serviceLengthMs;
  expect(reloads.takeReload(table, roomAtMs)).toBe(true);

  table.replace([2, 3, 4, 5].map(toFile), roomAtMs);
  table.delete(toFile(2).path, roomAtMs);
  const nextAtMs = roomAtMs + limits.serviceReloadMs;
  expect([nextAtMs - 1, nextAtMs].map((ms) => reloads.takeReload(table, ms))).toEqual([
    false,
    true,
  ]);

  table.replace([3, 4, 5].map(toFile), nextAtMs);
  table.delete(toFile(3).path, nextAtMs);
  expect(reloads.takeReload(table, 10 * nextAtMs)).toBe(false);
});

test('a client, a gateway and the catalog of a node list the ignored instance @slow', async () => {
  const node = await nodes.start('0');
  const client = await nodes.client(node);
  const register = (id: number, more = {}) =>
    client.set(`/service/web/${id}`, toBody(id, { static: true, ...more }));
  for (const id of [1, 2, 3]) await register(id);
  const service = await client.service('web');
  const gateway = await startGateway({
    cluster: { addresses: [node.address] },
    httpAddresses: [],
    tls: null,
    trustedProxies: [],
    dnsAddresses: [],
    adminAddress: '127.0.0.1:0',
    tableFile: nodes.data('table'),
    domain: 'doozer',
    logFormat: 'json',
    logger: lineLogger([]),
  });
  onTestFinished(() => gateway.stop());
  const listCatalog = async (address: string) =>
    (await (await fetch(`http://${address}/v1/health/service/web?passing`)).json())
      .map(({ Service }) => Service.Port)
      .join('');
  const listAll = async () => [
    service.endpoints.map(({ id }) => id).join(''),
    await listCatalog(gateway.boundAddresses[0]),
    await listCatalog(node.address),
  ];
  await expect.poll(listAll).toEqual(['123', '123', '123']);

  await register(4);
  await register(1, { state: 'draining' });
  await expect.poll(listAll).toEqual(['23', '23', '23']);
  await client.delete('/service/web/1');
  await expect.poll(listAll).toEqual(['234', '234', '234']);
});

test('the web view lists the ignored instance', async () => {
  const nodes = new TestNodes();
  onTestFinished(() => nodes.end());
  const client = await nodes.client(await nodes.start('0', { dataDirectory: null }));
  const follower = new ServiceFollower(client);
  const list = async () => {
    await follower.update(0);
    return follower.table.instances('web').map(({ id }) => id);
  };
  for (const id of [1, 2, 3, 4]) await client.set(`/service/web/${id}`, toBody(id));
  expect(await list()).toEqual(['1', '2', '3']);
  await client.delete('/service/web/1');
  expect(await list()).toEqual(['2', '3', '4']);
});
