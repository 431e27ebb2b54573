// Counts the work of a single put, which shows changes that are too small for the noise of CPU time.
// Prints it by module, or with CALLS_BY=function by function.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { dirname } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { sum } from '../kernel.mjs';
import { fill, startLoad } from '../load.mjs';
import { startCluster } from '../systems/start.mjs';
import { valueBytes } from './traffic.mjs';

const probe = fileURLToPath(new URL('../programs/calls.mjs', import.meta.url));
/** A function that fewer of the puts call belongs to a timer, not to the path of a put. */
const pathShareMin = 0.5;
/** Counting slows the nodes down, so they get fewer keys than in the timed cases. */
const keys = 500;

export const putCallsCase = {
  name: 'put-calls',
  about: 'calls, promises, timers and system calls per put on three nodes, 1 client',
  systems: ['doozer'],
  rounds: () => 1,
  metrics: [
    { key: 'calls', unit: '', target: { most: 6000 } },
    { key: 'leaderFunctions', unit: '', target: { most: 600 } },
    ...['promises', 'timers', 'systemCalls'].map((key) => ({ key, unit: '' })),
  ],
  open: async (stage) => {
    // The launcher's wrapper would shift the positions in the bundle.
    const env = { DOOZER_CODE_CACHE: 'off' };
    const cluster = await startCluster(stage, { nodeArgs: ['--import', probe], env });
    await fill(stage.tools.doozer, { addrs: cluster.addresses, keys, size: valueBytes });
    return { round: () => count(stage, cluster), close: cluster.end };
  },
};

async function count({ options, tools }, cluster) {
  const leader = await cluster.leader();
  const spec = {
    addrs: [cluster.addresses[leader]],
    keys,
    size: valueBytes,
    op: 'put',
    clients: 1,
  };
  /** Calls `begin` before a run, and its result afterwards. Returns those rows with counts per put. */
  const perPut = async (begin) => {
    const ends = await Promise.all(cluster.members.map(begin));
    const { ops } = await startLoad(tools.doozer, { ...spec, secs: options.secs, warm: 0.001 })
      .result;
    const rowsByNode = await Promise.all(ends.map((end) => end()));
    return rowsByNode.flatMap((rows, node) =>
      rows.map(([file, name, n]) => ({ file, name, isLeader: node === leader, count: n / ops })),
    );
  };
  const fromProbe = (mode, key) => async (node) => {
    await node.ask(mode);
    return async () => (await node.ask())[key];
  };
  const calls = await perPut(fromProbe('calls', 'calls'));
  const created = await perPut(fromProbe('resources', 'created'));
  const hasStrace = spawnSync('strace', ['-V']).status === 0;
  const system = hasStrace ? await perPut(traceSystemCalls) : [];
  const byFunction = process.env.CALLS_BY === 'function';
  printRows('calls', calls, ({ file, name }) => (byFunction ? `${file} ${name}` : toModule(file)));
  printRows(
    'promises and timers',
    created,
    ({ file, name }) => `${byFunction ? file : toModule(file)} ${name}`,
  );
  printRows('system calls', system, ({ name }) => name);
  const total = (rows) => sum(rows.map((row) => row.count));
  return {
    calls: total(calls),
    leaderFunctions: calls.filter(isOnLeaderPath).length,
    promises: total(created.filter(({ name }) => name === 'promises')),
    timers: total(created.filter(({ name }) => name === 'timers')),
    ...(hasStrace && { systemCalls: total(system) }),
  };
}

const isOnLeaderPath = (row) => row.isLeader && row.count >= pathShareMin;

const toModule = (file) =>
  file.startsWith('node:')
    ? 'node'
    : (/^node_modules\/[^/]+/.exec(file)?.[0] ?? dirname(file).replace(/^(dist\/)?src\//, ''));

async function traceSystemCalls({ pid }) {
  const strace = spawn('strace', ['-f', '-c', '-U', 'calls,name', '-p', String(pid)]);
  await once(strace.stderr, 'readable');
  return async () => {
    strace.kill('SIGINT');
    const rows = (await text(strace.stderr)).matchAll(/^ *(\d+) (?!total)(\w+)$/gm);
    return [...rows].map(([, n, name]) => ['', name, Number(n)]);
  };
}

function printRows(title, rows, toKey) {
  const groups = new Map();
  for (const row of rows) {
    const [leader, followers, used] = groups.get(toKey(row)) ?? [0, 0, 0];
    const [own, other] = row.isLeader ? [row.count, 0] : [0, row.count];
    groups.set(toKey(row), [leader + own, followers + other, used + Number(isOnLeaderPath(row))]);
  }
  const lines = [...groups]
    .filter(([, [leader, followers]]) => leader + followers >= pathShareMin)
    .sort(([, a], [, b]) => b[0] + b[1] - a[0] - a[1])
    .map(([key, counts]) => `${counts.map((n) => n.toFixed(1).padStart(10)).join('')}  ${key}`);
  console.error([`    leader followers  distinct  ${title} per put`, ...lines, ''].join('\n'));
}
