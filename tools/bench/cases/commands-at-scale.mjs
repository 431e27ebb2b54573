// Two commands at a usual size and at ten times that, each against its nearest plain operation. The times are the CPU
// times of the command and of one node.
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { poll } from '../../lib/rig.mjs';
import { readCpuMs, sum } from '../kernel.mjs';
import { connectTo, nodeEnv } from '../nodes.mjs';
import { runForOutput } from '../processes.mjs';
import { startCluster } from '../systems/start.mjs';

/** Written to a file that the command loads first. */
const cpuReporter = `process.on('exit', () => {
  const { system, user } = process.cpuUsage();
  console.log((system + user) / 1000);
});`;

export const commandScaleCases = [
  ['jobs', 200, '`doozer jobs` against `doozer find` of their files', prepareJobs],
  [
    'undo-expiring',
    1000,
    'the undo of a deletion of expiring files against plain ones',
    prepareUndo,
  ],
].flatMap(([name, usualCount, about, prepare]) =>
  [usualCount, 10 * usualCount].map((count) => ({
    name: `${name}-${count}`,
    about: `${about}, with ${count}`,
    systems: ['doozer'],
    metrics: [
      { key: 'cpuRatio', unit: 'x' },
      ...['commandMs', 'nodeMs', 'plainCommandMs', 'plainNodeMs'].map((key) => ({
        key,
        unit: 'ms',
      })),
      ...['requests', 'plainRequests'].map((key) => ({ key, unit: 'x' })),
    ],
    open: (stage) => open(stage, count, prepare),
  })),
);

/** `prepare` resolves with the two functions that each measure one command. */
async function open(stage, count, prepare) {
  await using stack = new AsyncDisposableStack();
  const cluster = stack.adopt(await startCluster(stage, { voters: 1 }), (one) => one.end());
  const [address] = cluster.addresses;
  const client = stack.adopt(await connectTo(address), (one) => one.close({ force: true }));
  const reporter = join(stage.scratch, 'report-cpu.cjs');
  writeFileSync(reporter, cpuReporter);
  const doozer = join(dirname(stage.contender.stand.doozerd), 'doozer.js');
  const run = async (...words) => {
    const args = ['--require', reporter, doozer, '-a', address, ...words];
    const [requests, nodeMs] = [await countRequests(address), readCpuMs(cluster.pids())];
    const output = await runForOutput(process.execPath, args, { env: nodeEnv });
    return {
      commandMs: Number(output.trim().split('\n').at(-1)),
      nodeMs: readCpuMs(cluster.pids()) - nodeMs,
      requests: (await countRequests(address)) - requests,
    };
  };
  const [measure, measurePlain] = await prepare(client, run, count);
  // The first runs fill the code cache.
  await measure();
  await measurePlain();
  const round = async () => {
    const [own, plain] = [await measure(), await measurePlain()];
    return {
      ...own,
      cpuRatio: (own.commandMs + own.nodeMs) / (plain.commandMs + plain.nodeMs),
      plainCommandMs: plain.commandMs,
      plainNodeMs: plain.nodeMs,
      plainRequests: plain.requests,
    };
  };
  const opened = stack.move();
  return { round, close: () => opened.disposeAsync() };
}

async function countRequests(address) {
  const text = await (await fetch(`http://${address}/metrics`)).text();
  const series = text.matchAll(/^doozer_requests_total\{protocol="native".*\} (\d+)$/gm);
  return sum(Array.from(series, ([, value]) => Number(value)));
}

/** Of ten jobs, one is a queue with a waiting job, one is a step that runs, and the others are schedules. */
async function prepareJobs(client, run, count) {
  let runningCount = 0;
  const runStep = ({ signal }) => {
    runningCount++;
    return once(signal, 'abort');
  };
  for (let i = 0; i < count; i++) {
    const path = `/jobs/${i}`;
    if (i % 10 === 0) await client.queue(path).add({ i });
    else if (i % 10 === 1) client.once(path, runStep).catch(() => {});
    else void client.schedule(path, '0 3 1 1 *', () => {});
  }
  const isStarted = async () =>
    runningCount === count / 10 &&
    (await client.walk('/jobs/*/.schedule').toArray()).length === 0.8 * count;
  await poll('the jobs to start', isStarted, { everyMs: 500 });
  return [() => run('jobs'), () => run('find', '/jobs')];
}

async function prepareUndo(client, run, count) {
  const prepare = async (directory, options) => {
    for (let start = 0; start < count; start += 100) {
      const paths = Array.from({ length: 100 }, (_, i) => `${directory}/${start + i}`);
      await Promise.all(paths.map((path) => client.set(path, 'x'.repeat(64), options)));
    }
    return async () => {
      await run('rm', '-r', '--yes', directory);
      const figures = await run('undo', '--last', '--yes');
      if ((await client.stat(directory))?.count !== count)
        throw new Error(`the undo has not restored all of ${directory}`);
      return figures;
    };
  };
  return [await prepare('/expiring', { ttl: '1d' }), await prepare('/plain', {})];
}
