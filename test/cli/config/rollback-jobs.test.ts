// `doozer config rollback` of an application whose jobs are below its configuration.
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { until } from '../../support/until.ts';
import { useRealNode } from '../real-node.ts';

const { client, fill, read, run } = useRealNode();

let shopCount = 0;
let shop = '';
beforeEach(() => {
  shop = `/shop${++shopCount}`;
});

const records = { 'job/.layout': 'layout', 'job/checkpoints/1': '7', 'step/.once': 'done' };

test('skips the records, and prints a command that rewinds them too', async () => {
  const revision = await client().set(`${shop}/currency`, 'EUR');
  await fill(shop, { currency: 'USD', ...records });
  const { errors, status } = await run(`config rollback ${shop} --to ${revision}`);
  expect([status, await read(shop)]).toEqual([0, { currency: 'EUR', ...records }]);
  expect(errors).toMatch(/skipping the files of jobs and locks: .*step\/\.once/);
  await run(`${/repeat their work, run: doozer (.*)/.exec(errors)[1]} --yes`);
  expect(await read(shop)).toEqual({ currency: 'EUR' });
});

test('takes back the last change of a setting while real jobs run', async () => {
  await fill(shop, { currency: 'EUR' });
  await fill(shop, { currency: 'USD' });
  const service = client().namespace(shop);
  await service.once('/step', () => {});
  const stop = new AbortController();
  let isSaved = false;
  async function ship(shard) {
    await shard.save('7');
    isSaved = true;
    await until(() => stop.signal.aborted);
  }
  const shipping = service.share('/job', 1, ship, { signal: stop.signal });
  onTestFinished(async () => {
    stop.abort();
    await shipping;
  });
  await until(() => isSaved);
  const files = await read(shop);
  const { errors, status } = await run(`config rollback ${shop}`);
  expect([status, await read(shop)], errors).toEqual([0, { ...files, currency: 'EUR' }]);
});

test.each([
  ['a write by hand to a record', 'job/checkpoints/1', (path) => run(`put ${path} 0`)],
  ['a setting in "checkpoints"', 'model/checkpoints/best', (path) => client().set(path, '0')],
])('counts %s as the last change', async (_, name, write) => {
  const files = { ...records, 'model/checkpoints/best': '1' };
  await fill(shop, files);
  await fill(shop, { currency: 'EUR' });
  await write(`${shop}/${name}`);
  await run(`config rollback ${shop}`);
  expect(await read(shop)).toEqual({ ...files, currency: 'EUR' });
});

test('rolls back a document beside the jobs', async () => {
  for (const text of ['a: 1', 'a: 2']) await fill(shop, { 'config.yaml': text });
  await fill(shop, records);
  const { status } = await run(`config rollback ${shop}/config.yaml`);
  expect([status, await read(shop)]).toEqual([0, { 'config.yaml': 'a: 1', ...records }]);
});

test('refuses to skip a setting with a TTL', async () => {
  const revision = await client().set(`${shop}/currency`, 'EUR');
  await fill(shop, { currency: 'USD', ...records });
  await client().set(`${shop}/maintenance`, 'on', { ttl: '1h' });
  const { errors } = await run(`config rollback ${shop} --to ${revision}`);
  expect(errors).toContain(`cannot roll back ${shop}/maintenance`);
  expect(await read(shop)).toMatchObject({ currency: 'USD' });
});

test('refuses to delete all settings, however many records stay', async () => {
  const revision = await client().revision();
  await fill(shop, { currency: 'EUR', ...records });
  const { errors } = await run(`config rollback ${shop} --to ${revision}`);
  expect(errors).toContain('deletes all of the selected files');
  expect(await read(shop)).toMatchObject({ currency: 'EUR' });
});
