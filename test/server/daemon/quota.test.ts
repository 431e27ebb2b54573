import { afterEach, expect, test } from 'vitest';
import { daemonOptions } from '../../../src/cli/node-settings/options.ts';
import { until } from '../../support/until.ts';
import { read, TestNodes } from './support/test-nodes.ts';

const mib = 1024 * 1024;
const nodes = new TestNodes();
afterEach(() => nodes.end());

const value = new Uint8Array(mib / 2);
/** The default quota is 3 MiB, so a replica holds 6 MiB, and about 800 watches fit. */
const small = {
  dataDirectory: null,
  memoryLimits: { heapBytes: 32 * mib, processBytes: 1024 * mib },
};
const only = ({ address }) => nodes.clientWith({ addresses: [address], onlyThese: true });
const hasAlarm = (client, wanted) => async () =>
  (await client.admin.health()).alarms.some(({ name }) => name === wanted);

async function write(client, from, to) {
  for (let i = from; i < to; i++) await client.set(`/data/${i}`, value);
}

test('the smallest member sets the quota, and every interface reports it', async () => {
  const large = await nodes.start('large');
  const client = await only(large);
  const spare = await nodes.start('small', { attach: [large.address], quotaBytes: 3 * mib });
  await until(
    async () => (await client.admin.health()).memory.quotaBytes === 3 * mib,
    'the quota applies',
  );
  await write(client, 0, 5);
  await until(hasAlarm(client, 'memory-low'), 'the early alarm');
  await write(client, 5, 6);
  await expect(client.set('/more', '')).rejects.toMatchObject({
    code: 'ERR_QUOTA_EXCEEDED',
    message: expect.stringContaining(`the node at ${spare.address} allows 3.0 MiB`),
  });
  await until(hasAlarm(client, 'memory-full'), 'the alarm');
  expect(await client.admin.usage('/data', 0)).toMatchObject([{ files: 6, valueBytes: 3 * mib }]);
  const put = await fetch(`http://${large.address}/v1/tree/more`, { method: 'PUT', body: 'x' });
  expect([put.status, await put.text()]).toEqual([507, expect.stringContaining('-quota')]);
  const metrics = await (await fetch(`http://${large.address}/metrics`)).text();
  expect(metrics).toContain(`doozer_memory_quota_bytes ${3 * mib}\n`);
  expect(metrics).toMatch(/doozer_memory_used_bytes 31\d{5}\n/);
  for (let i = 0; i < 3; i++) await client.delete(`/data/${i}`);
  await client.set('/more', '');
  await until(async () => !(await hasAlarm(client, 'memory-full')()), 'no alarm');
});

test('the disk quota has its own alarms and metrics, and keeps out a member that is too small @slow', async () => {
  const node = await nodes.start('first', { quotaBytes: mib, diskQuotaBytes: 3 * mib });
  const client = await only(node);
  await write(client, 0, 5);
  await until(hasAlarm(client, 'disk-quota-low'), 'the early alarm');
  await write(client, 5, 6);
  await until(hasAlarm(client, 'disk-quota-full'), 'the alarm');
  const metrics = await (await fetch(`http://${node.address}/metrics`)).text();
  expect(metrics).toMatch(/doozer_disk_quota_used_bytes 31\d{5}\n/);
  expect(metrics).toMatch(/doozer_memory_used_bytes \d{4,5}\n/);
  const joining = nodes.start('second', { attach: [node.address], diskQuotaBytes: 2 * mib });
  await expect(joining).rejects.toThrow("this node's disk quota is 2.0 MiB");
});

test('a member or replica that is too small for the data does not start @slow', async () => {
  const large = await nodes.start('large');
  const client = await only(large);
  await write(client, 0, 14);
  const attach = [large.address];
  const refusal = { code: 'ERR_QUOTA_EXCEEDED', message: expect.stringContaining('7.0 MiB') };
  await expect(nodes.start('member', { ...small, attach })).rejects.toMatchObject(refusal);
  const replica = nodes.start('replica', { ...small, attach, isReplica: true });
  await expect(replica).rejects.toMatchObject(refusal);
  expect((await client.admin.health()).members).toHaveLength(1);
});

test('a replica stops reading when the data outgrows it, and reloads once the data fits @slow', async () => {
  const large = await nodes.start('large');
  const client = await only(large);
  const replica = await nodes.start('replica', {
    ...small,
    attach: [large.address],
    isReplica: true,
  });
  const local = await only(replica);
  await write(client, 0, 30);
  await until(hasAlarm(local, 'memory-too-small'), 'the alarm');
  expect((await local.admin.health()).memory.usedBytes).toBeLessThan(10 * mib);
  for (let i = 0; i < 30; i++) await client.delete(`/data/${i}`);
  const revision = await client.set('/after', 'deleted');
  await until(
    () =>
      local.admin.status().then(
        (status) => status.revision >= revision,
        () => false,
      ),
    'it has caught up',
  );
  expect(await read(local, '/after')).toBe('deleted');
});

test('the total number of watches across all connections is limited @slow', async () => {
  const node = await nodes.start('small', small);
  // One connection gets at most half of the memory.
  const [first, second, third] = [await only(node), await only(node), await only(node)];
  for (const client of [first, second, third]) {
    for (let i = 0; i < 500; i++)
      client
        .watch(`/w/${i}`)
        [Symbol.asyncIterator]()
        .next()
        .catch(() => {});
  }
  await until(hasAlarm(second, 'watches-full'), 'the alarm');
  const metrics = await (await fetch(`http://${node.address}/metrics`)).text();
  const waitCount = Number(/^doozer_waits (\d+)/m.exec(metrics)[1]);
  expect(waitCount).toBeGreaterThan(700);
  expect(waitCount).toBeLessThan(1000);
  await second.set('/still', 'served');
});

test.each([
  ['2G', 2048 * mib],
  ['1.5 MiB', 1.5 * mib],
  ['512', /-quota 512: must be from 1M to .*without a unit is in bytes/],
  ['0', /from 1M/],
  ['much', /invalid value "much" for --quota/],
])('-quota %s', (text, expected) => {
  const parse = () =>
    daemonOptions(new Map([['quota', { source: 'flag', name: '--quota', values: [text] }]]), '1')
      .quotaBytes;
  if (typeof expected === 'number') expect(parse()).toBe(expected);
  else expect(parse).toThrow(expected);
});
