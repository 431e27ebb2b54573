import {
  backoffMs,
  ClusterError,
  type ErrorCode,
  formatEpoch,
  isMismatch,
  type Lineage,
  limits,
  must,
  type NodeId,
  type Prng,
} from '../../base/index.ts';
import type { Clock, Dial, Logger, Timer } from '../../io/interfaces/index.ts';
import {
  type NativeReply,
  type NativeRequest,
  nativeProtocol,
} from '../../protocol/native/index.ts';
import { AddressBook } from './address-book.ts';
import { type Connection, openConnection, type PendingRequest } from './connection.ts';
import { DialFailures } from './dial-failures.ts';
import type { ConnectionEvents } from './events.ts';
import { Outage } from './outage.ts';
import { retryDelayMs } from './retry-delay.ts';
import { SwitchBackoff } from './switch-backoff.ts';

/** The interval between member list refreshes, and the longest delay before an idle client dials again. */
const refreshMs = 10_000;
/** An idle client first tries to replace a lost connection within this time, while it still knows a member. */
const firstIdleRedialMs = 250;
/** How long to wait for one address before also dialling the next. */
const headStartMs = 250;
/** A client that has never connected waits one to two times this long if all nodes are at a limit. */
const surplusRedialMs = 2500;
/**
 * The connect timeout doubles after each round in which every address was too slow, at most this
 * many times. Otherwise many clients that connect at once might all time out. One unresponsive
 * address alone must not delay the next round.
 */
const doublingsMax = 2;
/** How long a closing client waits for the responses to its final requests. */
const closeTimeoutMs = 500;

type ConnectionManagerDeps = {
  readonly dial: Dial;
  readonly clock: Clock;
  readonly prng: Prng;
  readonly logger: Logger | null;
  readonly events: Pick<ConnectionEvents, 'emit'>;
};

type ConnectionManagerOptions = {
  readonly addresses: readonly string[];
  /** Nodes to use whenever one of them is reachable. */
  readonly preferredAddresses: readonly string[];
  /** Disables the discovery of other members. */
  readonly isDiscoveryDisabled: boolean;
  readonly clusterName: string | null;
  /** The expected cluster id and epoch, or `null` to accept those of the first node reached. */
  readonly lineage: Lineage | null;
  readonly secret: string;
  /** The program's name and version, for display. */
  readonly programName: string;
  readonly processName: string | undefined;
  /** The timeout of one attempt at one address. */
  readonly connectTimeoutMs: number;
  /** Connects at once and keeps a connection, even if no request needs one. */
  readonly isBackground: boolean;
  /** Reports an `Outage` when every address has failed. */
  readonly failsFast: boolean;
  /** Appended to a denial, for a client that has no secret. */
  readonly secretAdvice: string;
};

/**
 * Maintains one connection to one node, starting with the first request, and fails over when it is
 * lost. An idle client reconnects after a delay. It must keep tracking the members, or all the
 * addresses that it knows could become obsolete. Requests are queued in order while there is no
 * connection.
 */
export class ConnectionManager {
  readonly outage = new Outage();
  readonly #deps: ConnectionManagerDeps;
  readonly #options: ConnectionManagerOptions;
  readonly #addressBook: AddressBook;
  readonly #switchBackoff: SwitchBackoff;
  /** Requests waiting for a connection or for capacity on it, in arrival order. */
  readonly #queuedRequests = new Set<PendingRequest>();
  #connection: Connection | null = null;
  /** Connections that accept no new requests and wait for their last responses. */
  readonly #retiredConnections = new Set<Connection>();
  #isDialling = false;
  /** The search for a node to replace a connection that is still in use. New requests wait while it `isFresh`. */
  #search: { readonly replaces: Connection; isFresh: boolean } | null = null;
  /** The delay before the next round of dialling. A new request cuts an idle delay short. */
  #scheduledRedial: { readonly timer: Timer; readonly isIdleDelay: boolean } | null = null;
  #lastNamedLeader: string | null = null;
  #leaderSwitch: Promise<void> | null = null;
  #failedDialRounds = 0;
  #idleDialRounds = 0;
  #wasSecretAccepted = false;
  #slowDialRounds = 0;
  #refreshTimer: Timer | null = null;
  readonly #closeController = new AbortController();
  /** The failure that was last reported while the client had never been connected. */
  #reportedFirstFailure: ErrorCode | 'connected' | null = null;
  /**
   * The cluster that this client's revisions belong to. Another cluster at an old address must not
   * be mistaken for it.
   */
  #expectedLineage: Lineage | null;
  #lastFailure: ClusterError | null = null;
  /** The address whose rejection `#lastFailure` is. */
  #rejectedBy: string | null = null;
  readonly #dialFailures = new DialFailures();
  #hasConnected = false;
  #welcomeRevision = 0;

  constructor(deps: ConnectionManagerDeps, options: ConnectionManagerOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#expectedLineage = options.lineage;
    this.#addressBook = new AddressBook(options.addresses, deps.prng, options.preferredAddresses);
    this.#switchBackoff = new SwitchBackoff(deps);
    if (options.isBackground) this.#dial();
  }

  get failsFast(): boolean {
    return this.#options.failsFast;
  }

  /** With `failsFast`, no request waits during an outage, so nothing else would end it. */
  get #needsConnection(): boolean {
    const { failsFast, isBackground } = this.#options;
    return this.#queuedRequests.size > 0 || isBackground || failsFast;
  }

  /** The connection for new requests, or `null` if they must wait. */
  get #usableConnection(): Connection | null {
    const search = this.#search;
    return search?.isFresh && search.replaces === this.#connection ? null : this.#connection;
  }

  get isClosed(): boolean {
    return this.#closeController.signal.aborted;
  }

  get isConnected(): boolean {
    return this.#connection !== null;
  }

  /** False while new requests wait for a connection, or for the search for another node. */
  get isSending(): boolean {
    return this.#usableConnection !== null;
  }

  /** See `Connection.progressAtMs`. */
  get progressAtMs(): number {
    return this.#connection?.progressAtMs ?? Number.NEGATIVE_INFINITY;
  }

  get hasConnected(): boolean {
    return this.#hasConnected;
  }

  /** The revision of the node when the client last connected, or 0 if it is unknown. */
  get welcomeRevision(): number {
    return this.#welcomeRevision;
  }

  /** The id of the cluster that this client belongs to, or `null` if that is not known yet. */
  get clusterId(): string | null {
    return this.#expectedLineage?.clusterId ?? null;
  }

  /** The last connection error, if any. If no node is reachable, it names every address that was tried. */
  get lastFailure(): ClusterError | null {
    return this.#lastFailure && this.#dialFailures.extend(this.#lastFailure);
  }

  /** Updates the addresses from the cluster's member list. */
  setMemberAddresses(addresses: readonly string[]): void {
    if (!this.#options.isDiscoveryDisabled) this.#addressBook.setMembers(addresses);
  }

  #setAddressHints(addresses: readonly string[]): void {
    if (!this.#options.isDiscoveryDisabled) this.#addressBook.setHints(addresses);
  }

  /** Sends the request now, or as soon as a connection has capacity. */
  submit(pending: PendingRequest): void {
    if (this.isClosed) return pending.onRefused(closed());
    const connection = this.#usableConnection;
    if (
      connection !== null &&
      (!needsCapacity(pending) || (connection.hasCapacity && !this.#queuedRequests.size))
    ) {
      return connection.send(pending);
    }
    if (this.#queuedRequests.size >= limits.proposalsMax) {
      // Reject after a delay, because a caller that retries in a loop would starve the event loop.
      const { clock, prng } = this.#deps;
      clock.after(retryDelayMs(0, prng), () => pending.onRefused(overloaded()));
      return;
    }
    this.#queuedRequests.add(pending);
    this.#ensureConnecting();
  }

  /** Tries `address` first for the next connection. */
  preferLeader(address: string): void {
    if (this.#options.isDiscoveryDisabled) return;
    this.#addressBook.preferLeader(address);
    // A distant leader loses every race against nearer nodes, and is then named again.
    if (address === this.#lastNamedLeader)
      this.#leaderSwitch ??= this.#switchTo([address]).finally(() => {
        this.#leaderSwitch = null;
      });
    this.#lastNamedLeader = address;
  }

  /** Records a response that a node without a majority could not have sent. */
  recordMajority(): void {
    this.#switchBackoff.reset();
  }

  /** Removes a request from the queue. */
  withdraw(pending: PendingRequest): void {
    this.#queuedRequests.delete(pending);
  }

  /**
   * Fails all pending requests. If there is a connection, sends the `last` requests once and waits
   * for their responses, up to a timeout.
   */
  async close(last: readonly NativeRequest[]): Promise<void> {
    this.#closeController.abort();
    this.outage.end();
    this.#refreshTimer?.cancel();
    this.#scheduledRedial?.timer.cancel();
    for (const connection of this.#retiredConnections) connection.close(closed());
    this.#rejectAll(closed());
    const connection = this.#connection;
    if (connection === null) return;
    connection.failInFlight(closed());
    if (last.length > 0) await this.#sendAndWait(last, connection);
    connection.close(closed());
  }

  /** Resolves when all responses have arrived, the connection is lost, or the timeout expires. */
  #sendAndWait(requests: readonly NativeRequest[], connection: Connection): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#deps.clock.after(closeTimeoutMs, resolve);
      let open = requests.length;
      const onDone = (): void => {
        open -= 1;
        if (open > 0) return;
        timer.cancel();
        resolve();
      };
      for (const request of requests) connection.send(pendingOnce(request, true, onDone));
    });
  }

  /**
   * Starts looking for a node if necessary: immediately if requests are waiting, otherwise after a
   * delay.
   */
  #ensureConnecting(): void {
    if (this.isClosed || this.#connection !== null || this.#isDialling) return;
    if (!this.#needsConnection) {
      if (this.#scheduledRedial === null)
        this.#redialWhenIdle(backoffMs(this.#idleDialRounds++, firstIdleRedialMs, refreshMs));
      return;
    }
    if (this.#scheduledRedial?.isIdleDelay === false) return;
    this.#scheduledRedial?.timer.cancel();
    this.#scheduledRedial = null;
    this.#dial();
  }

  #dial(): void {
    this.#isDialling = true;
    void this.#raceWithGrowingTimeout(this.#addressBook.listBestFirst()).then((outcome) => {
      this.#isDialling = false;
      if (outcome.kind === 'connected') {
        if (this.#connection === null) this.#onConnected(outcome.connection);
        else outcome.connection.close(closed());
      } else if (this.#connection === null)
        this.#onDialRoundFailed([...outcome.errorsByAddress.values()]);
    });
  }

  async #raceWithGrowingTimeout(
    addresses: readonly string[],
    excludedNode: NodeId | null = null,
  ): Promise<DialOutcome<Connection>> {
    const { connectTimeoutMs } = this.#options;
    const timeoutMs = connectTimeoutMs * 2 ** Math.min(this.#slowDialRounds, doublingsMax);
    let isSlow = true;
    const failed = (tookMs: number): void => {
      isSlow &&= tookMs >= timeoutMs / 2;
    };
    const outcome = await this.#raceAddresses(addresses, timeoutMs, failed, excludedNode);
    this.#slowDialRounds = outcome.kind === 'failed' && isSlow ? this.#slowDialRounds + 1 : 0;
    return outcome;
  }

  #raceAddresses(
    addresses: readonly string[],
    timeoutMs: number,
    failedAfter: (tookMs: number) => void,
    excludedNode: NodeId | null = null,
  ): Promise<DialOutcome<Connection>> {
    const { clock } = this.#deps;
    const { processName, programName, clusterName, secret, secretAdvice } = this.#options;
    const { signal } = this.#closeController;
    const hello = {
      version: nativeProtocol.newest,
      clusterName,
      secret,
      client: programName,
      process: processName,
    };
    return dialFirst(addresses, headStartMs, {
      clock,
      connect: async (address) => {
        const startedMs = clock.now();
        if (this.#connection === null) this.#dialFailures.recordAttempt(address);
        let connection: Connection;
        try {
          const wasSecretAccepted = this.#wasSecretAccepted;
          const options = {
            ...this.#deps,
            hello,
            secretAdvice,
            signal,
            timeoutMs,
            wasSecretAccepted,
          };
          connection = this.#verifyCluster(await openConnection(address, options));
          this.#wasSecretAccepted = true;
        } catch (error) {
          failedAfter(clock.now() - startedMs);
          throw error;
        }
        if (connection.welcome.nodeId !== excludedNode) return connection;
        const failure = notServing(address);
        connection.close(failure);
        throw failure;
      },
      discard: (connection) => connection.close(closed()),
      onAttemptFailed: (address, error) => this.#recordFailure(address, error),
    });
  }

  /** Switches to one of `addresses` if it responds. No request waits for that, so it may take long. */
  async #switchTo(addresses: readonly string[]): Promise<void> {
    const hasArrived = (): boolean => addresses.includes(this.#connection?.address ?? '');
    if (addresses.length === 0 || hasArrived()) return;
    const timeoutMs = this.#options.connectTimeoutMs * 2 ** doublingsMax;
    const outcome = await this.#raceAddresses(addresses, timeoutMs, () => {});
    if (outcome.kind === 'failed') return;
    if (hasArrived() || this.isClosed) return outcome.connection.close(closed());
    const current = this.#connection;
    if (current !== null) this.#retiredConnections.add(current);
    this.#onConnected(outcome.connection);
    current?.retire(
      new ClusterError('ERR_UNREACHABLE', `Switching to the preferred node ${outcome.address}`),
    );
  }

  /** Returns the connection if it leads to the expected cluster. Otherwise closes it and throws. */
  #verifyCluster(connection: Connection): Connection {
    const known = this.#expectedLineage;
    const { address, welcome } = connection;
    const { clusterId, epoch, epochId } = welcome;
    if (known === null) return connection;
    if (clusterId === null) {
      const failure = new ClusterError(
        'ERR_UNREACHABLE',
        `${address} has not joined a cluster yet`,
      );
      connection.close(failure);
      throw failure;
    }
    // Two partitions of a broken cluster may each have started an epoch with the same number.
    const isSame = epoch === known.epoch && epochId === known.epochId;
    if (clusterId === known.clusterId && (isSame || epoch > known.epoch)) return connection;
    const reason = new ClusterError(
      'ERR_WRONG_CLUSTER',
      clusterId === known.clusterId
        ? `${address} belongs to epoch ${formatEpoch(welcome)} of the cluster, which is in epoch ${formatEpoch(known)}`
        : `${address} belongs to cluster ${clusterId}, not to ${known.clusterId}`,
    );
    connection.close(reason);
    throw reason;
  }

  #recordFailure(address: string, error: Error): void {
    this.#deps.logger?.debug({ address, reason: error.message }, 'no connection');
    this.#addressBook.recordFailure(address);
    if (!(error instanceof ClusterError)) return;
    if (error.code === 'ERR_WRONG_CLUSTER') this.#addressBook.forget(address);
    this.#dialFailures.recordFailure(address, error);
    // A node that rejects the client's secret or TLS settings explains more than another that is down.
    const isRejection = isMismatch(error.message);
    if (this.#connection !== null || !(isRejection || (this.#rejectedBy ?? address) === address))
      return;
    this.#lastFailure = error;
    this.#rejectedBy = isRejection ? address : null;
  }

  #onConnected(connection: Connection): void {
    if (this.isClosed) return connection.close(closed());
    const { address, welcome } = connection;
    const { boot, clusterId, clusterName, epoch, epochId, members, nodeId: node } = welcome;
    this.#deps.logger?.debug({ address, node, boot, clusterName }, 'connected');
    this.#connection = connection;
    this.#hasConnected = true;
    this.#welcomeRevision = welcome.revision;
    this.#failedDialRounds = this.#idleDialRounds = 0;
    this.#dialFailures.clear();
    this.#lastFailure = this.#rejectedBy = null;
    this.#reportedFirstFailure = 'connected';
    this.outage.end();
    if (clusterId !== null) this.#expectedLineage = { clusterId, epoch, epochId };
    this.#addressBook.recordSuccess(address);
    this.#setAddressHints(members.map((member) => member.address));
    connection.start({
      onCapacity: () => this.#sendQueued(),
      onUnhealthy: () => this.#onUnhealthy(connection),
      onMembers: (addresses) => this.#setAddressHints(addresses),
      onClosed: (failure) => this.#onDisconnected(connection, failure),
    });
    this.#deps.events.emit('connected', address);
    this.#scheduleMemberRefresh(connection);
    this.#sendQueued();
  }

  /**
   * Refreshes the member list periodically, because addresses become obsolete as members change.
   */
  #scheduleMemberRefresh(connection: Connection): void {
    this.#refreshTimer?.cancel();
    this.#refreshTimer = this.#deps.clock.after(refreshMs, () => {
      if (this.#connection !== connection) return;
      // No caller waits for this response, so a delay is not treated as a sign of a dead
      // connection.
      const question = pendingOnce({ kind: 'members', tag: 0 }, false, (reply) => {
        if (reply?.kind === 'members')
          this.setMemberAddresses([...reply.membership.addresses.values()]);
      });
      connection.send(question);
      void this.#switchTo(this.#addressBook.preferredAddresses);
      this.#scheduleMemberRefresh(connection);
    });
  }

  #onUnhealthy(connection: Connection): void {
    if (this.#connection !== connection || this.#search?.replaces === connection) return;
    const decision = this.#switchBackoff.recordFailure(connection.welcome.nodeId);
    if (decision === 'search') void this.#searchForOtherNode(connection);
    else if (decision === 'leave') {
      this.#retire(connection);
      this.#ensureConnecting();
    }
  }

  /** Switches to another node if one responds, and otherwise keeps `current` for local reads and watches. */
  async #searchForOtherNode(current: Connection): Promise<void> {
    const { members, nodeId } = current.welcome;
    // Any other address may lead to several nodes, as that of a load balancer does.
    const ownAddress = members.find(({ id }) => id === nodeId)?.address;
    const addresses = this.#addressBook.listBestFirst().filter((known) => known !== ownAddress);
    if (addresses.length === 0 || this.isClosed) return;
    const search = { replaces: current, isFresh: true };
    this.#search = search;
    const timer = this.#deps.clock.after(addresses.length * headStartMs, () => {
      search.isFresh = false;
      this.#sendQueued();
    });
    const outcome = await this.#raceWithGrowingTimeout(addresses, nodeId);
    timer.cancel();
    if (this.#search === search) this.#search = null;
    if (outcome.kind === 'failed') return this.#sendQueued();
    if (this.#connection !== current || this.isClosed) return outcome.connection.close(closed());
    // The requests that `current` gives back must not start another round of dialling.
    this.#isDialling = true;
    this.#retire(current);
    this.#isDialling = false;
    this.#onConnected(outcome.connection);
  }

  #retire(connection: Connection): void {
    const { address } = connection;
    this.#deps.logger?.debug({ address }, 'connection retired');
    this.#connection = null;
    this.#retiredConnections.add(connection);
    this.#addressBook.recordFailure(address);
    const failure = notServing(address);
    connection.retire(failure);
    this.#deps.events.emit('disconnected', failure);
  }

  #onDisconnected(connection: Connection, failure: ClusterError): void {
    const { address } = connection;
    this.#deps.logger?.debug({ address, reason: failure.message }, 'connection lost');
    if (this.#retiredConnections.delete(connection) || this.#connection !== connection) return;
    this.#connection = null;
    this.#addressBook.recordFailure(address);
    this.#lastFailure = failure;
    if (!this.isClosed) this.#deps.events.emit('disconnected', failure);
    this.#ensureConnecting();
  }

  #sendQueued(): void {
    for (const pending of this.#queuedRequests) {
      const connection = this.#usableConnection;
      if (connection === null) return;
      if (needsCapacity(pending) && !connection.hasCapacity) continue;
      this.#queuedRequests.delete(pending);
      connection.send(pending);
    }
  }

  /**
   * Handles a round in which every address failed. Retries after a backoff, unless all failures are
   * permanent.
   */
  #onDialRoundFailed(failures: readonly Error[]): void {
    const bug = failures.find((failure) => !(failure instanceof ClusterError));
    if (bug !== undefined) throw bug;
    if (this.isClosed) return;
    const errors = failures as readonly ClusterError[];
    const failure = this.#dialFailures.extend(
      must(
        errors.find(({ retry }) => retry !== 'never') ?? errors[0],
        'a client must have an address',
      ),
    );
    this.#reportFirstFailure(failure);
    if (failure.retry === 'never') {
      this.outage.end();
      // Nodes throttle a client that repeats a wrong secret often.
      if (this.#options.isBackground || this.#options.failsFast) this.#redialWhenIdle(refreshMs);
      return this.#rejectAll(failure);
    }
    if (!this.#needsConnection) return this.#ensureConnecting();
    // A program that leaks clients would flood the nodes with handshakes. A new client has no lease to lose.
    const isSurplus =
      this.#reportedFirstFailure !== 'connected' &&
      errors.every(({ code }) => code === 'ERR_OVERLOADED');
    const { prng } = this.#deps;
    const delayMs = isSurplus
      ? surplusRedialMs + prng.below(surplusRedialMs)
      : retryDelayMs(this.#failedDialRounds++, prng);
    this.#redialAfter(delayMs, false);
    if (this.#options.failsFast) this.outage.report(failure);
  }

  /** A program that connects in the background has no other way to learn why that fails. */
  #reportFirstFailure(failure: ClusterError): void {
    const reported = this.#reportedFirstFailure;
    if (!this.#options.isBackground || reported === 'connected' || reported === failure.code)
      return;
    this.#reportedFirstFailure = failure.code;
    this.#deps.events.emit('disconnected', failure);
  }

  #redialWhenIdle(delayMsMax: number): void {
    this.#redialAfter(delayMsMax / 2 + this.#deps.prng.below(delayMsMax / 2), true);
  }

  #redialAfter(ms: number, isIdleDelay: boolean): void {
    const timer = this.#deps.clock.after(ms, () => {
      this.#scheduledRedial = null;
      this.#dial();
    });
    this.#scheduledRedial = { timer, isIdleDelay };
  }

  #rejectAll(failure: ClusterError): void {
    const waiting = [...this.#queuedRequests];
    this.#queuedRequests.clear();
    for (const pending of waiting) pending.onRefused(failure);
  }
}

const needsCapacity = ({ expectsPromptReply, isUrgent }: PendingRequest): boolean =>
  expectsPromptReply && isUrgent !== true;

/**
 * Creates a request that is never retried. The callback receives the reply, or `null` if there is
 * none.
 */
const pendingOnce = (
  request: NativeRequest,
  expectsPromptReply: boolean,
  onDone: (reply: NativeReply | null) => void,
): PendingRequest => ({
  expectsPromptReply,
  sizeBytes: 0,
  createRequest: (tag) => ({ ...request, tag }),
  onReply: (reply) => {
    onDone(reply);
    return 'done';
  },
  onConnectionLost: () => onDone(null),
  onRefused: () => onDone(null),
});

const overloaded = (): ClusterError =>
  new ClusterError(
    'ERR_OVERLOADED',
    `Cannot send: ${limits.proposalsMax} requests are already waiting for a connection`,
  );

const notServing = (address: string): ClusterError =>
  new ClusterError('ERR_UNREACHABLE', `${address} is not serving requests`);

const closed = (): ClusterError => new ClusterError('ERR_STOPPED', 'This client is closed');

/** The first address that connected, or the error for each address. */
export type DialOutcome<T> =
  | { readonly kind: 'connected'; readonly address: string; readonly connection: T }
  | { readonly kind: 'failed'; readonly errorsByAddress: ReadonlyMap<string, Error> };

type DialFirstDeps<T> = {
  readonly clock: Clock;
  /** Must settle within a bounded time. */
  readonly connect: (address: string) => Promise<T>;
  /** Receives each connection that is established after the first one. */
  readonly discard: (late: T) => void;
  readonly onAttemptFailed: (address: string, error: Error) => void;
};

/**
 * Dials `addresses` in order, starting the next as soon as one fails or has been silent for
 * `headStartMs`. Slow attempts continue in parallel. A suspended node, which accepts connections
 * but never responds, therefore costs `headStartMs` rather than a full timeout.
 */
function dialFirst<T>(
  addresses: readonly string[],
  headStartMs: number,
  { connect: attempt, clock, discard, onAttemptFailed: failed }: DialFirstDeps<T>,
): Promise<DialOutcome<T>> {
  return new Promise((settle) => {
    const errorsByAddress = new Map<string, Error>();
    let started = 0;
    let isSettled = false;
    const startNext = (): void => {
      const address = addresses[started];
      if (isSettled || address === undefined) return;
      started++;
      const headStart = clock.after(headStartMs, startNext);
      attempt(address).then(
        (connection) => {
          headStart.cancel();
          if (isSettled) return discard(connection);
          isSettled = true;
          settle({ kind: 'connected', address, connection });
        },
        (error: Error) => {
          headStart.cancel();
          errorsByAddress.set(address, error);
          failed(address, error);
          if (isSettled) return;
          if (errorsByAddress.size === addresses.length) {
            isSettled = true;
            settle({ kind: 'failed', errorsByAddress });
          } else startNext();
        },
      );
    };
    if (addresses.length === 0) settle({ kind: 'failed', errorsByAddress });
    else startNext();
  });
}
