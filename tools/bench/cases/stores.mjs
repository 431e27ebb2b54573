// Measures Express with `doozer/stores`, against `connect-redis` and `rate-limit-redis`.
import { freeAddresses } from '../../lib/rig.mjs';
import { startHelper } from '../helpers.mjs';
import { runLoad } from '../load.mjs';
import { startCluster } from '../systems/start.mjs';
import { warmSeconds } from './traffic.mjs';

export const storeCases = [
  storeCase('store-session', 'Express, with an unchanged session', 'session', 'get'),
  storeCase('store-session-write', 'Express, with a changed session', 'session', 'put'),
  storeCase('store-rate-limit', 'Express, with a rate limit', 'rate-limit', 'get'),
];

function storeCase(name, about, middleware, op) {
  const metrics = [
    { key: 'opsPerS', unit: '/s', target: { than: 'redis', least: 1 } },
    { key: 'p99Ms', unit: 'ms' },
  ];
  const open = async (stage) => {
    const server = await startCluster(stage);
    const app = await startApp(stage, middleware, server).catch(async (error) => {
      await server.end();
      throw error;
    });
    return { round: (n) => measure(stage, app, op, n), close: () => app.end().then(server.end) };
  };
  return { name, about, metrics, open, systems: ['doozer', 'redis', 'redis-defaults'] };
}

async function startApp({ contender }, middleware, server) {
  const [address] = await freeAddresses(1);
  const env = contender.stand ? { BENCH_CHECKOUT: contender.stand.checkout } : {};
  const args = [middleware, contender.system, address, ...server.addresses];
  const helper = await startHelper('middleware-app', args, { ...env, NODE_ENV: 'production' });
  return { address, pids: server.pids, end: () => helper.kill() };
}

async function measure({ options, tools }, { address, pids }, op, round) {
  const warm = round === 0 ? warmSeconds.first : warmSeconds.later;
  const spec = { addrs: [address], op, clients: 64, size: 0, cookies: 1, secs: options.secs, warm };
  const { bins, ...taken } = await runLoad(tools.http, spec, pids());
  if (taken.errors > 0) throw new Error(`${taken.errors} requests failed: ${taken.firstError}`);
  return taken;
}
