// A fault step in which a later leader replaces the tail of a log with entries of earlier terms.
import type { SimCluster } from '../cluster.ts';
import type { Machine } from '../machine.ts';
import { split } from '../net/shapes.ts';
import type { PlanStep } from '../plan.ts';
import { corruptTail } from './corrupt.ts';
import { write } from './cut-off.ts';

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
  const { bad, world, net, plan, happened } = cluster;
  const first = cluster.leader();
  if (bad === null || first === null || first === bad) return;
  const { electionTimeoutTicks, tickMs } = plan.shape.timing;
  const waitMs = electionsMax * electionTimeoutTicks * tickMs;
  cluster.hadNetworkFault = true;
  happened.partitions += 2;
  const cut = ({ address }: Machine) => net.cut(split(cluster.addresses, [address]));
  /**
   * Calls `act` once the condition holds. On a timeout it calls `open` instead, so that the
   * partition always heals.
   */
  const when = (condition: () => boolean, act: () => void, open: () => void): void => {
    const endMs = world.nowMs + waitMs;
    const poll = (): void => {
      if (cluster.calm || world.nowMs > endMs) open();
      else if (first.observed(() => bad.observed(condition))) act();
      else world.after(pollMs, poll);
    };
    poll();
  };
  const leads = ({ node }: Machine) => node?.leads() === true;
  const lastTerm = ({ node }: Machine) => node?.status().raft.last.term ?? 0;
  /**
   * Returns true once the machine with the bad disk has acknowledged its whole log to the first
   * leader.
   */
  const isAcknowledged = (): boolean => {
    const { last } = bad.node?.status().raft ?? {};
    const known = first.node?.status().raft.progress.find(({ id }) => id === bad.id);
    return last !== undefined && known?.matched === last.index;
  };

  const corrupt = (): void => {
    if (cluster.calm || bad.state === 'down' || !corruptTail(cluster)) return;
    happened.overruled++;
    cluster.restart(bad, 'cutPower', (step.choice >> 8) % 100);
  };
  const replace = (openBad: () => void): void => {
    const before = lastTerm(bad);
    world.after(waitMs, net.throttle(first.address, bytesPerSecond));
    openBad();
    when(() => lastTerm(bad) < before && isAcknowledged(), corrupt, openBad);
  };
  const openFirst = cut(first);
  write(cluster, first, 2, bodyBytes);
  const leadNext = (): void => {
    openFirst();
    const openBad = cut(bad);
    write(cluster, bad, 1 + (step.choice % 6));
    const leadAgain = () =>
      when(
        () => leads(first),
        () => replace(openBad),
        openBad,
      );
    when(() => !leads(first), leadAgain, openBad);
  };
  when(() => leads(bad), leadNext, openFirst);
}
