// How `config` starts during trouble, and what it says about its revision.
import { readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { FakeTerminal } from '../../cli/fake-terminal.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { withEnoughTime } from '../../support/enough-time.ts';
import { until } from '../../support/until.ts';
import { collectWarnings } from '../warnings.ts';

const nodes = new TestNodes();
let client;
beforeAll(async () => {
  client = await nodes.client(await nodes.start('single', { dataDirectory: null }));
});
afterAll(() => nodes.end());

const schema = z.object({ workers: z.number().default(1) });
const connectToNothing = () =>
  nodes.clientWith({ addresses: ['127.0.0.1:1'], background: true, failFast: true });

test('waitForRevision resolves with the written value, also after a write to another file', async () => {
  await client.set('/wait/workers', '2');
  const config = await client.namespace('/wait').config('/', schema, { onError: () => {} });
  const revision = await client.set('/wait/workers', '3');
  expect(await config.waitForRevision(revision)).toEqual({ workers: 3 });
  expect(config.status).toEqual({ revision, isCurrent: true });
  expect(await config.waitForRevision(await client.set('/other', ''))).toEqual({ workers: 3 });
  expect(await config.waitForRevision(await client.delete('/wait/workers'))).toEqual({
    workers: 1,
  });

  await expect(config.waitForRevision(await client.set('/wait/workers', 'x'))).rejects.toThrow(
    'Invalid value',
  );
  expect(config.status.isCurrent).toBe(false);
  await expect(config.waitForRevision(1e9, { timeoutMs: 20 })).rejects.toMatchObject({
    code: 'ERR_TIMEOUT',
  });
  const waiting = config.waitForRevision(1e9);
  config.close();
  await expect(waiting).rejects.toMatchObject({ code: 'ERR_STOPPED' });
});

test('the cache is private, and serves a start with an invalid, deleted or unreachable document', async () => {
  const cacheFile = join(nodes.folder, 'caches', 'shop.json');
  const warnings = collectWarnings();
  await client.set('/cached.yaml', 'workers: 2');
  const running = await client.config('/cached.yaml', schema, { cacheFile, onError: () => {} });
  const revision = await client.set('/cached.yaml', 'workers: 3');
  await running.waitForRevision(revision);
  expect([statSync(cacheFile).mode & 0o777, readdirSync(join(cacheFile, '..'))]).toEqual([
    0o600,
    ['shop.json'],
  ]);

  for (const damage of [
    () => client.set('/cached.yaml', 'workers: x'),
    () => client.delete('/cached.yaml'),
  ]) {
    await running.waitForRevision(await damage()).catch(() => {});
    const errors = [];
    using restarted = await client.config('/cached.yaml', schema, {
      cacheFile,
      onError: (error) => errors.push(error),
    });
    expect([restarted.value, restarted.status]).toEqual([
      { workers: 3 },
      { revision, isCurrent: false },
    ]);
    await expect.poll(() => errors).toEqual([restarted.error]);
    expect(warnings.at(-1)).toBe(
      `/cached.yaml is invalid, so the program starts from ${cacheFile}`,
    );
  }
  running.close();

  const offline = await connectToNothing();
  using config = await offline.config('/cached.yaml', schema, { cacheFile, timeoutMs: 60_000 });
  expect([config.value, config.error, config.status.isCurrent]).toEqual([
    { workers: 3 },
    null,
    false,
  ]);
  expect(warnings.at(-1)).toContain('The cluster does not respond, so /cached.yaml starts from');

  await withEnoughTime(600, async (ms) => {
    const stricter = offline.config('/cached.yaml', z.object({ port: z.number() }), {
      cacheFile,
      timeoutMs: ms,
    });
    await expect(stricter).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
    expect(warnings.at(-1)).toContain(`Cannot use the cache file ${cacheFile}: Invalid value`);
  });
});

test.each([
  ["the user's own file", 'workers: 9\n', 'is not a cache of /own.yaml', true],
  [
    'the cache of another path',
    '{"doozerConfigCache":1,"path":"/b","files":[]}',
    'is not a cache of',
    true,
  ],
  ['a cache of zeros', '\0'.repeat(100), 'it is damaged', false],
  ['a damaged cache', '{"doozerConfigCache":1,"pa', 'it is damaged', false],
])('%s is not used', async (_, text, message, isKept) => {
  const cacheFile = join(nodes.folder, 'own');
  writeFileSync(cacheFile, text);
  const warnings = collectWarnings();
  await client.set('/own.yaml', 'workers: 2');
  using config = await client.config('/own.yaml', schema, { cacheFile });
  expect([config.value, warnings]).toEqual([{ workers: 2 }, [expect.stringContaining(message)]]);
  expect(readFileSync(cacheFile, 'utf8') === text).toBe(isKept);
});

test('a cache behind a link serves a client with another namespace', async () => {
  const [target, cacheFile] = [join(nodes.folder, 'target'), join(nodes.folder, 'link')];
  writeFileSync(target, '');
  symlinkSync(target, cacheFile);
  collectWarnings();
  await client.set('/space/app/workers', '7');
  (await client.namespace('/space').config('/app/', schema, { cacheFile })).close();
  await client.set('/space/app/workers', 'x');
  using config = await client.config('/space/app', schema, {
    cacheFile: target,
    onError: () => {},
  });
  expect(config.value).toEqual({ workers: 7 });
});

test("another cluster's cache is not used", async () => {
  const cacheFile = join(nodes.folder, 'moved');
  await client.set('/moved.yaml', 'workers: 2');
  (await client.config('/moved.yaml', schema, { cacheFile })).close();
  const other = await nodes.client(await nodes.start('other', { dataDirectory: null }));
  await other.set('/moved.yaml', 'workers: x');
  await expect(other.config('/moved.yaml', schema, { cacheFile })).rejects.toThrow('Invalid value');
});

test('a schema that throws an unprintable value fails only its update', async () => {
  await client.set('/thrown.json', '{}');
  const throwing = schema.refine(({ workers }) => {
    if (workers === 1) return true;
    throw Object.create(null);
  });
  using config = await client.config('/thrown.json', throwing, { onError: () => {} });
  await expect(
    config.waitForRevision(await client.set('/thrown.json', '{"workers": 2}')),
  ).rejects.toThrow('unprintable');
});

test('without a majority, a program starts from its node, and is current again afterwards @slow', async () => {
  const [first, second] = await nodes.voters(2);
  const own = await nodes.clientWith({ addresses: [first.address], onlyThese: true });
  const revision = await own.set('/local.json', '{"workers": 2}');
  using running = await own.config('/local.json', schema);
  await second.stop();
  await until(() => !running.status.isCurrent);

  const warnings = collectWarnings();
  using config = await own.config('/local.json', schema, { local: true });
  expect([config.value, config.status]).toEqual([{ workers: 2 }, { revision, isCurrent: false }]);
  expect(warnings).toEqual([expect.stringContaining("starts from one node's copy")]);

  const { value } = config;
  await nodes.start('1', { listen: second.address, attach: [first.address] });
  await until(() => config.status.isCurrent && running.status.isCurrent);
  expect(config.value).toBe(value);
});

test('an account that a node can no longer verify gets that reason, and advice to use cacheFile @slow', async () => {
  const secrets = { rw: 'operator-secret-1', ro: '' };
  const cluster = new TestNodes();
  onTestFinished(() => cluster.end());
  const [first, second] = await cluster.voters(2, { secrets });
  const terminal = new FakeTerminal('', {
    DOOZER_URI: `doozer:?ca=${first.address}&sk=${secrets.rw}`,
  });
  await doozer(['access', 'add', 'shop', '--read', '/**'], terminal);
  const options = { addresses: [first.address], onlyThese: true, secret: terminal.output.trim() };
  const early = await cluster.clientWith(options);
  await second.stop();
  await until(() => early.stat('/', { local: true, timeoutMs: 500 }).then(() => false, Boolean));

  const late = await cluster.clientWith({ ...options, background: true });
  for (const own of [early, late]) {
    await withEnoughTime(1500, (timeoutMs) =>
      expect(own.config('/shop.json', schema, { local: true, timeoutMs })).rejects.toMatchObject({
        code: 'ERR_TIMEOUT',
        message: expect.stringMatching(/cannot verify that the secret .* pass cacheFile$/),
      }),
    );
  }
});
