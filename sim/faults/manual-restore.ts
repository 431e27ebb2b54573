// Simulates an operator who restores an older state of a lost cluster, as `doozerd restore --replace
// --at` does.

import { ClusterError, encodeBase32 } from '../../src/base/index.ts';
import type { Logger } from '../../src/io/interfaces/index.ts';
import { restoreCluster, startNextEpoch } from '../../src/server/backup/index.ts';
import { restoreDataDirectory, successorState } from '../../src/server/lifecycle/index.ts';
import { MountedDisk } from '../disk/mounted.ts';
import type { Machine } from '../machine.ts';
import { SimProcess } from '../process.ts';
import type { SimStore } from '../store.ts';
import type { World } from '../world.ts';

const noop = (): void => {};
const silentLogger: Logger = { error: noop, info: noop, debug: noop, child: () => silentLogger };

/** Creates the process of a command that works on the data directory of a stopped machine. */
export function createOperatorDeps(world: World, store: SimStore, { disk, name }: Machine) {
  const prng = world.createPrng(`operator at ${name}`);
  const process = new SimProcess(world);
  const random = {
    bytes: (count: number) => Uint8Array.from({ length: count }, () => prng.below(256)),
    seed: () => prng.below(2 ** 32),
  };
  return {
    process,
    storeDeps: { store: store.createView(process, name), key: null, clock: process },
    directoryDeps: { disk: new MountedDisk(disk, process), random, logger: silentLogger },
  };
}

/**
 * Restores the state at `percent` of the cluster's history to the empty `machine`, and starts it.
 * Leaves the machine empty if the store has no backup or does not respond.
 */
export async function restoreManually(
  { coverageCounts, world }: { coverageCounts: { oldRestores: number }; world: World },
  store: SimStore,
  machine: Machine,
  percent: number,
): Promise<void> {
  const { process, storeDeps: deps, directoryDeps } = createOperatorDeps(world, store, machine);
  const { random } = directoryDeps;
  const { address, disk } = machine;
  try {
    const { restored } = await restoreCluster(deps, 'sim', { kind: 'newest' });
    const revision = Math.max(1, Math.floor((restored.state.revision * percent) / 100));
    const found = await restoreCluster(deps, 'sim', { kind: 'revision', revision });
    const { state } = found.restored;
    const successor = { epochId: encodeBase32(random.bytes(10)), address, isForced: true };
    await restoreDataDirectory(directoryDeps, async (nodeId) => ({
      state: await startNextEpoch(deps, found.cluster, found.restored, successor, (succession) =>
        successorState(state, nodeId, address, succession),
      ),
    }));
    world.trace(() => `-- revision ${revision} of ${restored.state.revision} was restored`);
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    world.trace(() => `-- the manual restore failed: ${error.message}`);
    machine.loseDataDirectory();
    return;
  } finally {
    process.end();
    disk.onProcessEnded();
  }
  coverageCounts.oldRestores++;
  machine.start([]);
}
