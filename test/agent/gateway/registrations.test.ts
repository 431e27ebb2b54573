// The rules on shared addresses, held instances and inherited routes that pairs of faults do not reach.
import { expect, onTestFinished, test, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { ServiceTable } from '../../../src/core/services/index.ts';
import { Deployment, Program } from './support/deployment.ts';

async function startSite(...programs) {
  const site = new Deployment();
  onTestFinished(() => site.stop());
  site.programs = programs;
  const run = async (seconds, each = () => {}) => {
    for (let i = 0; i < seconds; i++) {
      each();
      await site.step();
    }
  };
  await run(30);
  const count = (service) => site.table.endpoints(service)?.length ?? 0;
  return { site, run, count };
}

async function startHolding() {
  const web = new Program('web', 'a', 1);
  const started = await startSite(web);
  web.hasRegistrarLink = false;
  await started.run(30);
  expect(started.site.table.retainedCount).toBe(1);
  return { ...started, web };
}

test('a hold ends at its limit, which a restart does not extend', async () => {
  const { count, run, site } = await startHolding();
  await site.clock.stall(limits.serviceRetentionMs - 60_000);
  await run(1);
  site.startGateway(site.saveTable());
  await run(30);
  expect(count('web')).toBe(1);
  await run(15);
  expect([count('web'), site.table.retainedCount]).toEqual([0, 0]);
});

test('a hold does not resume when the port opens again', async () => {
  const { count, run, web } = await startHolding();
  web.isUp = false;
  await run(4);
  web.isUp = true;
  await run(4);
  expect(count('web')).toBe(0);
});

test('a hold ends if the gateway was down for long', async () => {
  const { count, run, site } = await startHolding();
  site.startGateway(site.saveTable(), 2 * limits.tableRewriteMs);
  await run(3);
  expect(count('web')).toBe(0);
});

test.each([
  ['just before the expiry prevents', 0, 0],
  ['long before the last renewal does not prevent', 30, 1],
])('a refusal %s a hold', async (_, seconds, expected) => {
  const web = new Program('web', 'a', 1);
  const { count, run, site } = await startSite(web);
  site.table.reportRefusal(web.address);
  await run(seconds);
  web.hasRegistrarLink = false;
  await run(30);
  expect(count('web')).toBe(expected);
});

test('a weight of 0 ends a hold', async () => {
  const { count, run, site } = await startHolding();
  await run(2, () => site.write('/service/web/a.weight', 0));
  expect([count('web'), site.table.retainedCount]).toEqual([0, 0]);
});

test('holds the last instance with the tag of a route, with a number of lookups that does not grow with the tags', async () => {
  const tagged = (id, ip, ...tags) => new Program('web', id, ip, { tags });
  const own = Array.from({ length: 50 }, (_, i) => `t${i}`);
  const programs = [tagged('a', 1, 'blue'), tagged('b', 2, 'blue'), tagged('c', 3, ...own)];
  const { run, site } = await startSite(...programs);
  site.write('/route/t7.example', { '/': { service: 'web', tag: 't7' } });
  for (const program of programs.slice(1)) program.hasRegistrarLink = false;
  await run(30);
  const lookup = vi.spyOn(ServiceTable.prototype, 'usableEndpoints');
  onTestFinished(() => lookup.mockRestore());
  await run(1);
  expect(lookup.mock.calls.length).toBeLessThan(5);
  expect(site.table.instances('web').map(({ id }) => id)).toEqual(['a', 'c']);
  expect(site.table.usableEndpoints('web', 't7')).toMatchObject([{ id: 'c' }]);
});

test('an instance that a client deletes is not held', async () => {
  const web = new Program('web', 'a', 1);
  const { count, run, site } = await startSite(web);
  web.hasRegistrarLink = false;
  const { file } = site.files.get(web.path);
  site.files.delete(web.path);
  site.table.applyServices({ ...file, kind: 'delete' });
  await run(11);
  expect(count('web')).toBe(0);
});

test('two services of one program keep their fallbacks', async () => {
  const web = new Program('web', 'a', 1);
  const { count, run, site } = await startSite(web);
  const register = (state) => () => site.write('/service/api/a', { address: web.address, state });
  await run(30, register('passing'));
  await run(30, register('failing'));
  expect([count('web'), count('api')]).toEqual([1, 1]);
  await run(30, register('passing'));
  web.hasRegistrarLink = false;
  await run(60);
  expect([count('web'), count('api')]).toEqual([1, 1]);
});

test("a registrar of 0.7.0 loses a taken port or a dead machine's address to its new owner", async () => {
  const { count, run, site } = await startSite();
  const register = (name, ip, state) =>
    site.write(`/service/${name}/a`, { address: `10.0.0.${ip}:80`, state });
  register('dead', 2, 'passing');
  await run(12, () => {
    register('web', 1, 'failing');
    register('payroll', 1, 'passing');
    register('new', 2, 'passing');
  });
  expect(['web', 'payroll', 'dead', 'new'].map(count)).toEqual([0, 1, 0, 1]);
});

test.each([
  ['another service', 'payroll', 0],
  ['the same service, as with a floating IP', 'web', 1],
])('a living registrar loses its address to %s', async (_, service, webCount) => {
  const web = new Program('web', 'a', 1);
  const { count, run, site } = await startSite(web);
  const register = () =>
    site.write(`/service/${service}/b`, { address: web.address, machine: 'b' });
  await run(2, register);
  web.machine = 'former';
  for (const seconds of [2, 60]) {
    await run(seconds, register);
    expect([count('web'), count(service)]).toEqual([webCount, 1]);
  }
});

test('a false registration interrupts a living instance only once', async () => {
  const web = new Program('web', 'a', 1);
  const { count, run, site } = await startSite(web);
  let machine = 0;
  const register = () =>
    site.write('/service/spy/a', { address: web.address, machine: `${machine++}` });
  await run(2, register);
  expect(count('web')).toBe(0);
  await run(21, register);
  expect(count('web')).toBe(1);
});

test.each([
  ['a new cluster with the same name', { id: 'SECOND' }, ['/route/shop.example', '/service/db/a']],
  ['a cluster with another name', { id: 'SECOND', name: 'test' }, []],
  ['a restored cluster', { epoch: '2' }, []],
])('inherits from %s: %j', async (_, cluster, paths) => {
  const { count, run, site } = await startSite();
  const file = site.files.get('/route/shop.example').file;
  const body = new TextEncoder().encode('{"address":"10.0.0.9:80","static":true}');
  site.table.applyServices({ ...file, path: '/service/db/a', body, kind: 'set' });
  site.replaceCluster(cluster, () => false);
  await run(15);
  site.startGateway(site.saveTable());
  await run(15);
  expect([...site.table.inherited.keys()].sort()).toEqual(paths);
  expect(count('db')).toBe(paths.length / 2);
  site.write('/route/shop.example', { '/': 'new' });
  await run(1);
  expect(site.table.findRoute('shop.example', '/')?.service).toBe('new');
  expect(site.table.inherited.has('/route/shop.example')).toBe(false);
});
