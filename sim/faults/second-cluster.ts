// Empty machines that have the addresses and the backup store of a cluster which still runs, as
// when a staging environment is started with production's options.

import { listClusters } from '../../src/server/backup/index.ts';
import type { SimCluster } from '../cluster.ts';
import { restoreWaitMs } from '../options.ts';
import type { SimStore } from '../store.ts';
import { sleep } from '../until.ts';
import { Violation } from '../witness.ts';

/** Long enough for a restart of the new machines and two attempts to restore. */
const silenceMs = 2 * restoreWaitMs + 5000;

/** Returns true if the store records an objection. A member may die before it abandons the claim. */
export async function wasObjectedTo(
  { world }: SimCluster,
  { memoryStore }: SimStore,
  requiresOutcome: boolean,
): Promise<boolean> {
  const check = async (): Promise<boolean> => {
    const [cluster] = await listClusters({ store: memoryStore, key: null });
    if (cluster === undefined) return false;
    const state = cluster.epochs.at(-1)?.state;
    if (state !== 'given up' && (requiresOutcome || state !== 'claimed')) return false;
    for await (const { name } of memoryStore.list(`${cluster.clusterId}/epochs/`)) {
      if (name.endsWith('/objection')) return true;
    }
    return false;
  };
  const [result] = await Promise.all([check(), sleep(world, 1)]);
  return result;
}

/**
 * Cuts the running cluster off from its store after it has objected, restarts the new machines, and
 * checks that they do not take the silence for its death.
 */
export async function checkObjectionIsFinal(
  cluster: SimCluster,
  store: SimStore,
  isRestored: () => boolean,
): Promise<void> {
  const { coverageCounts, replacementMachines, machines, world } = cluster;
  world.trace(() => '-- the running cluster loses its store');
  for (const { name } of machines) store.cutOffMachines.add(name);
  for (const [i, machine] of replacementMachines.entries()) {
    machine.kill();
    world.after(100 * i, () => machine.start([]));
  }
  await sleep(world, silenceMs);
  if (isRestored()) {
    throw new Violation('return', 'a running cluster was replaced although it had objected');
  }
  coverageCounts.objections++;
}

/** Replaces the machines that met an objection with empty ones, which may restore the cluster. */
export function replaceObjectedMachines({ replacementMachines, world }: SimCluster): void {
  world.trace(() => '-- the new machines get empty disks');
  for (const machine of replacementMachines) {
    machine.kill();
    machine.loseDataDirectory();
  }
  for (const machine of replacementMachines) machine.start([]);
}
