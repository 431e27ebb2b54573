// Faults that destroy what was durable. A simulator that asks the impossible finds bugs that are none.
//
// They meet one machine only, chosen before the run and never changed. An acknowledged entry stands with a majority
// of the voters: while the bad disk is one of a minority, somebody sound holds the entry, and the sound ones suffice
// to elect it. A victim that wandered from machine to machine would need a proof for each step that the last one has
// everything again.
//
// Two more bounds keep it possible:
// - Voters that are gone stay voters until they are removed. A machine that lost its data and came back under a new
//   id has two voters, the old one among the dead. So in the membership in force, in both halves of a joint one,
//   sound voters stay a majority.
// - Two faults in one folder between two recoveries may hide each other: a misdirected write leaves one slot of the
//   vote old, and a flipped bit in the other one makes the old one count. So a machine that was hit is not hit again
//   before its node recovered, which writes both anew.
import type { NodeId } from '../../base/index.ts';
import type { Cluster } from '../cluster.ts';
import { type Damage, rotTail } from '../disk/damage.ts';
import type { Machine } from '../machine.ts';

/** Damages the disk that is bad in this run, if others hold all that was acknowledged. False: it did not. */
export function spoil(cluster: Cluster, damage: (machine: Machine) => string | null): boolean {
  const { bad, machines, happened, touched } = cluster;
  if (bad === null || !mayLose(cluster, bad)) return false;
  cluster.troubled.add(bad);
  for (const each of machines) touched.add(each);
  if (damage(bad) === null) return false;
  happened.rots++;
  cluster.hit(bad);
  return true;
}

export const spoilDisk = (cluster: Cluster, damage: Damage): boolean =>
  spoil(cluster, ({ disk }) => damage(disk));

/** Spoils its newest records. */
export const spoilTail = (cluster: Cluster): boolean => spoilDisk(cluster, rotTail);

function mayLose({ checkers, hits, machines }: Cluster, victim: Machine): boolean {
  for (const [machine, { starts, committed }] of hits) {
    const applied = machine.node?.view().appliedIndex ?? -1;
    if (machine.starts > starts && applied >= committed && !machine.isInDoubt) hits.delete(machine);
  }
  if (hits.get(victim)?.starts === victim.starts) return false;
  // An id that its machine has left behind will never be heard again.
  const isSound = (id: NodeId): boolean =>
    machines.some((of) => of !== victim && of.folderOf === id && !hits.has(of) && !of.isInDoubt);
  return checkers.cluster
    .votersInForce()
    .every(
      (voters) =>
        !voters.some((id) => victim.ids.has(id)) ||
        voters.filter(isSound).length * 2 > voters.length,
    );
}
