// `npm run bench`: measures throughput and latency, optionally against etcd and ZooKeeper or
// another build. docs/operations/performance.md describes each case.
import { writeFileSync } from 'node:fs';
import { cpus, loadavg } from 'node:os';
import { join } from 'node:path';
import { cases } from './bench/cases/cases.mjs';
import { parseOptions, usage } from './bench/options.mjs';
import { endAll, endOnSignals, scratchFolder } from './bench/processes.mjs';
import { runCases } from './bench/run.mjs';
import { makeStand } from './bench/stand.mjs';
import { pairedTableOf, tableOf } from './bench/table.mjs';
import { installPeers, makeTools } from './bench/toolchain.mjs';
import { ensureBuilt } from './ensure.mjs';
import { top } from './files.mjs';

const tell = (line) => console.error(line);

endOnSignals();
try {
  await main();
} catch (error) {
  console.error(`bench: ${error.message}`);
  process.exitCode = 1;
} finally {
  await endAll();
}

async function main() {
  const names = cases.map(({ name }) => name);
  const options = parseOptions(process.argv.slice(2), names);
  if (options.help) return void console.log(usage);
  if (options.list) return void console.log(names.join('\n'));
  const began = { at: new Date().toISOString(), load: loadavg() };
  if (options.builds.some(({ folder }) => folder === null)) await ensureBuilt();
  const scratch = scratchFolder();
  const contenders = contendersOf(options, scratch);
  // This process also loads its client library from the first build.
  process.env.BENCH_DIST = contenders[0].stand.dist;
  if (options.peers) await installPeers();
  const tools = await makeTools({ scratch, peers: options.peers, load: options.load });
  const wanted = cases.filter(({ name }) => options.cases.includes(name));
  const machine = { cpus: cpus().map(({ model }) => model), node: process.version, ...began };
  const keep = (results) => {
    if (options.json === null) return;
    writeFileSync(options.json, `${JSON.stringify({ machine, options, results }, null, 1)}\n`);
  };
  const plan = { cases: wanted, contenders, options, scratch, tools };
  const results = await runCases(plan, tell, keep);
  console.log(options.builds.length === 2 ? pairedTableOf(results) : tableOf(results));
  const loads = Object.entries(tools).map(([system, { name }]) => `${system} by ${name}`);
  console.log(
    `load generators: ${loads.join(', ')}; load average before the run: ${began.load[0].toFixed(2)}`,
  );
  if (results.some(({ faults }) => Object.values(faults).flat().length > 0)) process.exitCode = 1;
}

function contendersOf({ builds, peers }, scratch) {
  const ours = builds.map(({ name, folder, nodeArgs, env }) => ({
    ...{ name, system: 'doozer', nodeArgs, env },
    stand: makeStand(scratch, folder ?? join(top, 'dist'), name),
  }));
  const others = ['etcd', 'zookeeper'].map((name) => ({ name, system: name, stand: null }));
  return [...ours, ...(peers ? others : [])];
}
