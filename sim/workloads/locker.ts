import { ClusterError, getErrorCode, utf8 } from '../../src/base/index.ts';
import {
  type Client,
  type Decision,
  type Leadership,
  type Lock,
  type LockOptions,
  put,
  when,
} from '../../src/client/index.ts';
import type { ClientResponse, LockHold, RequestedCompare, RequestedOperation } from '../history.ts';
import { registerHolder } from './library-requests.ts';
import { getGuardedPath, lockDirectories, lockLeaseMs } from './locks.ts';
import { errorToClientResponse } from './requester.ts';
import type { Workload } from './workload.ts';

/** The upper bound on the random part of the wait for a lock. */
const waitMsMax = 2500;

/** A held lock or leadership, which behave alike for the holder. */
type HeldLock = { readonly lock: Omit<Lock, 'release'>; readonly releaseHold: () => Promise<void> };

/**
 * Competes for the library's locks and elections in a loop: acquires, makes guarded writes, and
 * releases. The client sometimes stalls for longer than its lease, and does not always check that
 * it is still the holder. Sometimes it is closed while it works under a lock.
 */
export async function runLocker(workload: Workload, createClient: () => Client): Promise<void> {
  const locker = new Locker(workload, createClient);
  const { prng, cluster, process } = workload;
  while (!cluster.haveFaultsStopped) {
    try {
      await locker.acquireAndUse();
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
    }
    await process.sleep(prng.below(120));
  }
}

class Locker {
  readonly #workload: Workload;
  readonly #createClient: () => Client;
  #client: Client;
  #writeCount = 0;

  constructor(workload: Workload, createClient: () => Client) {
    this.#workload = workload;
    this.#createClient = createClient;
    this.#client = createClient();
  }

  async acquireAndUse(): Promise<void> {
    const { prng, process, requester } = this.#workload;
    const client = this.#client;
    const n = prng.below(lockDirectories.length);
    const lockDirectory = lockDirectories[n] as string;
    const timeout = new AbortController();
    const timer = process.after(200 + prng.below(waitMsMax), () => timeout.abort());
    const options = { lengthMs: lockLeaseMs(prng.below(200)), signal: timeout.signal };
    if (n === 0 && prng.below(4) === 0)
      return this.#closeUnderLock(lockDirectory, options).finally(() => timer.cancel());
    const taken =
      n === 0
        ? client.lock(lockDirectory, options)
        : client.campaign(lockDirectory, requester.name, options);
    const held = await taken.finally(() => timer.cancel());
    await this.#useLock(lockDirectory, toHeldLock(held));
  }

  /** The holder goes on working after `close`, so the lock must not pass to another client. */
  async #closeUnderLock(lockDirectory: string, options: LockOptions): Promise<void> {
    const client = this.#client;
    let closing: Promise<void> | undefined;
    const work = (lock: Lock): Promise<void> => {
      closing = client.close();
      this.#workload.cluster.coverageCounts.clientsClosedUnderLock++;
      return this.#useLock(lockDirectory, { lock, releaseHold: async () => {} });
    };
    try {
      await client.withLock(lockDirectory, work, options);
    } finally {
      if (closing !== undefined) this.#client = this.#createClient();
      await closing;
    }
  }

  async #useLock(lockDirectory: string, { lock, releaseHold }: HeldLock): Promise<void> {
    const { prng, cluster, process, requester } = this.#workload;
    const { history, name } = requester;
    const holder = registerHolder(history, name, lock.lease);
    const hold: LockHold = {
      workload: name,
      path: lockDirectory,
      fencingToken: lock.token,
      holder,
      acquiredAtMs: history.nowMs,
      releasedAtMs: null,
    };
    history.lockHolds.push(hold);
    for (let left = 1 + prng.below(5); left > 0 && !cluster.haveFaultsStopped; left--) {
      holder.getLastRenewal();
      if (prng.below(8) === 0) {
        // Pause the process without its knowledge.
        cluster.coverageCounts.clientsStalled++;
        process.pause();
        cluster.world.after(prng.below(2 * lock.lease.lengthMs), () => process.resume(prng));
        await process.sleep(1);
      }
      holder.getLastRenewal();
      // A guarded write must be safe even without this check.
      if (lock.isLost && prng.below(3) > 0) break;
      await (prng.below(2) === 0
        ? this.#writeGuarded(lockDirectory, lock)
        : this.#setWithGuard(lockDirectory, lock));
      await process.sleep(prng.below(60));
    }
    holder.getLastRenewal();
    hold.releasedAtMs = history.nowMs;
    await releaseHold();
  }

  /** Passes the guard as an option. Like the library's other commands for a lock, this one is not in the request history. */
  async #setWithGuard(
    lockDirectory: string,
    { guard, token: fencingToken }: HeldLock['lock'],
  ): Promise<void> {
    const { history, name } = this.#workload.requester;
    const [path, body] = [
      `${getGuardedPath(lockDirectory)}-set`,
      `${name}.turn.${this.#writeCount++}`,
    ];
    const told = await this.#client.set(path, body, { guard }).then(
      (revision) => decided({ succeeded: true, revision }),
      (error: unknown) =>
        getErrorCode(error) === 'ERR_LOCK_LOST'
          ? decided({ succeeded: false, revision: 0 })
          : errorToClientResponse(error),
    );
    const asked = { kind: 'set', path, body, guard: -1 } as const;
    const operation = { workload: name, asked, told };
    history.guardedWrites.push({ operation, lockDirectory, fencingToken });
  }

  /** Writes with the guard that the library gives the holder. */
  async #writeGuarded(
    lockDirectory: string,
    { guard, token: fencingToken }: HeldLock['lock'],
  ): Promise<void> {
    const { history, name } = this.#workload.requester;
    const mark = `/mark/${name}/${this.#writeCount}`;
    const body = `${name}.turn.${this.#writeCount++}`;
    const path = getGuardedPath(lockDirectory);
    const always: RequestedCompare = { kind: 'exists', path: mark, exists: false };
    const ifTrue: RequestedOperation[] = [{ kind: 'set', path, body, guard: -1 }];
    if (guard.kind !== 'created')
      throw new TypeError('a lock guard must compare the creation revision');
    const compares = [always, guard];
    const request = { kind: 'transact', mark, compares, ifTrue, ifFalse: [] } as const;
    const operation = history.recordRequest(name, request);
    history.guardedWrites.push({ operation, lockDirectory, fencingToken });
    const transaction = { compares: [when.absent(mark), guard], ifTrue: [put(path, utf8(body))] };
    history.recordResponse(
      operation,
      await this.#client.transact(transaction).then(decided, errorToClientResponse),
    );
  }
}

const decided = ({
  succeeded,
  revision,
}: Pick<Decision, 'succeeded' | 'revision'>): ClientResponse => ({
  kind: 'decided',
  succeeded,
  revision,
  results: succeeded ? [{ kind: 'written', revision }] : [],
});

const toHeldLock = (lock: Lock | Leadership): HeldLock => ({
  lock,
  releaseHold: () => ('release' in lock ? lock.release() : lock.resign()),
});
