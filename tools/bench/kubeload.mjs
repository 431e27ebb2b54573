// Runs peers/kubeload against clusters that last for one round.

import { pause, poll } from '../lib/rig.mjs';
import { readCpuMs } from './kernel.mjs';
import { createScratchDirectory, remove, runForOutput } from './processes.mjs';
import { buildGo } from './toolchain.mjs';

/** A node has finished its background work once it uses less than `idleCpuMs` in `idleMs`. */
const [idleMs, idleCpuMs] = [300, 10];
/** doozer starts a snapshot within this time after a burst of writes. */
const burstEndMs = 3500;

/** The path of the program, once a case has needed it. */
let building = null;

/**
 * Starts a cluster with `start(stage)`, calls `use({ cluster, kubeload })`, and removes the cluster,
 * so that only one contender's data is in memory. `kubeload(command, flags, indexes)` runs a command
 * against the given members, by default all, and returns its figures.
 */
export async function withCluster(stage, start, use) {
  building ??= buildGo(stage.scratch, 'kubeload', true);
  const program = await building;
  const scratch = createScratchDirectory();
  const cluster = await start({ ...stage, scratch });
  const kubeload = (command, flags, indexes = [...cluster.members.keys()]) =>
    runKubeload(program, command, {
      e: indexes.map((index) => cluster.etcdAddresses[index]),
      pids: indexes.map((index) => cluster.members[index].pid),
      ...flags,
    });
  try {
    return await use({ cluster, kubeload });
  } finally {
    await cluster.end();
    remove(scratch);
  }
}

/** Waits until the work that writes leave behind, such as a snapshot, is done. */
export async function waitUntilIdle(cluster) {
  const isIdle = async () => {
    const before = readCpuMs(cluster.pids());
    await pause(idleMs);
    return readCpuMs(cluster.pids()) - before < idleCpuMs * cluster.members.length;
  };
  await pause(burstEndMs);
  await poll('the cluster to become idle', isIdle, { everyMs: 0 });
}

/** @throws if a request failed or a watch missed an event. */
async function runKubeload(program, command, flags) {
  const args = Object.entries(flags).map(([name, value]) => `-${name}=${value}`);
  const line = await runForOutput(program, [command, ...args]);
  if (/(_errors|_missing|_broken)=[1-9]/.test(line)) throw new Error(`${command} failed: ${line}`);
  const pairs = line
    .trim()
    .split(' ')
    .map((pair) => pair.split('='));
  return Object.fromEntries(pairs.map(([name, value]) => [name, Number(value)]));
}
