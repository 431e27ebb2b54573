// Measures the CPU time that the programs need to start: one read by the command-line client, and
// the restart of a small node.

import { mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { build } from 'esbuild';
import { top } from '../../lib/files.mjs';
import { isListening, poll, toInitialFlags, toServerArguments } from '../../lib/rig.mjs';
import { readThreadSeconds } from '../kernel.mjs';
import { connectTo, freeAddress, nodeEnv } from '../nodes.mjs';
import { runForOutput, start } from '../processes.mjs';
import { median } from '../statistics.mjs';
import { quietFlags } from '../systems/etcd.mjs';

const key = '/config/colour';
const value = 'blue';
const getsPerRound = 5;
const startsPerRound = 3;

const cliGetCase = {
  name: 'cli-get',
  about:
    'CPU time of one "doozer get" or "etcdctl get", the part beyond an empty Node process, and its ratio to a minimal client',
  systems: ['doozer', 'etcd'],
  metrics: [
    { key: 'cpuMs', unit: 'ms' },
    { key: 'beyondRuntimeMs', unit: 'ms', target: { than: 'etcd', most: 4 } },
    { key: 'baselineMs', unit: 'ms' },
    { key: 'toBaseline', unit: 'x', target: { most: 1.25 } },
  ],
  open: async (stage) => {
    const system = await createSystem(stage, 'cli-get');
    const node = await system.start();
    await system.put();
    await measureRuns(system.getCommand, system.env, 1);
    const baseline = stage.contender.system === 'etcd' ? null : await prepareBaseline(system);
    return {
      round: async () => {
        const { cpuMs, output } = await measureRuns(system.getCommand, system.env, getsPerRound);
        if (output.replaceAll('\n', '') !== value.repeat(getsPerRound))
          throw new Error(`unexpected output: ${output}`);
        if (baseline === null) return { cpuMs, beyondRuntimeMs: cpuMs };
        const empty = await measureRuns([process.execPath, '/dev/null'], nodeEnv, getsPerRound);
        const baselineMs = (await baseline(getsPerRound)).cpuMs;
        return {
          cpuMs,
          beyondRuntimeMs: cpuMs - empty.cpuMs,
          baselineMs,
          toBaseline: cpuMs / baselineMs,
        };
      },
      close: () => node.end(),
    };
  },
};

const nodeStartCase = {
  name: 'node-start',
  about: 'CPU time of a single node from its restart until it has served a read',
  systems: ['doozer', 'etcd'],
  metrics: [{ key: 'cpuMs', unit: 'ms', target: { than: 'etcd', most: 6 } }],
  open: async (stage) => {
    const system = await createSystem(stage, 'node-start');
    const first = await system.start();
    await system.put();
    await first.end();
    const restart = async () => {
      const node = await system.start();
      try {
        const stored = await system.get();
        const { main, others } = readThreadSeconds(node.pid);
        if (stored !== value) throw new Error(`read "${stored}" instead of "${value}"`);
        return (main + others) * 1000;
      } finally {
        await node.end();
      }
    };
    return {
      round: async () => {
        const times = [];
        while (times.length < startsPerRound) times.push(await restart());
        return { cpuMs: median(times) };
      },
      close: async () => {},
    };
  },
};

export const startupCases = [cliGetCase, nodeStartCase];

/** Bundles the minimal client, and returns a function that measures it. */
async function prepareBaseline({ address, folder }) {
  const outfile = join(folder, 'minimal-client.cjs');
  await build({
    entryPoints: [join(top, 'tools', 'bench', 'programs', 'minimal-client.mjs')],
    outfile,
    bundle: true,
    platform: 'node',
    // As in the bundle of `doozer`, no native addon is loaded.
    alias: { msgpackr: join(top, 'node_modules', 'msgpackr', 'index.js') },
    external: ['bufferutil', 'utf-8-validate'],
  });
  const env = { ...nodeEnv, NODE_COMPILE_CACHE: join(folder, 'compile-cache') };
  const measure = (count) => measureRuns([process.execPath, outfile, address], env, count);
  await measure(1);
  return measure;
}

/** Runs a command `count` times, and returns the mean CPU time and all output. */
async function measureRuns(command, env, count) {
  const script = `for ((i = 0; i < ${count}; i++)); do "$@" || exit; done; echo; times`;
  const text = await runForOutput('bash', ['-c', script, 'bash', ...command], {
    env: { ...env, LC_ALL: 'C' },
  });
  // `times` prints the user and system time of the shell, and then those of its children.
  const lines = text.trimEnd().split('\n');
  const seconds = [...lines.at(-1).matchAll(/(\d+)m([\d.]+)s/g)].reduce(
    (total, [, minutes, rest]) => total + minutes * 60 + Number(rest),
    0,
  );
  return { cpuMs: (seconds * 1000) / count, output: lines.slice(0, -2).join('\n') };
}

/** Returns the commands for a single node of the contender, which keeps its data across restarts. */
async function createSystem({ contender, options, scratch }, caseName) {
  const folder = join(scratch, `${caseName}-${contender.name}`);
  mkdirSync(folder, { recursive: true });
  const address = await freeAddress();
  const system =
    contender.system === 'etcd'
      ? describeEtcd(options.etcd, folder, address, await freeAddress())
      : describeDoozer(contender, folder, address);
  const [program, ...args] = system.nodeCommand;
  return {
    ...system,
    address,
    folder,
    start: async () => {
      const node = start(program, args, { env: system.env, log: join(folder, 'node.log') });
      const isUp = () => {
        node.expectRunning();
        return isListening(address);
      };
      await poll('the node to listen', isUp, { everyMs: 10 });
      return node;
    },
  };
}

function describeDoozer({ stand, nodeArgs, env }, folder, address) {
  const withClient = async (work) => {
    const client = await connectTo(address);
    return work(client).finally(() => client.close());
  };
  const doozer = join(dirname(stand.doozerd), 'doozer.js');
  const flags = ['-l', address, '-w', 'false', '--data-dir', join(folder, 'data')];
  return {
    env: { ...nodeEnv, ...env },
    nodeCommand: [process.execPath, ...nodeArgs, stand.doozerd, ...flags],
    getCommand: [process.execPath, doozer, '-a', `doozer:?ca=${address}`, 'get', key],
    put: () => withClient((client) => client.set(key, value)),
    get: () => withClient(async (client) => Buffer.from((await client.get(key)).body).toString()),
  };
}

function describeEtcd(program, folder, address, peer) {
  // Use the etcdctl of the same release.
  const etcdctl = join(dirname(program), 'etcdctl');
  const options = [`--endpoints=${address}`, '--dial-timeout=30s', '--command-timeout=30s'];
  const member = {
    name: 'm',
    directory: join(folder, 'data'),
    clientUrl: `http://${address}`,
    peerUrl: `http://${peer}`,
    metricsUrl: '',
  };
  const flags = { ...toInitialFlags(member, [member]), ...quietFlags };
  const getArgs = [...options, 'get', '--print-value-only', key];
  return {
    nodeCommand: [program, ...toServerArguments(member, flags)],
    getCommand: [etcdctl, ...getArgs],
    put: () => runForOutput(etcdctl, [...options, 'put', key, value]),
    get: async () => (await runForOutput(etcdctl, getArgs)).trim(),
  };
}
