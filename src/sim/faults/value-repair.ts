import { checkStoredValues } from '../checkers/values.ts';
import { listEvicted } from '../checkers/written-values.ts';
import type { SimCluster } from '../cluster.ts';
import type { Machine } from '../machine.ts';
import { until } from '../until.ts';

/** Covers the longest delay between two attempts at a repair. */
const repairWithinMs = 70_000;

/** Checks that each healed node can read all its values, after a repair if its disk was damaged. */
export async function checkValuesReadable(
  cluster: SimCluster,
  core: readonly Machine[],
): Promise<void> {
  for (const machine of core) {
    if (machine.node === null) continue;
    if (!machine.disk.wasCorrupted) checkStoredValues(machine.disk, machine.node.view());
    else await awaitRepair(cluster, machine);
  }
}

function awaitRepair({ world }: SimCluster, machine: Machine): Promise<void> {
  let isReadable = false;
  let loadingNode: object | null = null;
  const poll = (): boolean => {
    machine.callNode((node) => {
      if (loadingNode === node) return;
      loadingNode = node;
      node.values.load(listEvicted(node.view()), (error) => {
        isReadable ||= error === null;
        loadingNode = null;
      });
    });
    return isReadable;
  };
  return until(world, poll, `${machine.name} has repaired its values`, repairWithinMs);
}
