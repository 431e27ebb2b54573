import type { SimCluster } from '../cluster.ts';
import type { Machine } from '../machine.ts';
import type { PlanStep } from '../plan.ts';

/**
 * A bare majority acknowledges writes. One of its machines is then reverted, and forms a quorum with those
 * that were absent, which cannot detect that. The machines that have the writes return last.
 */
export function formStaleQuorum(
  cluster: SimCluster,
  reverted: Machine,
  { choice, forMs }: PlanStep,
): void {
  const { world, machines, coverageCounts } = cluster;
  const phaseMs = forMs / 3;
  const voters = cluster.findLeader()?.node?.status().raft.membership.voters ?? [];
  const isVoter = ({ nodeId }: Machine): boolean => nodeId !== null && voters.includes(nodeId);
  const others = machines.filter((machine) => machine !== reverted);
  const absent = others.filter(isVoter).slice(0, Math.floor((voters.length - 1) / 2));
  if (absent.length === 0 || !isVoter(reverted)) return;
  const later = (ms: number, act: () => void): void =>
    void world.after(ms, () => cluster.haveFaultsStopped || act());
  for (const machine of absent) cluster.crashAndRestart(machine, 'kill', phaseMs + 50);
  cluster.crashAndRestart(reverted, 'kill', 50);
  const copy = cluster.copyDataDirectory(reverted);
  later(phaseMs, () => {
    for (const machine of others.filter((other) => !absent.includes(other)))
      cluster.crashAndRestart(machine, choice % 2 === 0 ? 'kill' : 'cutPower', phaseMs);
    coverageCounts.oldCopies++;
    cluster.crashAndRestart(reverted, 'kill', 50);
    cluster.restoreOldCopy(reverted, copy);
  });
  // A restart hides that the node has participated, and makes it wait with the returning machines.
  if ((choice >> 1) % 2 === 0) return;
  later(2 * phaseMs - 100, () => {
    for (const machine of [reverted, ...absent]) cluster.crashAndRestart(machine, 'kill', 100);
  });
}
