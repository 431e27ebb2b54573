import { promisify } from 'node:util';
import { describe, expect, test } from 'vitest';
import { sessionStore } from '../../../src/client/stores/index.ts';
import { createVisitor } from './apps.ts';
import { repeat, trace, useNode } from './harness.ts';

const stage = useNode();
const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000];
const listLive = async (app) => (await app.list()).filter(({ body }) => body.length > 0);

/** Gives the session less time, as if it had been idle. */
async function age(app, ttl) {
  const [{ body, path }] = await listLive(app);
  await stage.client.set(path, body, { ttl });
}

async function logIn(framework, sessions = {}) {
  const [arrival, release] = [Promise.withResolvers(), Promise.withResolvers()];
  const hold = () => {
    arrival.resolve();
    return release.promise;
  };
  const app = await stage.open(framework, { sessions, hold });
  const visit = createVisitor();
  const login = await visit(app, '/login');
  /** Runs `work` between the load and the save of a request. Returns that request's response. */
  const overlap = async (path, work) => {
    const slow = createVisitor()(app, path, visit.cookie);
    await arrival.promise;
    await work();
    release.resolve();
    return slow;
  };
  return { app, login, overlap, visit };
}

describe.each([
  ['Express', {}],
  ['Express', { resave: true, rolling: true, cookie: { maxAge: dayMs } }],
  ['Fastify', {}],
  ['Fastify', { cookie: { maxAge: dayMs } }],
])('%s with %j', (framework, options) => {
  test('keeps a session until its logout, and stores no id', async () => {
    const { app, login, visit } = await logIn(framework, options);
    await visit(app, '/cart');
    expect(await visit(app, '/reload')).toMatchObject({ user: 'ada', cart: 1, id: login.id });
    const stored = (await app.list()).map((file) => file.path + file.text()).join();
    expect(stored).toContain('"user":"ada"');
    for (const id of [login.id, login.storeId ?? login.id]) expect(stored).not.toContain(id);
    const { cookie } = visit;
    await visit(app, '/logout');
    expect(await visit(app, '/', cookie)).toMatchObject({ status: 200, user: null });
  });

  test('a change extends the session for the requests that follow it', async () => {
    const { app, visit } = await logIn(framework, options);
    await age(app, '1h');
    await visit(app, '/cart');
    expect(await trace(app.directory, () => visit(app))).toEqual(['get']);
  });

  test('an unchanged session costs one read, and a write only when it must be extended', async () => {
    const { app, visit } = await logIn(framework, options);
    await age(app, '1h');
    expect(await trace(app.directory, () => visit(app))).toEqual(['get', 'transact']);
    expect(await trace(app.directory, () => repeat(5, () => visit(app)))).toEqual(
      Array(5).fill('get'),
    );
    const [{ leftMs }] = await listLive(app);
    expect(leftMs).toBeGreaterThan(dayMs);
    expect(leftMs).toBeLessThanOrEqual(dayMs + 10 * minuteMs);
  });

  test.each([
    ['/slow/write', '/logout'],
    ['/slow/read', '/logout'],
    ['/slow/write', '/login'],
  ])('%s does not bring back a session after %s', async (slowPath, path) => {
    const { app, overlap, visit } = await logIn(framework, options);
    await age(app, '1h');
    const { cookie } = visit;
    expect(await overlap(slowPath, () => visit(app, path))).toMatchObject({ status: 200 });
    expect((await createVisitor()(app, '/', cookie)).user).toBe(null);
    expect((await visit(app)).user).toBe(path === '/login' ? 'ada' : null);
  });

  test('a save does not bring back a session that an operator has deleted', async () => {
    const { app, overlap } = await logIn(framework, options);
    await overlap('/slow/write', () => stage.client.deleteTree(app.directory));
    expect(await app.list()).toEqual([]);
  });

  test('an extension keeps a concurrent change', async () => {
    const { app, overlap, visit } = await logIn(framework, options);
    await age(app, '1h');
    await overlap('/slow/read', () => visit(app, '/cart'));
    expect((await visit(app)).cart).toBe(1);
  });

  test('follows a longer time of the cookie', async () => {
    const { app, visit } = await logIn(framework, options);
    await visit(app, '/remember');
    await visit(app);
    expect((await listLive(app))[0].leftMs).toBeGreaterThan(29 * dayMs);
  });

  test('reports an error, and not a missing session, if the cluster is away', async () => {
    const { app, visit } = await logIn(framework, options);
    const client = await stage.nodes.client(stage.daemon);
    const other = await stage.open(framework, {
      client,
      directory: app.directory,
      sessions: options,
    });
    await client.close();
    expect(await visit(other)).toMatchObject({ status: 500, code: 'ERR_STOPPED' });
    expect((await visit(app)).user).toBe('ada');
  });
});

test('Fastify without rolling extends a session that has no expiry', async () => {
  const { app, visit } = await logIn('Fastify', { rolling: false });
  await age(app, '1h');
  await visit(app);
  expect((await listLive(app))[0].leftMs).toBeGreaterThan(dayMs);
});

describe('the methods', () => {
  function open(directory) {
    const store = sessionStore(stage.client, directory);
    const names = ['get', 'set', 'touch', 'destroy'];
    return {
      ...Object.fromEntries(names.map((name) => [name, promisify(store[name].bind(store))])),
      list: () => stage.client.walk(`${directory}/*`).toArray(),
    };
  }
  const lasting = (ms) => ({ cookie: { expires: new Date(Date.now() + ms), originalMaxAge: ms } });

  test('take any id', async () => {
    const store = open('/ids');
    const ids = ['::1', "o'neil@example.com", 'x'.repeat(10_000), '', '../a', '\ud800', '\ud801'];
    for (const [n, id] of ids.entries()) await store.set(id, { n });
    for (const [n, id] of ids.entries()) expect(await store.get(id)).toEqual({ n });
  });

  test('cap a time at 366 days, which needs no further write', async () => {
    const store = open('/capped');
    await store.set('a', lasting(1000 * dayMs));
    const [{ leftMs, revision }] = await store.list();
    expect(leftMs).toBeGreaterThan(365 * dayMs);
    await store.touch('a', lasting(1000 * dayMs));
    expect(await store.list()).toMatchObject([{ revision }]);
  });

  test('accept a time below a second, and end a session whose time has passed', async () => {
    const store = open('/brief');
    await store.set('a', lasting(300));
    await store.set('b', lasting(hourMs));
    await store.set('b', lasting(-1));
    expect(await store.get('b')).toBe(null);
  });

  test('touch stores only the cookie, and creates nothing', async () => {
    const store = open('/touched');
    await store.set('a', { ...lasting(hourMs), user: 'ada' });
    for (const id of ['a', 'b']) await store.touch(id, lasting(dayMs));
    expect((await store.get('a')).user).toBe('ada');
    expect((await store.list()).map(({ leftMs }) => leftMs > hourMs)).toEqual([true]);
  });

  test('block a destroyed id for the rest of its time', async () => {
    const store = open('/destroyed');
    await store.set('a', lasting(dayMs));
    await store.destroy('a');
    await expect(store.set('a', lasting(dayMs))).rejects.toMatchObject({ code: 'ENOENT' });
    await store.touch('a', lasting(dayMs));
    expect(await store.get('a')).toBe(null);
    expect((await store.list())[0].leftMs).toBeGreaterThan(dayMs - hourMs);
  });

  test('take a damaged file for a missing session, and report data without a JSON form', async () => {
    const store = open('/damaged');
    await store.set('a', {});
    await stage.client.set((await store.list())[0].path, 'null');
    expect(await store.get('a')).toBe(null);
    await expect(store.set('b', { n: 1n })).rejects.toThrow(TypeError);
  });

  test('name an oversized session in their error, and save its neighbours', async () => {
    const store = open('/oversized');
    await store.set('a', { user: 'ada' });
    const [large, small] = await Promise.allSettled([
      store.set('a', { text: 'é'.repeat(600_000) }),
      store.set('b', { user: 'bob' }),
    ]);
    expect(large.reason).toMatchObject({ code: 'ERR_TOO_LARGE', effect: 'none' });
    expect(large.reason.message).toMatch(/^Cannot save the session: it has 12000\d\d bytes/);
    expect(small.status).toBe('fulfilled');
    expect([(await store.get('a')).user, (await store.get('b')).user]).toEqual(['ada', 'bob']);
  });

  test('need a client and a valid directory', () => {
    expect(() => sessionStore(Promise.resolve(stage.client), '/a')).toThrow('await connect()');
    expect(() => sessionStore(stage.client, '/sessions/')).toThrow('empty name');
  });
});
