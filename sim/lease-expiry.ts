import { limits } from '../src/base/index.ts';
import type { Lease, TreeState } from '../src/core/tree/index.ts';
import type { SimCluster } from './cluster.ts';
import type { Machine } from './machine.ts';
import { Violation } from './witness.ts';

/** The rate of the slowest clock, which stretches a lease accordingly. */
export const slowestRate = 0.8;
/** The time allowed to commit the expiry. */
export const endedWithinMs = 1000;
/**
 * How long each node stays leader while leases with replicated deadlines remain. It is less than
 * the shortest lease.
 */
const tenureMs = 700;
/**
 * The minimum amount by which each leader's tenure brings a lease closer to expiry. It allows for a
 * slow clock, and for the time since the last log entry being lost at a leader change.
 */
const progressMs = 250;

/** A core node may have been removed and stopped receiving entries. */
export function getLatestState(core: readonly Machine[]): TreeState | undefined {
  const nodes = core.flatMap(({ node }) => node ?? []);
  return nodes.sort((a, b) => b.status().appliedIndex - a.status().appliedIndex)[0]?.view();
}

/**
 * Checks that leases expire once their holders are gone. Leases with deadlines must expire although
 * the leader keeps changing. Other leases must expire within their length, plus that length again
 * for each new leader.
 */
export async function checkLeasesExpire(
  cluster: SimCluster,
  core: readonly Machine[],
): Promise<void> {
  const { world, checkers } = cluster;
  const { counts } = checkers;
  const sleep = (ms: number): Promise<void> => new Promise((resolve) => world.after(ms, resolve));
  const remaining = (): Lease[] => {
    const all = [...(getLatestState(core)?.leases.entries() ?? [])].map(([, lease]) => lease);
    // One lease of a schedule outlasts its process by minutes, which would make the run many times longer.
    return all.filter(
      ({ lengthMs, session }) => session === null && lengthMs < limits.jobAbsenceMs,
    );
  };
  const lengthMs = Math.max(0, ...remaining().map((lease) => lease.lengthMs));
  // A follower may still retry a keep-alive request, which would extend the lease.
  const repeatedMs = Math.min(lengthMs, limits.requestTimeoutMs);
  const longestMs = (lengthMs + repeatedMs) / slowestRate + endedWithinMs;

  const hasDeadlines = (): boolean => remaining().some(({ deadline }) => deadline !== null);
  for (let changes = 0; hasDeadlines(); changes++) {
    if (changes > longestMs / progressMs) {
      throw new Violation(
        'lease',
        `leases with deadlines have not expired after ${changes} leader changes`,
      );
    }
    await sleep(tenureMs);
    if (!hasDeadlines()) break;
    // A failed transfer only gives this leader more time.
    void cluster
      .findLeader()
      ?.node?.transferLeadership(null)
      .catch(() => {});
  }

  const { elections } = counts;
  const { nowMs } = world;
  while (remaining().length > 0) {
    const withinMs = longestMs * (1 + counts.elections - elections);
    if (world.nowMs > nowMs + withinMs) {
      throw new Violation(
        'lease',
        `${remaining().length} leases of exited clients have not expired after ${withinMs} ms`,
      );
    }
    await sleep(25);
  }
}
