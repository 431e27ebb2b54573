import fastifyRateLimit from '@fastify/rate-limit';
import Fastify from 'fastify';
import { describe, expect, onTestFinished, test } from 'vitest';
import { rateLimitStore } from '../../../src/client/stores/index.ts';
import { createVisitor } from './apps.ts';
import { repeat, trace, useNode } from './harness.ts';

const stage = useNode();
const hourMs = 3_600_000;
const limiter = { limit: 2, windowMs: hourMs };
const listStatuses = (count, visit, app) => repeat(count, async () => (await visit(app)).status);

describe.each(['Express', 'Fastify'])('%s', (framework) => {
  test('limits any key on its own', async () => {
    const app = await stage.open(framework, { limiter });
    for (const key of ['2001:db8::/56', "o'neil@example.com", 'x'.repeat(10_000), ''])
      expect(await listStatuses(3, createVisitor(key), app)).toEqual([200, 200, 429]);
    const retrySeconds = Number((await createVisitor()(app)).headers.get('retry-after'));
    expect(retrySeconds).toBeGreaterThan(3000);
    expect(retrySeconds).toBeLessThanOrEqual(3600);
  });

  test('admits exactly the limit of a burst, then only reads, and admits again in the next window', async () => {
    const app = await stage.open(framework, { limiter });
    const visit = createVisitor();
    const burst = await Promise.all(Array.from({ length: 10 }, () => visit(app)));
    expect(burst.filter(({ status }) => status === 200)).toHaveLength(2);
    const calls = await trace(app.directory, () => listStatuses(5, visit, app));
    expect(calls).toEqual(Array(5).fill('get'));
    await stage.client.deleteTree(app.directory);
    expect(await listStatuses(3, visit, app)).toEqual([200, 200, 429]);
  });

  test.each([
    [false, 500],
    [true, 200],
  ])("leaves an error to the middleware's option (%s)", async (passOnStoreError, status) => {
    const client = await stage.nodes.client(stage.daemon);
    const logger = { error() {}, warn() {} };
    const app = await stage.open(framework, {
      client,
      limiter: { ...limiter, passOnStoreError, logger },
    });
    await client.close();
    expect((await createVisitor()(app)).status).toBe(status);
  });
});

describe('express-rate-limit', () => {
  test('the refunds of rejected requests neither write nor lift the limit', async () => {
    const app = await stage.open('Express', { limiter: { ...limiter, skipFailedRequests: true } });
    const visit = createVisitor();
    await listStatuses(2, visit, app);
    const revision = await stage.client.revision();
    expect(await listStatuses(5, visit, app)).toEqual(Array(5).fill(429));
    expect(await stage.client.revision()).toBe(revision);
  });

  test('the option limit spares the writes if the limit is a function', async () => {
    const app = await stage.open('Express', {
      limiter: { ...limiter, limit: () => 1 },
      storeOptions: { limit: () => 1 },
    });
    const calls = await trace(app.directory, () => listStatuses(3, createVisitor(), app));
    expect(calls).toEqual(['transact', 'get', 'get']);
  });

  test('refunds, reads and resets a key', async () => {
    const store = rateLimitStore(stage.client, '/methods');
    store.init(limiter);
    await store.decrement('a');
    expect(await store.get('a')).toBeUndefined();
    await repeat(2, () => store.increment('a'));
    await repeat(3, () => store.decrement('a'));
    expect(await store.increment('a')).toMatchObject({ totalHits: 1 });
    await store.resetKey('a');
    expect(await store.get('a')).toBeUndefined();
  });

  test('refuses a window that the cluster cannot keep, and an unknown option', async () => {
    const store = rateLimitStore(stage.client, '/refused');
    expect(() => store.init({ windowMs: 500 })).toThrow('from 1 s to 366 days');
    await expect(store.increment('a')).rejects.toThrow(RangeError);
    expect(() => rateLimitStore(stage.client, '/a', { windowMs: 1 })).toThrow('the middleware');
  });
});

describe('@fastify/rate-limit', () => {
  async function open(directory, options = {}) {
    const app = Fastify();
    onTestFinished(() => app.close());
    const store = rateLimitStore(stage.client, directory);
    await app.register(fastifyRateLimit, { max: 1, timeWindow: hourMs, ...options, store });
    return app;
  }

  test('counts each route or group with its own settings apart', async () => {
    const app = await open('/routes');
    const group = { groupId: 'otp' };
    const limits = {
      '/a': undefined,
      '/b': undefined,
      '/c': {},
      '/d': {},
      '/e': group,
      '/f': group,
    };
    for (const [url, rateLimit] of Object.entries(limits))
      app.get(url, { config: { rateLimit } }, () => '');
    const statuses = [];
    for (const url of Object.keys(limits)) statuses.push((await app.inject(url)).statusCode);
    expect(statuses).toEqual([200, 429, 200, 200, 200, 429]);
  });

  test('bans a visitor who goes on', async () => {
    const app = await open('/ban', { ban: 2 });
    app.get('/', () => '');
    const statuses = await repeat(4, async () => (await app.inject('/')).statusCode);
    expect(statuses).toEqual([200, 429, 429, 403]);
  });

  test.each(['continueExceeding', 'exponentialBackoff'])('%s extends the window', async (name) => {
    const app = await open(`/${name}`, { [name]: true });
    app.get('/', () => '');
    await app.inject('/');
    const [{ path }] = await stage.client.walk(`/${name}/*`).toArray();
    await stage.client.set(path, '1', { ttl: '10m' });
    expect((await app.inject('/')).statusCode).toBe(429);
    expect((await stage.client.get(path)).leftMs).toBeGreaterThan(hourMs / 2);
  });

  test('peeks and refunds', async () => {
    const app = await open('/manual', { global: false });
    const check = app.createRateLimit({ max: 3 });
    app.get('/', async (request) => {
      const remaining = [];
      for (const options of [{ increment: false }, {}, {}, { refund: true }, { increment: false }])
        remaining.push((await check(request, options)).remaining);
      return remaining;
    });
    expect((await app.inject('/')).json()).toEqual([3, 2, 1, 2, 2]);
  });
});
