// Fault steps that copy data directories and later roll machines back to those copies.
import type { OldCopy, SimCluster } from '../cluster.ts';
import type { PowerCutMode } from '../disk/image.ts';
import type { Machine } from '../machine.ts';
import type { PlanStep } from '../plan.ts';

/** How much unsynced data a copy of a running node's data directory contains. */
const modes: readonly PowerCutMode[] = ['all kept', 'all lost', 'each for itself'];
const restartMsMax = 300;

/**
 * Copies the data directory of one or several machines, usually while the node is stopped. After
 * `forMs`, the copy either replaces the directory or is started on another machine alongside the
 * original.
 */
export function copyFolders(cluster: SimCluster, machine: Machine, step: PlanStep): void {
  const { world, machines } = cluster;
  const { kind, choice, forMs } = step;
  const isSelected = (_: Machine, i: number): boolean => (choice >> (10 + i)) % 2 === 0;
  const copied = kind === 'oldCopies' ? machines.filter(isSelected) : [machine];
  for (const [i, each] of copied.entries()) {
    const copy = takeCopy(cluster, each, choice >> i);
    world.after(forMs + ((choice >> i) % 20), () => {
      if (cluster.calm) return;
      if (kind === 'clone') startClone(cluster, copy);
      else rollBack(cluster, each, copy, choice >> i);
    });
  }
}

function takeCopy(cluster: SimCluster, machine: Machine, choice: number): OldCopy {
  const isRunning = choice % 4 === 0;
  if (!isRunning) cluster.restart(machine, 'kill', (choice >> 4) % restartMsMax);
  return cluster.copy(machine, isRunning ? modes[(choice >> 2) % 3] : 'all kept');
}

function rollBack(cluster: SimCluster, machine: Machine, copy: OldCopy, choice: number): void {
  cluster.happened.oldCopies++;
  cluster.restart(machine, choice % 2 === 0 ? 'kill' : 'cutPower', (choice >> 6) % restartMsMax);
  cluster.putBack(machine, copy);
}

function startClone(cluster: SimCluster, copy: OldCopy): void {
  // In a single-member cluster, no peer could detect that the node runs twice.
  const members = cluster.machines.map(
    ({ node }) => node?.status().raft.membership.addresses.size ?? 0,
  );
  if (Math.max(...members) < 2) return;
  const machine = cluster.addMachine();
  if (machine === null) return;
  cluster.happened.clones++;
  cluster.putBack(machine, copy);
  cluster.start(machine);
}
