import { ClusterError, type ErrorBoundary, formatCount } from '../../../../base/index.ts';
import type { Command, InSession } from '../../../../core/tree/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import type { AccountLimits } from '../../../../protocol/index.ts';
import type { NodeHandle, ProposalWaiter } from '../../../node/index.ts';
import type { ClientMemory } from '../memory/account.ts';
import { LeaseLimit } from './lease-limit.ts';
import { AccountLimitCounts, createRefuse, type Refuse, UnacceptedWriteError } from './refusal.ts';
import { estimateWrite, weighWrite } from './write-cost.ts';
import { type PacedWrite, WritePacer, type Writer } from './write-pacer.ts';

export type WriteWaiter = Required<ErrorBoundary> &
  ProposalWaiter & { readonly getDeadlineMs?: PacedWrite['getDeadlineMs'] };

export type AccountUsageDeps = {
  readonly node: Pick<NodeHandle, 'view'>;
  readonly clock: Clock;
  /** The memory that the delayed writes of one account may hold. */
  readonly delayedBytesMax: number;
  /** Closes the connections of an account, or only those whose secret is no longer valid. */
  readonly disconnect: (account: string, isOnlyRevoked: boolean) => void;
};

/** What one account uses on this node, with all of its secrets and protocols, and its limits. */
export class AccountUsage {
  readonly name: string;
  /** The open waits and watches. Connections count them even without a limit, which may come later. */
  waitCount = 0;
  readonly pacer: WritePacer;
  readonly #deps: AccountUsageDeps;
  readonly #refuse: Refuse;
  readonly #leaseLimit: LeaseLimit;
  /** A connection is identified by its memory, and may use the account several times. */
  readonly #holdCountByConnection = new Map<ClientMemory, number>();
  #limits: AccountLimits = {};
  #isRemoved = false;

  constructor(name: string, deps: AccountUsageDeps, counts: AccountLimitCounts) {
    this.name = name;
    this.#deps = deps;
    const refuse = createRefuse(name, counts);
    this.#refuse = refuse;
    this.#leaseLimit = new LeaseLimit(name, refuse);
    this.pacer = new WritePacer({ ...deps, counts, refuse, bytesMax: deps.delayedBytesMax });
  }

  /** Takes the limits in the account's file, or `null` if the file no longer exists. */
  update(limits: AccountLimits | null): void {
    this.#isRemoved = limits === null;
    this.#limits = limits ?? {};
    this.pacer.setRate(limits?.writesPerSecond ?? null);
  }

  get isObsolete(): boolean {
    return this.#isRemoved && this.#holdCountByConnection.size === 0;
  }

  /** Closes the connections of a removed account, but not those of a later one with its name. */
  disconnectRemoved(): void {
    this.#deps.disconnect(this.name, !this.#isRemoved);
  }

  /** Returns the refusal if the account may not use `connection` too, otherwise `null`. */
  checkConnection(connection?: ClientMemory): ClusterError | null {
    const { connections: max } = this.#limits;
    const held = this.#holdCountByConnection;
    if (max === undefined || held.size < max || (connection && held.has(connection))) return null;
    return this.#refuse('connections', 'connect', `${formatCount(max, 'connection')} on this node`);
  }

  holdConnection(connection: ClientMemory): void {
    const held = this.#holdCountByConnection;
    held.set(connection, (held.get(connection) ?? 0) + 1);
  }

  releaseConnection(connection: ClientMemory): void {
    const held = this.#holdCountByConnection;
    const left = (held.get(connection) ?? 1) - 1;
    if (left === 0) held.delete(connection);
    else held.set(connection, left);
  }

  get isAtWatchLimit(): boolean {
    return this.waitCount >= (this.#limits.watches ?? Number.POSITIVE_INFINITY);
  }

  /** Returns the refusal if the account may not open another watch, otherwise `null`. */
  checkWatch(): ClusterError | null {
    if (!this.isAtWatchLimit) return null;
    const { watches: max } = this.#limits;
    return this.#refuse('watches', 'wait', `${max} watch${max === 1 ? '' : 'es'} on this node`);
  }

  /** False if writes need not pass through `admitWrite`. */
  get limitsWrites(): boolean {
    return this.#limits.leases !== undefined || this.pacer.isActive;
  }

  /** Calls `send` once the limits allow the command, with the waiter to use. Otherwise fails `waiter`. */
  admitWrite(
    writer: Writer,
    command: Command,
    inSession: InSession | undefined,
    waiter: WriteWaiter,
    send: (waiter: WriteWaiter) => void,
  ): void {
    const { leases: leasesMax } = this.#limits;
    const release =
      leasesMax === undefined
        ? null
        : this.#leaseLimit.reserve(leasesMax, this.#deps.node.view(), command, inSession);
    const admitted = typeof release === 'function' ? releaseOnEnd(waiter, release) : waiter;
    // A refusal waits for its turn too, or a client that retries at once would spin.
    const proceed = (): void =>
      release instanceof ClusterError ? waiter.onFailed(release) : send(admitted);
    const guard = (task: () => void): void => {
      try {
        task();
      } catch (error) {
        admitted.onException(error);
      }
    };
    if (!this.pacer.isActive) return guard(proceed);
    this.pacer.add(writer, {
      cost: weighWrite(command),
      bytes: estimateWrite(command),
      kind: classify(command),
      getDeadlineMs: waiter.getDeadlineMs,
      send: () => guard(proceed),
      fail: (error) => guard(() => admitted.onFailed(error)),
    });
  }
}

function classify(command: Command): PacedWrite['kind'] {
  const { kind } = command.kind === 'etcd' ? command.action : command;
  if (kind === 'grant' || kind === 'enqueue') return 'grant';
  return kind === 'revoke' ? 'revoke' : 'other';
}

function releaseOnEnd(waiter: WriteWaiter, release: () => void): WriteWaiter {
  let isReleased = false;
  const releasing =
    <T>(callback: (value: T) => void) =>
    (value: T): void => {
      if (!isReleased) release();
      isReleased = true;
      callback(value);
    };
  return {
    onApplied: releasing((reply) => waiter.onApplied(reply)),
    onFailed: releasing((error) => waiter.onFailed(error)),
    onException: releasing((error) => waiter.onException(error)),
    isOverdue: waiter.isOverdue,
  };
}

/** The usage of each account that has authenticated on this node. */
export class AccountUsages {
  readonly counts = new AccountLimitCounts();
  readonly #deps: AccountUsageDeps;
  readonly #usageByName = new Map<string, AccountUsage>();

  constructor(deps: AccountUsageDeps) {
    this.#deps = deps;
  }

  get(name: string): AccountUsage {
    const known = this.#usageByName.get(name);
    if (known !== undefined) return known;
    for (const [other, { isObsolete }] of this.#usageByName)
      if (isObsolete) this.#usageByName.delete(other);
    const usage = new AccountUsage(name, this.#deps, this.counts);
    this.#usageByName.set(name, usage);
    return usage;
  }

  /** Fails the delayed writes of a node that is stopping, so that their clients learn that they had no effect. */
  failDelayedWrites(): void {
    const createError = () => new UnacceptedWriteError('ERR_STOPPED', 'This node is shutting down');
    for (const { pacer } of this.#usageByName.values()) pacer.failDelayed(createError);
  }
}
