// Measures one application's latency beside each bug of firedrills/neighbours, and without it.
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { constants, setPriority } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { pause } from '../../lib/rig.mjs';
import { startProgram } from '../helpers.mjs';
import { loadModule } from '../load-module.mjs';
import { quantile } from '../statistics.mjs';
import { startCluster } from '../systems/start.mjs';

const drill = new URL('../../../firedrills/neighbours/', import.meta.url);
const faultyProgram = fileURLToPath(new URL('faulty.ts', drill));
const bugNames = ['files', 'leases', 'rewrites', 'watches', 'connections'];
const putsPerSecond = 200;
const settleMs = 1000;

export const neighbourCases = bugNames.map((bug) => ({
  name: `neighbour-${bug}`,
  about: `paced puts beside an application with the bug "${bug}", relative to a quiet cluster`,
  systems: ['doozer'],
  metrics: [
    { key: 'p99Ratio', unit: '', target: { most: 2 } },
    { key: 'quietP99', unit: 'ms' },
    { key: 'p99', unit: 'ms' },
  ],
  open: (stage) => open(stage, bug),
}));

async function open(stage, bug) {
  const { contender, options } = stage;
  const { doozerd } = contender.stand;
  const { faultyDirectory, faultyName, protections } = await import(new URL('bugs.ts', drill));
  const secret = randomBytes(16).toString('hex');
  const cluster = await startCluster(stage, { secret });
  const { addresses } = cluster;
  const env = { ...process.env, DOOZER_URI: `doozer:?ca=${addresses[0]}&sk=${secret}` };
  const run = (...args) =>
    execFileSync(process.execPath, [join(doozerd, '../doozer.js'), ...args], {
      env,
      stdio: 'pipe',
    });
  const addAccount = (name, glob) =>
    JSON.parse(run('access', 'add', name, '--read', glob, '--write', glob, '--json')).secret;
  const { connect } = await loadModule('client/connect');
  let shop;
  const close = async () => {
    await shop?.close();
    await cluster.end();
  };
  try {
    const faultyEnv = {
      SECRET: addAccount(faultyName, `${faultyDirectory}/**`),
      REWRITE_COUNT: '3',
    };
    for (const args of protections) run(...args);
    shop = await connect({ addresses, secret: addAccount('shop', '/shop/**') });
    await measureP99(shop, 15);
    const besideBug = async () => {
      const faulty = await startProgram(faultyProgram, [bug, ...addresses], faultyEnv);
      // In production, it would not compete with the nodes for their cores.
      setPriority(faulty.child.pid, constants.priority.PRIORITY_LOW);
      try {
        return await measureP99(shop, options.secs);
      } finally {
        await faulty.kill();
        run('access', 'evict', faultyName);
        await pause(settleMs);
      }
    };
    const round = async (n) => {
      const first = n % 2 === 1 ? await besideBug() : null;
      const quietP99 = await measureP99(shop, options.secs);
      const p99 = first ?? (await besideBug());
      return { p99Ratio: p99 / quietP99, quietP99, p99 };
    };
    return { round, close };
  } catch (error) {
    await close();
    throw error;
  }
}

/** Sends puts at a fixed rate, so that a stall delays all those that were due in it. */
async function measureP99(client, seconds) {
  const puts = [];
  const startMs = performance.now();
  for (let n = 0; n < seconds * putsPerSecond; n++) {
    await pause(Math.max(0, startMs + (1000 * n) / putsPerSecond - performance.now()));
    const sentMs = performance.now();
    const put = client.set(`/shop/${n % 100}`, 'x'.repeat(256));
    puts.push(put.then(() => performance.now() - sentMs));
    // A failure is reported below, and must not count as unhandled until then.
    puts.at(-1).catch(() => {});
  }
  return quantile(
    (await Promise.all(puts)).sort((a, b) => a - b),
    0.99,
  );
}
