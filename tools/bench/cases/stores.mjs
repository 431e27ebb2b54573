// Measures Express with `doozer/stores`, against `connect-redis` and `rate-limit-redis`.
import { join } from 'node:path';
import { freeAddresses } from '../../lib/rig.mjs';
import { startHelper } from '../helpers.mjs';
import { runLoad } from '../load.mjs';
import { startDefaultRedis } from '../systems/redis.mjs';
import { startCluster } from '../systems/start.mjs';
import { warmSeconds } from './traffic.mjs';

export const storeCases = [
  storeCase('store-session', 'Express, with an unchanged session', 'session', 'get'),
  storeCase('store-session-write', 'Express, with a changed session', 'session', 'put'),
  storeCase('store-rate-limit', 'Express, with a rate limit', 'rate-limit', 'get'),
];

/** Redis is measured with synced replicas and with its defaults. doozer's one rate stands beside both. */
function storeCase(name, about, middleware, op) {
  const metrics = [
    { key: 'syncedPerS', unit: '/s', target: { than: 'peer', least: 1 } },
    { key: 'defaultsPerS', unit: '/s' },
    { key: 'p99Ms', unit: 'ms' },
  ];
  const open = async (stage) => {
    const { system } = stage.contender;
    const parts = [];
    const own = (part) => parts[parts.push(part) - 1];
    const close = async () => {
      for (const part of parts.toReversed()) await part.end();
    };
    const apps = [];
    try {
      const servers = [own(await startCluster(stage))];
      const plan = {
        folder: join(stage.scratch, `${name}-defaults`),
        program: stage.options.redis,
      };
      if (system === 'redis') servers.push(own(await startDefaultRedis(plan)));
      for (const server of servers) apps.push(own(await startApp(stage, middleware, server)));
    } catch (error) {
      await close();
      throw error;
    }
    const round = async (n) => {
      const taken = [];
      for (const app of apps) taken.push(await measure(stage, app, op, n));
      const [synced, defaults = synced] = taken;
      return { ...synced, syncedPerS: synced.opsPerS, defaultsPerS: defaults.opsPerS };
    };
    return { round, close };
  };
  return { name, about, metrics, open, systems: ['doozer', 'redis'] };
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
