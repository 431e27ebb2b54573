// The operator's commands, without the parts that need a real disk or network.
import { must } from '../../base/index.ts';
import { addNote, requireCluster } from '../../server/backup/index.ts';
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
