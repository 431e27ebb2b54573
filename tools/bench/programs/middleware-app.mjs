// An Express application with one middleware: `node tools/bench/programs/middleware-app.mjs session|rate-limit
// doozer|redis ADDRESS STORE_ADDRESS...`. A PUT changes the session. Prints `ready` once it listens.
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import session from 'express-session';
import { loadModule } from '../load-module.mjs';

const [middleware, system, address, ...addresses] = process.argv.slice(2);

async function openDoozerStore() {
  const { connect } = await loadModule('client/connect');
  const { rateLimitStore, sessionStore } = await loadModule('client/stores');
  const createStore = middleware === 'session' ? sessionStore : rateLimitStore;
  return createStore(await connect({ addresses }), '/bench');
}

async function openRedisStore() {
  const { createClient } = await import('redis');
  const client = await createClient({ url: `redis://${addresses[0]}` }).connect();
  if (middleware === 'session') return new (await import('connect-redis')).RedisStore({ client });
  const { RedisStore } = await import('rate-limit-redis');
  return new RedisStore({ sendCommand: (...args) => client.sendCommand(args) });
}

const store = await (system === 'doozer' ? openDoozerStore() : openRedisStore());
const app = express();
app.use(
  middleware === 'session'
    ? session({ store, secret: 'bench', resave: false, saveUninitialized: false })
    : rateLimit({ store, limit: 1e9, keyGenerator: ({ url }) => url }),
);
app.use((request, response) => {
  const { method, session: data } = request;
  if (data && (method === 'PUT' || !data.user))
    Object.assign(data, { user: 'ada@example.com', visits: (data.visits ?? 0) + 1 });
  response.send('ok');
});
const [host, port] = address.split(':');
app.listen(Number(port), host, () => console.log('ready'));
