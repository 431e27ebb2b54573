// A gateway retains nothing for services that no longer exist.
import { expect, it } from 'vitest';
import { ProxyRequestCounts } from '../../../src/agent/gateway/proxy/counts.ts';
import { Zone } from '../../../src/agent/gateway/zone.ts';
import { limits } from '../../../src/base/index.ts';
import { encodeQuery } from '../../support/dns.ts';
import { collectUntil } from '../../support/heap.ts';
import { instance, sendRequest, startProxy } from './proxy/support/proxied.ts';
import { createTable } from './support/tables.ts';

function retire({ remove, set }, name) {
  set(`/service/${name}/a`, { address: '127.0.0.1:1', state: 'draining' });
  remove(`/service/${name}/a`);
}

it('frees the label of a removed service once it is idle', async () => {
  const site = createTable({});
  const address = `127.0.0.1:${(await instance((_, response) => response.end())).port}`;
  const { port, proxy } = await startProxy({ directory: site.table, clock: site.clock });
  const labels = () => proxy.stats().requests.map(([service]) => service);
  for (const name of ['old', 'web']) {
    site.set(`/service/${name}/a`, { address });
    await sendRequest(port, `${name}.localhost`);
  }
  retire(site, 'old');
  await expect.poll(labels).toEqual(['old', 'web']);
  await site.clock.advance(limits.proxyNameIdleMs);
  expect(labels()).toEqual(['web']);
});

it('frees labels at once at their limit', () => {
  const counts = new ProxyRequestCounts();
  for (let i = 0; i < limits.proxyNamesMax; i++) counts.add(`s${i}`, true, 200, 0);
  counts.evictRemoved((name) => name === 's7', 0);
  counts.add('new', true, 200, 0);
  expect([...counts.all()].map(([name]) => name)).toEqual(['s7', 'new']);
});

it('frees the cached DNS responses of removed services', async () => {
  const site = createTable({});
  const zone = new Zone({ directory: site.table, domain: 'doozer', random: () => 0 });
  const ask = (name) => zone.answer(encodeQuery(`${name}.service.doozer`, 'A'), true);
  const endpoints = Array.from({ length: 100 }, (_, i) => {
    site.set(`/service/s${i}/a`, { address: '127.0.0.1:1' });
    ask(`s${i}`);
    const reference = new WeakRef(site.table.endpoints(`s${i}`));
    retire(site, `s${i}`);
    return reference;
  });
  await collectUntil(() => {
    ask('s0');
    return endpoints.filter((one) => one.deref()).length < 10;
  });
});
