// A fault step in which a later leader replaces the tail of a log with entries of earlier terms.
import type { SimCluster } from '../cluster.ts';
import type { Machine } from '../machine.ts';
import { splitPartition } from '../net/shapes.ts';
import type { PlanStep } from '../plan.ts';
import { corruptTail } from './corrupt.ts';
import { proposeWrites } from './cut-off.ts';

const pollMs = 0.2;
const electionsMax = 4;
/**
 * Two such bodies do not fit in one append, so the first leader's entries are sent without its next
 * no-op.
 */
const bodyBytes = 600_000;
/** Slow enough that the first append is acknowledged before the second arrives. */
const bytesPerSecond = 10_000_000;

/**
 * The leader is isolated and accepts writes. The machine with the bad disk becomes leader, is
 * isolated before any peer has an entry of its term, and accepts writes too. The first leader is
 * then re-elected, and its entries replace those writes. The log on the bad disk now ends in an
 * earlier term than before, and its tail is corrupted.
 */
export function overrule(cluster: SimCluster, _: Machine, step: PlanStep): void {
  const { corruptibleMachine, world, net, plan, coverageCounts } = cluster;
  const first = cluster.findLeader();
  if (corruptibleMachine === null || first === null || first === corruptibleMachine) return;
  const { electionTimeoutTicks, tickMs } = plan.shape.timing;
  const waitMs = electionsMax * electionTimeoutTicks * tickMs;
  cluster.hadNetworkFault = true;
  coverageCounts.partitions += 2;
  const cut = ({ address }: Machine) => net.partition(splitPartition(cluster.addresses, [address]));
  /**
   * Calls `act` once the condition holds. On a timeout it calls `open` instead, so that the
   * partition always heals.
   */
  const when = (condition: () => boolean, act: () => void, open: () => void): void => {
    const endMs = world.nowMs + waitMs;
    const poll = (): void => {
      if (cluster.haveFaultsStopped || world.nowMs > endMs) open();
      else if (
        first.inspectWithoutClockCost(() => corruptibleMachine.inspectWithoutClockCost(condition))
      )
        act();
      else world.after(pollMs, poll);
    };
    poll();
  };
  const leads = ({ node }: Machine) => node?.isLeader() === true;
  const lastTerm = ({ node }: Machine) => node?.status().raft.lastPosition.term ?? 0;
  /**
   * Returns true once the machine with the bad disk has acknowledged its whole log to the first
   * leader.
   */
  const isAcknowledged = (): boolean => {
    const { lastPosition } = corruptibleMachine.node?.status().raft ?? {};
    const known = first.node
      ?.status()
      .raft.followerProgress.find(({ id }) => id === corruptibleMachine.nodeId);
    return lastPosition !== undefined && known?.matched === lastPosition.index;
  };

  const corrupt = (): void => {
    if (cluster.haveFaultsStopped || corruptibleMachine.state === 'down' || !corruptTail(cluster))
      return;
    coverageCounts.overruled++;
    cluster.crashAndRestart(corruptibleMachine, 'cutPower', (step.choice >> 8) % 100);
  };
  const replace = (openBad: () => void): void => {
    const before = lastTerm(corruptibleMachine);
    world.after(waitMs, net.throttle(first.address, bytesPerSecond));
    openBad();
    when(() => lastTerm(corruptibleMachine) < before && isAcknowledged(), corrupt, openBad);
  };
  const openFirst = cut(first);
  proposeWrites(cluster, first, 2, bodyBytes);
  const leadNext = (): void => {
    openFirst();
    const openBad = cut(corruptibleMachine);
    proposeWrites(cluster, corruptibleMachine, 1 + (step.choice % 6));
    const leadAgain = () =>
      when(
        () => leads(first),
        () => replace(openBad),
        openBad,
      );
    when(() => !leads(first), leadAgain, openBad);
  };
  when(() => leads(corruptibleMachine), leadNext, openFirst);
}
