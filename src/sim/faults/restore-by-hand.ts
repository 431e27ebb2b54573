// Simulates an operator who restores an older state of a lost cluster, as `doozerd restore -replace
// -at` does.

import { base32Of, ClusterError, soleMembership } from '../../base/index.ts';
import type { Logger } from '../../io/interfaces/index.ts';
import { beginNextEpoch, restoreCluster } from '../../server/backup/index.ts';
import { nextEpoch, restoreFolder } from '../../server/lifecycle/index.ts';
import type { Cluster } from '../cluster.ts';
import { MountedDisk } from '../disk/mounted.ts';
import type { Machine } from '../machine.ts';
import { Process } from '../process.ts';
import type { SimStore } from '../store.ts';

const nothing = (): void => {};
const quiet: Logger = { error: nothing, info: nothing, debug: nothing, child: () => quiet };

/**
 * Restores the state at `percent` of the cluster's history to the empty `machine`, and starts it.
 * Leaves the machine empty if the store has no backup or does not respond.
 */
export async function restoreByHand(
  { happened, world }: Cluster,
  store: SimStore,
  machine: Machine,
  percent: number,
): Promise<void> {
  const chance = world.chance(`operator at ${machine.name}`);
  const process = new Process(world);
  const parts = { store: store.of(process, machine.name), key: null, clock: process };
  const random = {
    bytes: (count: number) => Uint8Array.from({ length: count }, () => chance.below(256)),
    seed: () => chance.below(2 ** 32),
  };
  const { address, disk } = machine;
  try {
    const { restored } = await restoreCluster(parts, 'sim', { kind: 'newest' });
    const revision = Math.max(1, Math.floor((restored.state.revision * percent) / 100));
    const found = await restoreCluster(parts, 'sim', { kind: 'revision', revision });
    const { state } = found.restored;
    const folder = { disk: new MountedDisk(disk, process), random, logger: quiet };
    const heir = { epochId: base32Of(random.bytes(10)), address, isForced: true };
    await restoreFolder(folder, async (nodeId) => ({
      state: await beginNextEpoch(parts, found.cluster, found.restored, heir, ({ claim, keys }) =>
        nextEpoch(state, {
          term: state.appliedTerm,
          membership: soleMembership(nodeId, address),
          lineage: claim.lineage,
          after: claim,
          keys,
        }),
      ),
    }));
    world.say(() => `-- revision ${revision} of ${restored.state.revision} was restored`);
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    world.say(() => `-- the manual restore failed: ${error.message}`);
    machine.loseFolder();
    return;
  } finally {
    process.end();
    disk.processEnded();
  }
  happened.oldRestores++;
  machine.start([]);
}
