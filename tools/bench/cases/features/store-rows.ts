// The stores, called as express-session and express-rate-limit call them.
import { promisify } from 'node:util';
import { rateLimitStore, sessionStore } from '../../../../src/client/stores/index.ts';
import { each, type Row, repeat, type Site, type Work } from './work.ts';

const ttlMs = 3_600_000;
const toSession = (i: number): object => ({
  cookie: {
    originalMaxAge: ttlMs,
    expires: new Date(Date.now() + ttlMs),
    httpOnly: true,
    path: '/',
  },
  user: i,
  cart: Array(i % 9).fill(`sku-${i}`),
});

const setFiles: Work = ({ client, own, size }) =>
  repeat(size, (i) => client.set(`${own}/${i}`, JSON.stringify(toSession(i)), { ttlMs }));

function openSessions({ client, own }: Site) {
  const store = sessionStore(client, own);
  return {
    get: promisify(store.get.bind(store)),
    set: promisify<string, object, void>(store.set.bind(store)),
    touch: promisify<string, object, void>(store.touch.bind(store)),
    destroy: promisify(store.destroy.bind(store)),
  };
}

const eachSession =
  (
    call: (store: ReturnType<typeof openSessions>, id: string, i: number) => Promise<unknown>,
  ): Work =>
  (site) => {
    const store = openSessions(site);
    return repeat(site.size, (i) => call(store, `visitor-${i}`, i));
  };

const createSessions = eachSession((store, id, i) => store.set(id, toSession(i)));
const useSessions = eachSession(async (store, id) => store.touch(id, await store.get(id)));
const onSessions = (plain: Work, feature: Work): Row => ({
  // The first use of a session extends it.
  prepare: (site) => createSessions(site).then(() => useSessions(site)),
  preparePlain: setFiles,
  plain,
  feature,
});

/** Each key is counted `hitCount` times, and its limit is 5. */
const limit = (hitCount: number): Row => ({
  plain: ({ client, own, size }) =>
    repeat(size, (i) => client.countInWindow(`${own}/${i % (size / hitCount)}`, 1, { ttlMs })),
  feature: ({ client, own, size }) => {
    const store = rateLimitStore(client, own);
    store.init({ windowMs: ttlMs, limit: 5 });
    return repeat(size, (i) => store.increment(`10.0.0.${i % (size / hitCount)}`));
  },
});

export const storeRows: Readonly<Record<string, Row>> = {
  'new session': { plain: setFiles, feature: createSessions },
  'unchanged session': onSessions(
    each(({ client }, path) => client.get(path).then((file) => file?.json())),
    useSessions,
  ),
  'changed session': onSessions(
    each(async ({ client }, path) => {
      const session = (await client.get(path))?.json() as object;
      await client.set(path, JSON.stringify({ ...session, seen: true }), { ttlMs });
    }),
    eachSession(async (store, id) =>
      store.set(id, Object.assign(await store.get(id), { seen: true })),
    ),
  ),
  'destroyed session': onSessions(
    each(({ client }, path) => client.delete(path)),
    eachSession((store, id) => store.destroy(id)),
  ),
  'rate limit': limit(1),
  'exceeded rate limit': limit(20),
};
