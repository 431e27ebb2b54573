// Faults that destroy durable data. They are restricted so that recovery stays possible; otherwise
// the simulator would report false bugs.
//
// They affect only one machine, chosen before the run. An acknowledged entry is stored on a
// majority of the voters. While the bad disk is in a minority, an intact voter holds the entry, and
// the intact voters can elect it. If the victim changed, each step would need proof that the
// previous victim had fully recovered.
//
// Two more restrictions apply:
// - Lost voters count until they are removed. A machine that lost its data and returned under a new
//   id accounts for two voters, one of them dead. Intact voters must therefore stay a majority of
//   the membership in force (of both halves, if it is joint).
// - Two faults in one data directory between recoveries may mask each other: a misdirected write
//   leaves one vote slot stale, and a flipped bit in the other slot makes the stale one count. A
//   machine is therefore not damaged again until its node has recovered, which rewrites both slots.
import { type NodeId, sameBytes } from '../../src/base/index.ts';
import { dataDirNames } from '../../src/server/wal/index.ts';
import type { SimCluster } from '../cluster.ts';
import { type Damage, flipTailBit } from '../disk/damage.ts';
import { FileImage } from '../disk/image.ts';
import type { Machine } from '../machine.ts';

/**
 * Damages the disk chosen for corruption in this run, but only if other nodes hold all acknowledged
 * data. Returns whether it did.
 */
export function corrupt(cluster: SimCluster, damage: (machine: Machine) => string | null): boolean {
  const {
    corruptibleMachine,
    machines,
    coverageCounts,
    everFaultedMachines: faultedMachines,
  } = cluster;
  if (corruptibleMachine === null || !mayLose(cluster, corruptibleMachine)) return false;
  cluster.machinesWithDiskFaults.add(corruptibleMachine);
  for (const each of machines) faultedMachines.add(each);
  if (damage(corruptibleMachine) === null) return false;
  corruptibleMachine.disk.wasCorrupted = true;
  coverageCounts.rots++;
  cluster.recordDataLoss(corruptibleMachine);
  return true;
}

export const corruptDisk = (cluster: SimCluster, damage: Damage): boolean =>
  corrupt(cluster, ({ disk }) => damage(disk));

/** Corrupts the tail of the log on the disk chosen for corruption in this run. */
export const corruptTail = (cluster: SimCluster): boolean => corruptDisk(cluster, flipTailBit);

/** A write can be misdirected in a later start than that of the step, so the starts alone do not show this. */
function hasStaleVoteSlot({ disk }: Machine): boolean {
  const file = disk.directoryTree.find(dataDirNames.hardState);
  if (!(file instanceof FileImage)) return false;
  const slotBytes = file.size >> 1;
  return !sameBytes(file.read(0, slotBytes), file.read(slotBytes, slotBytes));
}

function mayLose(
  { checkers, unrecoveredLossByMachine, machines }: SimCluster,
  victim: Machine,
): boolean {
  for (const [machine, { startCountAtLoss: startCount, commitIndex }] of unrecoveredLossByMachine) {
    const applied = machine.node?.view().appliedIndex ?? -1;
    if (machine.startCount > startCount && applied >= commitIndex && !machine.mayHaveLostEntries)
      unrecoveredLossByMachine.delete(machine);
  }
  if (unrecoveredLossByMachine.get(victim)?.startCountAtLoss === victim.startCount) return false;
  if (hasStaleVoteSlot(victim)) return false;
  // A node never returns once its machine has switched to a new node id.
  const isIntact = (id: NodeId): boolean =>
    machines.some(
      (candidate) =>
        candidate !== victim &&
        candidate.dataDirectoryOwner === id &&
        !unrecoveredLossByMachine.has(candidate) &&
        !candidate.mayHaveLostEntries,
    );
  return checkers.clusterModel
    .possibleVoterSets()
    .every(
      (voters) =>
        !voters.some((id) => victim.everHostedNodeIds.has(id)) ||
        voters.filter(isIntact).length * 2 > voters.length,
    );
}
