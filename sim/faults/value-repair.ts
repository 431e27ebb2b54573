import type { ValueFile } from '../../src/server/values/index.ts';
import { checkStoredValues } from '../checkers/values.ts';
import { listEvicted } from '../checkers/written-values.ts';
import type { SimCluster } from '../cluster.ts';
import { FileImage } from '../disk/image.ts';
import type { Machine } from '../machine.ts';
import { until } from '../until.ts';

/** Covers the longest delay between two attempts at a repair. */
const repairWithinMs = 70_000;

/** Checks that each healed node has all its values on disk, after a repair if its disk was damaged. */
export async function checkValuesReadable(
  cluster: SimCluster,
  core: readonly Machine[],
): Promise<void> {
  for (const machine of core) {
    if (machine.node === null) continue;
    if (machine.disk.wasCorrupted) await awaitRepair(cluster, machine);
    if (machine.node !== null) checkStoredValues(machine.disk, machine.node.view());
  }
}

async function awaitRepair({ world }: SimCluster, machine: Machine): Promise<void> {
  const hasAllFiles = (): boolean =>
    machine.node !== null &&
    listEvicted(machine.node.view()).every(
      ({ source }) =>
        machine.disk.directoryTree.find((source as ValueFile).path) instanceof FileImage,
    );
  await until(world, hasAllFiles, `${machine.name} has replaced its missing files`, repairWithinMs);
  let verifyingNode: object | null = null;
  const isRepaired = (): boolean => {
    machine.callNode((node) => {
      if (verifyingNode !== node) node.valueRepair.recheck('all');
      verifyingNode = node;
    });
    const damage = machine.node === verifyingNode ? machine.node?.status().valueDamage : undefined;
    return damage?.lostCount === 0 && !damage.isBusy && !damage.isRepairing;
  };
  await until(world, isRepaired, `${machine.name} has repaired its values`, repairWithinMs);
}
