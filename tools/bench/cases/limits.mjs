// Times the commands that list or read, at a tenth of a limit and at the limit.
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { readCpuMs } from '../kernel.mjs';
import { limitRows } from '../limit-rows.mjs';
import { connectTo } from '../nodes.mjs';
import { startCluster } from '../systems/start.mjs';

/** Ten times the data, with room for sorting it and for noise. */
const growthMax = 15;

export const limitCases = limitRows.map((row) => ({
  name: `limits-${row.name}`,
  about: `the commands that read ${row.name}: their time at the limit, and the growth of their CPU time from a tenth`,
  systems: ['doozer'],
  metrics: row.commands.flatMap((command) => [
    { key: `${command} Ms`, unit: 'ms' },
    { key: `${command} CPU Ms`, unit: 'ms' },
    { key: `${command} growth`, unit: 'x', target: { most: growthMax } },
  ]),
  open: async (stage) => ({ round: () => measure(stage, row), close: () => {} }),
}));

async function measure(stage, { commands, fill, max }) {
  const cluster = await startCluster(stage, { voters: 1 });
  try {
    const [address] = cluster.addresses;
    const client = await connectTo(address);
    try {
      const count = Math.ceil(max * stage.options.filesPart);
      const tenth = Math.ceil(count / 10);
      await fill(client, 0, tenth);
      const small = await timeCommands(stage, cluster, commands);
      await fill(client, tenth, count);
      const large = await timeCommands(stage, cluster, commands);
      return Object.fromEntries(
        commands.flatMap((command, i) => [
          [`${command} Ms`, large[i].wallMs],
          [`${command} CPU Ms`, large[i].cpuMs],
          [`${command} growth`, large[i].cpuMs / small[i].cpuMs],
        ]),
      );
    } finally {
      await client.close();
    }
  } finally {
    await cluster.end();
  }
}

async function timeCommands({ contender }, cluster, commands) {
  const doozer = join(dirname(contender.stand.doozerd), 'doozer.js');
  const options = { env: { ...process.env, DOOZER_URI: cluster.addresses[0] }, maxBuffer: 2 ** 30 };
  const times = [];
  for (const command of commands) {
    const [startMs, startCpuMs] = [performance.now(), readTotalCpuMs(cluster)];
    await promisify(execFile)(process.execPath, [doozer, ...command.split(' ')], options).catch(
      (error) => {
        // At a limit, an alarm makes the cluster degraded.
        if (command !== 'status' || error.code !== 1) throw error;
      },
    );
    times.push({
      wallMs: performance.now() - startMs,
      cpuMs: readTotalCpuMs(cluster) - startCpuMs,
    });
  }
  return times;
}

/** Includes the commands that have exited, whose times Linux gives in ticks of 10 ms. */
function readTotalCpuMs(cluster) {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1].split(' ');
  return readCpuMs(cluster.pids()) + 10 * (Number(fields[13]) + Number(fields[14]));
}
