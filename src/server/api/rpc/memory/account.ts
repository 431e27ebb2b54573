import { type ClientBudget, type InternalErrors, limits } from '../../../../base/index.ts';
import type { Clock, Logger, Timer } from '../../../../io/interfaces/index.ts';
import { MemoryPool, MemoryShare } from './pool.ts';
import { ServiceTableMemory } from './service-tables.ts';

type Stage = keyof ClientBudget;

const stages: readonly Stage[] = ['input', 'requests', 'results', 'responses', 'streams'];

const unreadReason = 'the client is not reading its responses';

/** The connection that a `ClientMemory` belongs to. The account polls it while a pool is full. */
export type MemoryOwner = {
  readonly address: string | undefined;
  /**
   * Returns a number that changes whenever the client reads, or `null` if it has nothing to read.
   */
  readonly getReadProgress: () => number | null;
  /**
   * Returns a number that changes whenever the client sends, or `null` unless the node is waiting
   * for the rest of a message.
   */
  readonly getSendProgress: () => number | null;
  /** Closes the connection, or at least its stalled streams. The account has logged the reason. */
  readonly onStalled: (reason: string) => void;
};

export type MemoryAccountDeps = {
  readonly budget: ClientBudget;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly errors: InternalErrors;
};

/**
 * The memory that the clients of all protocols make a node hold.
 *
 * A request passes through the stages `input`, `requests`, `results` and `responses`, and may wait
 * only for a later stage than those that it holds. No cycle of waits can therefore form: every wait
 * ends at a client that has to read or send, and that is disconnected if it does not. Nothing waits
 * for `streams`, because clients hold those indefinitely.
 */
export class MemoryAccount {
  readonly pools: Readonly<Record<Stage, MemoryPool>>;
  /** The requests of closed connections, for as long as the node still works on them. */
  readonly abandonedRequests: MemoryShare;
  /**
   * The memory of gRPC streams whose clients have paused. It is moved here so that it delays no
   * other client. Like any share, it stops growing at half of its pool, which is `streams`.
   */
  readonly pausedStreams: MemoryShare;
  readonly serviceTables: ServiceTableMemory;
  stallDisconnectCount = 0;
  readonly #deps: MemoryAccountDeps;
  readonly #stallByClient = new Map<ClientMemory, StallDetector>();
  #stallCheckTimer: Timer | null = null;
  /** The number of the latest check. It skips one after a time without contention. */
  #stallCheckNumber = 0;

  constructor(deps: MemoryAccountDeps) {
    this.#deps = deps;
    const createPool = (stage: Stage): MemoryPool =>
      new MemoryPool({
        bytesMax: deps.budget[stage],
        shareBytesMax: stage === 'responses' ? limits.unsentBytesMax : Number.POSITIVE_INFINITY,
        clock: deps.clock,
        onContended: () => this.#scheduleStallCheck(),
        onException: (error) => deps.errors.report('connection', error, stage),
      });
    this.pools = {
      input: createPool('input'),
      requests: createPool('requests'),
      results: createPool('results'),
      responses: createPool('responses'),
      streams: createPool('streams'),
    };
    this.abandonedRequests = new MemoryShare(this.pools.requests);
    this.pausedStreams = new MemoryShare(this.pools.streams);
    this.serviceTables = new ServiceTableMemory(this.pools.streams);
  }

  get usedBytes(): number {
    return stages.reduce((sum, stage) => sum + this.pools[stage].usedBytes, 0);
  }

  /** The stages in which requests wait for memory. */
  get contendedStages(): readonly Stage[] {
    return stages.filter((stage) => stage !== 'streams' && this.pools[stage].isContended);
  }

  /** Opens the shares of one connection. The caller must close them. */
  open(owner: MemoryOwner | null): ClientMemory {
    const client = new ClientMemory(this.pools, () => this.#stallByClient.delete(client));
    if (owner !== null) this.#stallByClient.set(client, new StallDetector(owner));
    return client;
  }

  logStalled(address: string | undefined, heldBytes: number, reason = unreadReason): void {
    this.stallDisconnectCount += 1;
    const fields = { from: address ?? null, heldBytes, reason };
    this.#deps.logger.info(fields, 'disconnecting a stalled client');
  }

  #scheduleStallCheck(): void {
    this.#stallCheckTimer ??= this.#deps.clock.after(limits.stallCheckMs, () =>
      this.#disconnectStalledClients(),
    );
  }

  /** Disconnects the clients that have stalled with memory of a pool that is full. */
  #disconnectStalledClients(): void {
    this.#stallCheckTimer = null;
    this.#stallCheckNumber += 1;
    const contended = this.contendedStages;
    if (contended.length === 0) return;
    this.#scheduleStallCheck();
    // Clients that hold little are spared, unless there are enough of them to keep a pool full.
    const isCrowded = contended.some(
      (stage) => this.pools[stage].bytesHeldBySmallShares >= this.pools[stage].bytesMax / 2,
    );
    const sparedBytes = isCrowded ? 0 : limits.guaranteedClientBytes;
    for (const [client, stall] of this.#stallByClient) {
      const heldBytes = contended.reduce((sum, stage) => sum + client[stage].usedBytes, 0);
      if (heldBytes <= sparedBytes) continue;
      const disconnect = (): void => {
        const reason = stall.check(this.#stallCheckNumber);
        if (reason === null) return;
        this.logStalled(stall.owner.address, heldBytes, reason);
        stall.owner.onStalled(reason);
      };
      this.#deps.errors.runCatching('connection', 'stall', disconnect, () => {});
    }
  }
}

/** One connection's shares of the account. */
export class ClientMemory {
  /** Messages that are arriving, or have arrived and are not admitted yet. */
  readonly input: MemoryShare;
  /** Admitted requests, until they have a response. */
  readonly requests: MemoryShare;
  /** The working memory of reads, and loaded values that are not encoded yet. */
  readonly results: MemoryShare;
  /** Responses that the client has not read. */
  readonly responses: MemoryShare;
  /** Watches and other streams. Use only `tryReserve`, and reject the request if that fails. */
  readonly streams: MemoryShare;
  readonly #onClosed: () => void;

  constructor(pools: MemoryAccount['pools'], onClosed: () => void) {
    this.input = new MemoryShare(pools.input);
    this.requests = new MemoryShare(pools.requests);
    this.results = new MemoryShare(pools.results);
    this.responses = new MemoryShare(pools.responses);
    this.streams = new MemoryShare(pools.streams);
    this.#onClosed = onClosed;
  }

  close(): void {
    for (const stage of stages) this[stage].close();
    this.#onClosed();
  }
}

/** Counts checks instead of time, so that a pause of the node is not blamed on the client. */
class StallDetector {
  readonly owner: MemoryOwner;
  #lastCheckNumber = -1;
  #readProgress: number | null = null;
  #sendProgress: number | null = null;
  #checksWithoutReadProgress = 0;
  #checksWithoutSendProgress = 0;

  constructor(owner: MemoryOwner) {
    this.owner = owner;
  }

  /** Returns the reason to disconnect the client, or `null`. */
  check(checkNumber: number): string | null {
    const isConsecutive = checkNumber === this.#lastCheckNumber + 1;
    const [read, sent] = [this.owner.getReadProgress(), this.owner.getSendProgress()];
    const isReadStalled = isConsecutive && read !== null && read === this.#readProgress;
    const isSendStalled = isConsecutive && sent !== null && sent === this.#sendProgress;
    this.#checksWithoutReadProgress = isReadStalled ? this.#checksWithoutReadProgress + 1 : 0;
    this.#checksWithoutSendProgress = isSendStalled ? this.#checksWithoutSendProgress + 1 : 0;
    this.#lastCheckNumber = checkNumber;
    this.#readProgress = read;
    this.#sendProgress = sent;
    const stallsMax = limits.stallMs / limits.stallCheckMs;
    if (this.#checksWithoutReadProgress >= stallsMax) return unreadReason;
    return this.#checksWithoutSendProgress >= stallsMax
      ? 'the client has stopped in the middle of a request'
      : null;
  }
}
