// An end of a log that a later leader replaces by entries of earlier terms than it had.
import type { Cluster } from './cluster.ts';
import { write } from './cut-off.ts';
import type { Machine } from './machine.ts';
import { split } from './net/shapes.ts';
import type { Step } from './plan.ts';
import { spoilTail } from './spoil.ts';

const lookMs = 0.2;
const electionsMax = 4;
/** Two do not go in one append: so what the first leader kept goes without its next no-op. */
const bodyBytes = 600_000;
/** Slow enough that the first append is acknowledged before the second arrives. */
const bytesPerSecond = 10_000_000;

/**
 * The leader is cut off and takes in writes. The machine with the bad disk leads next, is cut off in its turn
 * before anybody else has an entry of its term, and takes in writes as well. The first one leads again, and
 * what it kept replaces them. What the bad disk holds last is then of an earlier term than what it held
 * before; there it rots.
 */
export function overrule(cluster: Cluster, _: Machine, step: Step): void {
  const { bad, world, net, plan, happened } = cluster;
  const first = cluster.leader();
  if (bad === null || first === null || first === bad) return;
  const { electionTimeoutTicks, tickMs } = plan.shape.timing;
  const waitMs = electionsMax * electionTimeoutTicks * tickMs;
  cluster.netTouched = true;
  happened.partitions += 2;
  const cut = ({ address }: Machine) => net.cut(split(cluster.addresses, [address]));
  /** What is cut is open again in the end, come what may. */
  const when = (isSo: () => boolean, act: () => void, open: () => void): void => {
    const endMs = world.nowMs + waitMs;
    const look = (): void => {
      if (cluster.calm || world.nowMs > endMs) open();
      else if (first.observed(() => bad.observed(isSo))) act();
      else world.after(lookMs, look);
    };
    look();
  };
  const leads = ({ node }: Machine) => node?.leads() === true;
  const lastTerm = ({ node }: Machine) => node?.status().raft.last.term ?? 0;
  /** The first one was told that the bad one holds what it shows. */
  const isPromised = (): boolean => {
    const { last } = bad.node?.status().raft ?? {};
    const known = first.node?.status().raft.progress.find(({ id }) => id === bad.id);
    return last !== undefined && known?.matched === last.index;
  };

  const spoil = (): void => {
    if (cluster.calm || bad.state === 'down' || !spoilTail(cluster)) return;
    happened.overruled++;
    cluster.restart(bad, 'cutPower', (step.choice >> 8) % 100);
  };
  const replace = (openBad: () => void): void => {
    const before = lastTerm(bad);
    world.after(waitMs, net.throttle(first.address, bytesPerSecond));
    openBad();
    when(() => lastTerm(bad) < before && isPromised(), spoil, openBad);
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
