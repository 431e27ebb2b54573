import { type ClusterError, formatCount, leaseId, limits } from '../../../../base/index.ts';
import {
  type Command,
  type InSession,
  isExpiringCount,
  type LeasePool,
  leaseKey,
  leasePoolFor,
  type TreeState,
} from '../../../../core/tree/index.ts';
import type { Refuse } from './refusal.ts';

/** Returns the pool from which a command takes a lease, or `null` if it takes none. */
function findLeasePool(command: Command, state: TreeState): LeasePool | null {
  if (command.kind === 'grant') return leasePoolFor(command.window);
  const takesLease =
    command.kind === 'enqueue' ||
    (command.kind === 'etcd' && command.action.kind === 'grant') ||
    (isExpiringCount(command) && !state.files.has(command.path));
  return takesLease ? 'leases' : null;
}

/** Returns true for the retry of a request that has run. Its client must learn of that lease. */
function hasSavedReply({ leases }: TreeState, inSession: InSession | undefined): boolean {
  if (inSession === undefined) return false;
  const session = leases.get(leaseKey(leaseId(inSession.session)))?.session;
  return (session?.replies.find(inSession.seq) ?? null) !== null;
}

/** Admits the commands that give one account a lease or a session, counting those in flight on this node. */
export class LeaseLimit {
  readonly #account: string;
  readonly #refuse: Refuse;
  /** The number of commands for each lease to come. Those that create the same counter share a key. */
  readonly #inFlight: Record<LeasePool, Map<string | Command, number>> = {
    leases: new Map(),
    sessions: new Map(),
  };

  constructor(account: string, refuse: Refuse) {
    this.#account = account;
    this.#refuse = refuse;
  }

  /**
   * Returns the refusal, `null` if the command takes no lease, or a function that the caller must call
   * once the command has ended.
   */
  reserve(
    leasesMax: number,
    state: TreeState,
    command: Command,
    inSession: InSession | undefined,
  ): ClusterError | (() => void) | null {
    const pool = findLeasePool(command, state);
    if (pool === null || hasSavedReply(state, inSession)) return null;
    const inFlight = this.#inFlight[pool];
    const key = command.kind === 'count' ? command.path : command;
    // Every client that writes needs a session, so sessions do not compete with leases.
    const max = pool === 'leases' ? leasesMax : leasesMax + limits.accountSessionsExtra;
    const count = state.leaseCounts.countOwnedBy(pool, this.#account) + inFlight.size;
    if (count >= max && !inFlight.has(key)) {
      return pool === 'leases'
        ? this.#refuse('leases', 'grant a lease', formatCount(max, 'lease'))
        : this.#refuse('leases', 'open a session', formatCount(max, 'session'));
    }
    inFlight.set(key, (inFlight.get(key) ?? 0) + 1);
    return () => {
      const left = (inFlight.get(key) ?? 1) - 1;
      if (left === 0) inFlight.delete(key);
      else inFlight.set(key, left);
    };
  }
}
