// Runs the benchmark that the command line describes.
import { writeFileSync } from 'node:fs';
import { cpus, loadavg } from 'node:os';
import { join } from 'node:path';
import { top } from '../lib/files.mjs';
import { copyBuild } from './build-copy.mjs';
import { cases, groups } from './cases/cases.mjs';
import { parseOptions, usage } from './options.mjs';
import { cleanUp, cleanUpOnSignals, createScratchDirectory } from './processes.mjs';
import { runCases } from './run.mjs';
import { readEtcdVersion } from './systems/etcd.mjs';
import { readRedisVersion } from './systems/redis.mjs';
import { formatPairedTable, formatTable } from './table.mjs';
import { installPeers, prepareLoadTools } from './toolchain.mjs';

const logProgress = (line) => console.error(line);

cleanUpOnSignals();
try {
  await main();
} catch (error) {
  console.error(`bench: ${error.message}`);
  process.exitCode = 1;
} finally {
  await cleanUp();
}

async function main() {
  const names = cases.map(({ name }) => name);
  const options = parseOptions(process.argv.slice(2), names, groups);
  if (options.help) return void console.log(usage);
  const groupLines = Object.entries(groups).map(([name, members]) => `${name}: ${members}`);
  if (options.list) return void console.log([...names, ...groupLines].join('\n'));
  const began = { at: new Date().toISOString(), load: loadavg() };
  const scratch = createScratchDirectory();
  process.env.DOOZER_CODE_CACHE = join(scratch, 'code-cache');
  const contenders = createContenders(options, scratch);
  // This process also loads its client library from the first build.
  process.env.BENCH_CHECKOUT = contenders[0].stand.checkout;
  await installPeers(options);
  const etcd = options.etcd === null ? null : await readEtcdVersion(options.etcd);
  const redis = options.redis === null ? null : await readRedisVersion(options.redis);
  const tools = await prepareLoadTools({ scratch, peers: options.peers, load: options.load });
  const selectedCases = selectCases(options, tools);
  const machine = {
    cpus: cpus().map(({ model }) => model),
    node: process.version,
    etcd,
    redis,
    ...began,
  };
  const saveResults = (results) => {
    if (options.json === null) return;
    writeFileSync(options.json, `${JSON.stringify({ machine, options, results }, null, 1)}\n`);
  };
  const plan = { cases: selectedCases, contenders, options, scratch, tools };
  const results = await runCases(plan, logProgress, saveResults);
  console.log(options.builds.length === 2 ? formatPairedTable(results) : formatTable(results));
  const loads = Object.entries(tools).map(([system, { name }]) => `${system} by ${name}`);
  console.log(
    `load generators: ${loads.join(', ')}; load average before the run: ${began.load[0].toFixed(2)}`,
  );
  if (etcd !== null) console.log(`etcd version: ${etcd}`);
  if (redis !== null) console.log(`Redis version: ${redis}`);
  if (results.some(({ faults }) => Object.values(faults).flat().length > 0)) process.exitCode = 1;
}

/** Omits the cases whose load generator could not be built. */
function selectCases(options, tools) {
  return cases.filter(({ name, tool }) => {
    if (!options.cases.includes(name)) return false;
    if (tool === undefined || tool in tools) return true;
    logProgress(`${name}: skipped, because etcd's Go client is missing; --etcd installs it`);
    return false;
  });
}

function createContenders({ builds, peers, etcd, postgres, redis }, scratch) {
  const ours = builds.map(({ name, folder, nodeArgs, env }) => ({
    ...{ name, system: 'doozer', nodeArgs, env },
    stand: copyBuild(scratch, folder ?? top, name),
  }));
  const others = [
    ...(etcd === null ? [] : ['etcd']),
    ...(peers ? ['zookeeper'] : []),
    ...(redis === null ? [] : ['redis', 'redis-defaults']),
    ...(postgres === null ? [] : ['postgres']),
  ];
  return [...ours, ...others.map((name) => ({ name, system: name, stand: null }))];
}
