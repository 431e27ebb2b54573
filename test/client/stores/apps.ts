// The same small application in Express and in Fastify, with the real middleware.
import { once } from 'node:events';
import fastifyCookie from '@fastify/cookie';
import fastifyRateLimit from '@fastify/rate-limit';
import fastifySession from '@fastify/session';
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import session from 'express-session';
import Fastify from 'fastify';
import { connect } from '../../../src/client/connect/index.ts';
import { rateLimitStore, sessionStore } from '../../../src/client/stores/index.ts';

const secret = 'a secret of at least thirty-two characters';
const keyGenerator = (request) => decodeURIComponent(request.headers['x-key'] ?? '');

/** `hold` is awaited by the routes below /slow, between the load and the save of the session. */
export async function startExpress(client, { directory, hold, limiter, sessions, storeOptions }) {
  const app = express();
  if (limiter) {
    const store = rateLimitStore(client, directory, storeOptions);
    app.use(rateLimit({ keyGenerator, ...limiter, store }));
  }
  if (sessions) {
    const store = sessionStore(client, directory);
    app.use(session({ secret, resave: false, saveUninitialized: false, ...sessions, store }));
  }
  const call = (request, method) =>
    new Promise((resolve, reject) =>
      request.session[method]((error) => (error ? reject(error) : resolve())),
    );
  for (const [path, route] of Object.entries(createRoutes(call, hold)))
    app.get(path, async (request, response) => response.json(await route(request)));
  app.use((error, _request, response, _next) => response.status(500).json({ code: error.code }));
  const server = app.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return { url: `http://127.0.0.1:${server.address().port}`, close: () => server.close() };
}

export async function startFastify(client, { directory, hold, limiter, sessions }) {
  const app = Fastify();
  if (limiter) {
    const { limit: max, windowMs: timeWindow, passOnStoreError: skipOnError, ...rest } = limiter;
    const store = rateLimitStore(client, directory);
    await app.register(fastifyRateLimit, {
      keyGenerator,
      max,
      timeWindow,
      skipOnError,
      ...rest,
      store,
    });
  }
  if (sessions) {
    const store = sessionStore(client, directory);
    const cookie = { secure: false, ...sessions.cookie };
    await app.register(fastifyCookie);
    await app.register(fastifySession, {
      secret,
      saveUninitialized: false,
      ...sessions,
      cookie,
      store,
    });
  }
  const call = (request, method) => request.session[method]();
  for (const [path, route] of Object.entries(createRoutes(call, hold))) app.get(path, route);
  return { url: await app.listen({ host: '127.0.0.1', port: 0 }), close: () => app.close() };
}

function createRoutes(call, hold) {
  const show = ({ session, sessionID }) => ({
    user: session?.user ?? null,
    cart: session?.cart,
    id: sessionID ?? session?.sessionId,
    storeId: session?.sessionStoreId,
  });
  const steps = {
    '/': () => {},
    '/login': async (request) => {
      await call(request, 'regenerate');
      request.session.user = 'ada';
    },
    '/logout': (request) => call(request, 'destroy'),
    '/reload': (request) => call(request, 'reload'),
    '/cart': ({ session }) => Object.assign(session, { cart: 1 }),
    '/remember': ({ session }) => Object.assign(session.cookie, { maxAge: 30 * 86_400_000 }),
    '/slow/read': () => hold(),
    '/slow/write': async ({ session }) => {
      await hold();
      session.cart = 2;
    },
  };
  const toRoute = (step) => async (request) => {
    await step(request);
    return show(request);
  };
  return Object.fromEntries(Object.entries(steps).map(([path, step]) => [path, toRoute(step)]));
}

export const frameworks = { Express: startExpress, Fastify: startFastify };

/** Returns a function that requests a URL with the cookie of the last response that set one. */
export function createVisitor(key = '') {
  const visit = async (app, path = '/', cookie = visit.cookie) => {
    const headers = { cookie, 'x-key': encodeURIComponent(key), connection: 'close' };
    const response = await fetch(app.url + path, { headers });
    visit.cookie = response.headers.getSetCookie()[0]?.split(';')[0] ?? visit.cookie;
    const text = await response.text();
    const { status } = response;
    return { ...(text.startsWith('{') && JSON.parse(text)), status, headers: response.headers };
  };
  visit.cookie = '';
  return visit;
}

if (import.meta.main) {
  const [uri, plans] = process.argv.slice(2);
  const client = await connect(uri);
  const apps = await Promise.all(
    JSON.parse(plans).map((plan) => frameworks[plan.framework](client, plan)),
  );
  process.on('disconnect', () => process.exit());
  process.send(apps.map(({ url }) => ({ url })));
}
