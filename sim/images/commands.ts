// The operator's commands, without the parts that need a real disk or network.
import { ClusterError, must } from '../../src/base/index.ts';
import { addNote, readKnownEpochs, requireCluster } from '../../src/server/backup/index.ts';
import { startEpoch } from '../../src/server/lifecycle/index.ts';
import { createOperatorDeps } from '../faults/manual-restore.ts';
import type { Machine } from '../machine.ts';
import { SimProcess } from '../process.ts';
import type { SimStore } from '../store.ts';
import { Violation } from '../witness.ts';
import type { World } from '../world.ts';
import type { Site } from './site.ts';

/** `doozer backup retire` or `confirm`. */
export async function writeNote(
  world: World,
  store: SimStore,
  { clusterId }: Site,
  note: 'retired' | 'confirmed',
): Promise<void> {
  world.trace(() => `-- the backup is ${note}`);
  const backupStore = { store: store.createView(new SimProcess(world), 'operator'), key: null };
  const { clusterName, epochs } = await requireCluster(backupStore, clusterId);
  const epoch = must(epochs.at(-1), 'a cluster must have an epoch').claim.lineage.epoch + 1;
  if (!(await addNote(backupStore, note, { clusterId, epoch, clusterName, address: '' })))
    throw new Violation('progress', `the backup cannot be ${note}`);
}

/** `offline` stands for a command without `--backup`, and `plain` for one with no other option. */
export type NewEpochMode = 'plain' | 'offline' | 'force' | 'copy';

/** `doozerd new-epoch --yes`. Returns the error if the command fails. */
export async function runNewEpoch(
  world: World,
  store: SimStore,
  machine: Machine,
  mode: NewEpochMode,
): Promise<string | null> {
  world.trace(() => `-- new-epoch on ${machine.name}: ${mode}`);
  const { process, storeDeps, directoryDeps } = createOperatorDeps(world, store, machine);
  const deps: Parameters<typeof startEpoch>[0] = {
    ...directoryDeps,
    remedy: 'run it again',
    isCopy: mode === 'copy',
    ...((mode === 'plain' || mode === 'force') && {
      readKnownEpochs: (from, log, conflict) =>
        readKnownEpochs(storeDeps, from, log, { isForced: mode === 'force', conflict }),
    }),
  };
  try {
    await startEpoch(deps, () => Promise.resolve(true));
    return null;
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    world.trace(() => `-- new-epoch failed: ${error.message}`);
    return error.message;
  } finally {
    process.end();
    machine.disk.onProcessEnded();
  }
}
