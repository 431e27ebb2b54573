// A fault step that leaves one node as the only reachable node that has some acknowledged writes.
import type { SimCluster } from '../cluster.ts';
import type { Machine } from '../machine.ts';
import { splitPartition } from '../net/shapes.ts';
import type { PlanStep } from '../plan.ts';
import { corruptTail } from './corrupt.ts';
import { proposeWrites, startSingleNodeClient } from './cut-off.ts';

/** The maximum downtime after the power cut or kill. */
const restartMsMax = 120;

/**
 * A bare majority accepts writes that the other voters do not receive. Then one node of that
 * majority restarts next to the lagging voters, while the rest of the majority is cut off. That
 * node alone has the acknowledged writes, so it must win the election or block it. If the machine
 * with the bad disk is in the majority, it is the one that restarts, sometimes with a corrupt log
 * tail.
 */
export function restartLastHolder(cluster: SimCluster, _: Machine, step: PlanStep): void {
  const { corruptibleMachine, world, plan, checkers } = cluster;
  const leader = cluster.findLeader();
  const voters = checkers.clusterModel.possibleVoterSets().at(-1) ?? [];
  const available = cluster.machines.filter(
    ({ nodeId, isUp }) => isUp && nodeId !== null && voters.includes(nodeId),
  );
  const awayCount = Math.ceil(voters.length / 2) - 1;
  if (leader === null || available.length < voters.length || awayCount < 1) return;
  const { choice } = step;
  const others = available.filter((machine) => machine !== leader);
  const rotated = [
    ...others.slice(choice % others.length),
    ...others.slice(0, choice % others.length),
  ];
  // Keep the machine whose disk may be corrupted among those that receive the writes.
  const behind = rotated.filter((machine) => machine !== corruptibleMachine).slice(0, awayCount);
  const holders = available.filter((machine) => !behind.includes(machine));
  const survivor =
    corruptibleMachine !== null && holders.includes(corruptibleMachine)
      ? corruptibleMachine
      : (holders[(choice >> 4) % holders.length] as Machine);
  // With an even number of voters, two up-to-date nodes stay reachable, because one of them and the
  // lagging voters would not be a majority.
  const staying = Math.floor(voters.length / 2) + 1 - behind.length;
  const rest = holders.filter((machine) => machine !== survivor).slice(staying - 1);
  const cut = (side: readonly Machine[], forMs: number): void => {
    const sideAddresses = side.map(({ address }) => address);
    cluster.partition(splitPartition(cluster.addresses, sideAddresses), forMs);
  };
  const { electionTimeoutTicks, tickMs } = plan.shape.timing;
  const electionMs = electionTimeoutTicks * tickMs;
  // This may be shorter or longer than the time until the lagging voters start an election.
  const aloneMs = 20 + ((choice >> 6) % electionMs);
  cut(behind, aloneMs);
  proposeWrites(cluster, leader, 1 + ((choice >> 16) % 6));
  startSingleNodeClient(cluster, leader, ['overwrite', 'get']);
  world.after(aloneMs, () => {
    if (cluster.haveFaultsStopped || survivor.state === 'down') return;
    cut(rest, 3 * electionMs + (step.forMs % 1000));
    const isCorrupt =
      survivor === corruptibleMachine && (choice >> 20) % 2 === 0 && corruptTail(cluster);
    const how = isCorrupt || (choice >> 21) % 3 > 0 ? 'cutPower' : 'kill';
    cluster.crashAndRestart(survivor, how, (choice >> 23) % restartMsMax);
  });
}
