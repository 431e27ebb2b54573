import {
  bootNumber,
  ClusterError,
  formatByteSize,
  formatEpoch,
  type Lineage,
  type LogIndex,
  limits,
  listVoters,
  type NodeId,
  type Prng,
  type Term,
  term,
} from '../../../base/index.ts';
import type { Client, Health, LogEntries } from '../../../client/index.ts';
import type { Position } from '../../../core/raft/index.ts';
import { memoryUsage, stateUsage, treeUsage } from '../../../core/tree/index.ts';
import { pause } from '../../../io/async/index.ts';
import type { Clock, Logger, PeerEvents, PeerLinks } from '../../../io/interfaces/index.ts';
import { decodeEntry, decodeSnapshotMeta, type PeerFrame } from '../../../protocol/index.ts';
import type { Replica } from '../../node/index.ts';
import type { CopyStanding } from '../node-store.ts';
import { WaitLogger } from '../wait-logger.ts';
import type { SourceSelector } from './source-selector.ts';

export type ReloadOptions = {
  /** Whether the cluster has this replica's writes. Default: unknown. */
  readonly standing?: CopyStanding['kind'];
  /** The later epoch that the cluster is in. The next instance rejects sources in earlier ones. */
  readonly lineage?: Lineage | null;
};

export type ReplicaFeedDeps = {
  readonly clock: Clock;
  readonly prng: Prng;
  readonly logger: Logger;
  readonly sources: SourceSelector;
  /** The advertised address of this replica. */
  readonly address: string;
  readonly node: () => Replica;
  /** The cluster that this replica belongs to, or `null` to accept any. */
  readonly lineage: () => Lineage | null;
  /** @throws ERR_UNREACHABLE, ERR_WRONG_CLUSTER, ERR_ACCESS_DENIED */
  readonly connect: (address: string, signal: AbortSignal) => Promise<Client>;
  /** Called when the replica's data no longer matches the cluster and must be reloaded. */
  readonly requestReload: (reason: string, options?: ReloadOptions) => void;
  /** Called when the replica is still empty and every configured source has rejected it. */
  readonly onRejectedByAllSources: (reason: ClusterError) => void;
  readonly onFatalError: (error: unknown) => void;
};

/** The source is currently unusable. */
class UnusableSourceError extends ClusterError {}

const unusableSource = (reason: string): UnusableSourceError =>
  new UnusableSourceError('ERR_UNREACHABLE', reason);

/** A placeholder. The boot number is irrelevant because the feed sends no replies. */
const anyBoot = bootNumber(1);
const backoffMsMin = 50;
const queryTimeoutMs = 3000;
/** Interval for resending a snapshot chunk that the receiver had no capacity for. */
const resendIntervalMs = 1000;

const noSourceMessage =
  'the only known source is this replica itself: name another node with --join';

/**
 * Replaces the peer links of a replica. It reads the log of one node at a time and gives the Raft
 * core the messages that a leader would have sent. The core's outgoing messages are dropped, so the
 * members need not know about the replica.
 *
 * Only committed entries are delivered, so the core never truncates its log. At most two batches
 * are in flight: one is fetched while the previous one is synced.
 */
export class ReplicaFeed implements PeerLinks {
  readonly #deps: ReplicaFeedDeps;
  readonly #lifetime = new AbortController();
  readonly #waitLogger: WaitLogger;
  #events: PeerEvents | null = null;
  #running: Promise<void> = Promise.resolve();
  /**
   * The last index that the core has made durable. The next field counts the acknowledged bytes of
   * an incoming snapshot.
   */
  #durableIndex = 0;
  #ackedSnapshotBytes = 0;
  #onProgress: () => void = () => {};
  #term: Term = term(0);
  #digestSequence = 0;
  /**
   * The sources that have reported, one after another, that their history differs from this
   * replica's.
   */
  readonly #divergedSources = new Set<string>();
  /**
   * How long a source may be without a leader before the feed switches. Grows each time, because
   * the whole cluster may be leaderless.
   */
  #leaderlessMsMax: number = limits.replicaRetryMsMax;
  readonly #permanentErrorByAddress = new Map<string, ClusterError>();
  /** A better source, already connected, to switch to next. */
  #connectedBetterSource: { readonly address: string; readonly client: Client } | null = null;
  #betterSourceProbe: Promise<void> = Promise.resolve();

  constructor(deps: ReplicaFeedDeps) {
    this.#deps = deps;
    this.#waitLogger = new WaitLogger(deps.clock, deps.logger);
  }

  start(events: PeerEvents): void {
    this.#events = events;
    this.#running = this.#run().catch(this.#deps.onFatalError);
  }

  setPeers(addresses: ReadonlyMap<NodeId, string>): void {
    this.#deps.sources.setMembers([...addresses.values()]);
  }

  /** Tracks the core's progress through its replies to the leader. */
  send(_to: NodeId, { messages, nodeMessages }: PeerFrame): void {
    for (const message of messages) {
      if (message.kind === 'appendReply')
        this.#durableIndex = Math.max(this.#durableIndex, message.matched);
    }
    for (const message of nodeMessages) {
      if (message.kind === 'snapshotAck') this.#ackedSnapshotBytes = message.position;
    }
    this.#onProgress();
  }

  getProtocolVersion(): null {
    return null;
  }

  unsentBytes(): number {
    return 0;
  }

  async stop(): Promise<void> {
    this.#lifetime.abort();
    this.#onProgress();
    await this.#running;
    await this.#betterSourceProbe;
    await this.#connectedBetterSource?.client.close();
  }

  async #run(): Promise<void> {
    const { clock, logger, node, prng, sources } = this.#deps;
    const { signal } = this.#lifetime;
    let failures = 0;
    while (!signal.aborted) {
      await this.#betterSourceProbe;
      const better = this.#connectedBetterSource;
      this.#connectedBetterSource = null;
      const address = better?.address ?? sources.selectBest(clock.now());
      let client = better?.client ?? null;
      let lost: ClusterError | null = null;
      try {
        if (address === null) throw new ClusterError('ERR_BAD_ARGUMENT', noSourceMessage);
        client ??= await this.#connectToSource(address);
        // Close the client, which would otherwise keep reconnecting to this one node until the
        // request times out.
        client.on('disconnected', (reason) => {
          lost = reason;
          void client?.close();
        });
        logger.info({ source: address }, 'reading the log');
        await this.#follow(client, address, () => {
          failures = 0;
        });
        continue;
      } catch (thrown) {
        if (signal.aborted) return;
        const error: unknown = lost ?? thrown;
        if (!(error instanceof ClusterError)) throw error;
        this.#recordFailure(address, error);
        this.#waitLogger.report(
          `for a node to read from: ${error.message}`,
          error.retry === 'never',
        );
      } finally {
        node().setSourceStatus(null);
        await client?.close();
      }
      // Divide the backoff among the addresses. Only one of them may still work, so all are tried
      // within one backoff period.
      const count = Math.max(1, sources.addresses.length);
      const roundMs = backoffMsMin * 2 ** Math.min(Math.floor(failures++ / count), 16);
      const longestMs = Math.max(backoffMsMin, Math.min(limits.replicaRetryMsMax, roundMs) / count);
      await pause(clock, longestMs / 2 + prng.below(longestMs / 2), signal);
    }
  }

  #recordFailure(address: string | null, error: ClusterError): void {
    const { clock, onRejectedByAllSources: onRejected, sources } = this.#deps;
    if (address !== null) {
      sources.recordFailure(address, clock.now());
      // A source can send its state again once its damaged values are repaired or dropped.
      const isPermanent = error.retry === 'never' && error.code !== 'ERR_DISK_CORRUPT';
      if (isPermanent) this.#permanentErrorByAddress.set(address, error);
      else this.#permanentErrorByAddress.delete(address);
    }
    if (this.#lastPosition().index > 0) return;
    if (sources.addresses.every((at) => this.#permanentErrorByAddress.has(at))) onRejected(error);
  }

  async #connectToSource(address: string): Promise<Client> {
    const { connect, node } = this.#deps;
    const client = await connect(address, this.#lifetime.signal);
    try {
      const health = await client.admin.health({ timeoutMs: queryTimeoutMs });
      const { life, nodeId } = health;
      if (nodeId === node().id) {
        const message = `${address} is this replica itself: name another node with --join`;
        throw new ClusterError('ERR_BAD_ARGUMENT', message);
      }
      if (life === 'draining') throw unusableSource(`${address} is stopping`);
      if (checkReplicaMemory(node(), health) === 'reload') {
        const reason = 'the data fits into this replica again';
        this.#deps.requestReload(reason, { standing: 'continued' });
        throw unusableSource(reason);
      }
      return client;
    } catch (error) {
      await client.close();
      throw error;
    }
  }

  /**
   * Connects to a better source while reading from `address` continues, so that an unreachable
   * candidate does not delay watchers.
   */
  async #probeBetterSource(address: string): Promise<void> {
    const { clock, onFatalError, sources } = this.#deps;
    while (this.#connectedBetterSource === null && !this.#lifetime.signal.aborted) {
      const better = sources.findBetter(address, clock.now());
      if (better === null) return;
      try {
        const client = await this.#connectToSource(better);
        this.#connectedBetterSource = { address: better, client };
        // The switch waits for the current source's response, and the candidate may stop meanwhile.
        client.on('disconnected', () => {
          if (this.#connectedBetterSource?.client !== client) return;
          this.#connectedBetterSource = null;
          sources.recordFailure(better, clock.now());
          void client.close();
        });
      } catch (error) {
        if (!(error instanceof ClusterError)) return onFatalError(error);
        sources.recordFailure(better, clock.now());
      }
    }
  }

  /**
   * Reads from `address` until a better source is connected. Calls `served` after each successful
   * response. @throws if the source becomes unusable.
   */
  async #follow(client: Client, address: string, served: () => void): Promise<void> {
    const { clock, sources } = this.#deps;
    const { signal } = this.#lifetime;
    let from = this.#lastPosition();
    this.#durableIndex = from.index;
    if (from.index === 0) from = await this.#loadSnapshot(client);
    let requestedMs = clock.now();
    let leaderSeenMs = requestedMs;
    let pending = this.#requestEntries(client, from);
    while (!signal.aborted) {
      const response = await pending;
      const atMs = clock.now();
      this.#checkSource(response, address);
      const isReverted = await this.#isSourceReverted(client, response, from);
      const outcome = this.#checkHistory(
        isReverted ? 'diverged' : response.outcome,
        response,
        address,
      );
      if (outcome === 'compacted') {
        from = await this.#loadSnapshot(client);
        pending = this.#requestEntries(client, from);
        continue;
      }
      served();
      if (response.leader !== null) {
        leaderSeenMs = atMs;
        this.#leaderlessMsMax = limits.replicaRetryMsMax;
      } else if (atMs - leaderSeenMs >= this.#leaderlessMsMax) {
        // This source may be partitioned while others are not.
        this.#leaderlessMsMax = Math.min(2 * this.#leaderlessMsMax, limits.replicaSourceCheckMs);
        throw unusableSource(`${address} knows no leader`);
      }
      await this.#resendUntil(
        () => this.#durableIndex >= from.index && !this.#deps.node().status().isLogFull,
      );
      throwIfReplicaFull(this.#deps.node());
      if (response.leader !== null) this.#waitLogger.reset();
      // The source responds within `replicaPollMs`. A later response was delayed, for example by a
      // system suspend, so its data may be older than its arrival time suggests.
      const freshAtMs = Math.min(atMs, requestedMs + limits.replicaPollMs);
      from = this.#deliverToRaft(response, from, address, freshAtMs);
      if (sources.recordSuccess(address, response, clock.now()) === 'findBetter') {
        this.#betterSourceProbe = this.#betterSourceProbe.then(() =>
          this.#probeBetterSource(address),
        );
      }
      if (this.#connectedBetterSource !== null) return;
      // Pause between requests to batch the entries of a busy cluster.
      await pause(clock, Math.max(0, requestedMs + limits.replicaPollMsMin - clock.now()), signal);
      requestedMs = clock.now();
      pending = this.#requestEntries(client, from);
    }
  }

  #requestEntries(client: Client, after: Position): Promise<LogEntries> {
    const { address: replica } = this.#deps;
    const epochId = this.#deps.lineage()?.epochId ?? '';
    const options = { waitMs: limits.replicaPollMs, replica, signal: this.#lifetime.signal };
    const pending = client.admin.entries({ epochId, ...after }, options);
    // The caller awaits the promise later. Avoid an unhandled rejection until then.
    pending.catch(() => {});
    return pending;
  }

  #checkSource({ lineage, via }: LogEntries, address: string): void {
    if (via?.includes(this.#deps.node().id)) {
      throw unusableSource(
        `${address} reads from this replica: use --join to name a member, or a replica closer to a member`,
      );
    }
    this.#checkCluster(lineage, address);
  }

  /**
   * Returns true if the source's cluster has lost revisions that this replica has, as when its data
   * directories are reverted. The source cannot tell while its log ends before
   * `from` or starts after it.
   */
  async #isSourceReverted(client: Client, response: LogEntries, from: Position): Promise<boolean> {
    const { committed, leader, outcome } = response;
    if (leader === null || (committed.index >= from.index && outcome !== 'compacted')) return false;
    const { revision } = this.#deps.node().view();
    try {
      // Most sources that are behind only lag, which a linearizable read rules out.
      const { signal } = this.#lifetime;
      return (await client.revision({ timeoutMs: queryTimeoutMs, signal })) < revision;
    } catch (error) {
      if (error instanceof ClusterError) return false;
      throw error;
    }
  }

  #checkHistory(
    outcome: LogEntries['outcome'],
    { leads }: LogEntries,
    address: string,
  ): 'entries' | 'compacted' {
    const { requestReload, node, sources } = this.#deps;
    if (outcome !== 'diverged') {
      this.#divergedSources.clear();
      return outcome;
    }
    // Require two sources to agree, because a single source may itself have diverged.
    this.#divergedSources.add(address);
    const reason = `${address} has a different history from this replica`;
    const isSoleVoter = leads && listVoters(node().status().raft.membership).length === 1;
    if (isSoleVoter || this.#divergedSources.size >= Math.min(2, sources.addresses.length)) {
      // A client that only reconnected would resume after revisions that now have other events.
      node().endWatches();
      requestReload(reason, { standing: 'unmerged' });
    }
    throw unusableSource(reason);
  }

  /**
   * @throws unless the node belongs to this replica's cluster, in the same epoch or a later one.
   */
  #checkCluster(theirs: Lineage | null, address: string): void {
    const own = this.#deps.lineage();
    if (theirs === null) throw unusableSource(`${address} is in no cluster yet`);
    if (own === null) return;
    if (theirs.clusterId !== own.clusterId) {
      const message = `${address} belongs to cluster ${theirs.clusterId}, this replica to ${own.clusterId}`;
      throw new ClusterError('ERR_WRONG_CLUSTER', message);
    }
    if (theirs.epoch < own.epoch) {
      throw unusableSource(
        `${address} is still in epoch ${formatEpoch(theirs)}, this replica in ${formatEpoch(own)}`,
      );
    }
    if (theirs.epoch === own.epoch || this.#lastPosition().index === 0) return;
    const reason = `the cluster is in epoch ${formatEpoch(theirs)}, this replica in ${formatEpoch(own)}`;
    this.#deps.requestReload(reason, { lineage: theirs });
    throw unusableSource(reason);
  }

  /**
   * Delivers the entries, commit index and digests to the core. @returns the position after which
   * to read next.
   */
  #deliverToRaft(response: LogEntries, from: Position, address: string, atMs: number): Position {
    const { committed, digests, leader } = response;
    const entries = response.entries.map(decodeEntry);
    const last = entries.at(-1) ?? from;
    const node = this.#deps.node();
    node.setSourceStatus({ ...response, address, atMs, via: response.via ?? [] });
    const { membership, term: known } = node.status().raft;
    this.#term = term(Math.max(this.#term, known, committed.term, last.term));
    const voters = listVoters(membership);
    this.#digestSequence += 1;
    const reports = voters.map((voter) => ({
      ...{ node: voter, boot: anyBoot, n: this.#digestSequence },
      points: digests,
    }));
    const append = { previous: from, commit: committed.index, entries } as const;
    this.#events?.onFrame(leader ?? this.#anyVoter(voters), anyBoot, {
      messages: [{ kind: 'appendRequest', term: this.#term, ...append }],
      nodeMessages: [{ kind: 'digest', term: this.#term, reports }],
    });
    return { index: last.index, term: last.term };
  }

  /**
   * Replaces the local state with the source's latest snapshot. @returns the snapshot's position.
   */
  async #loadSnapshot(client: Client): Promise<Position> {
    const { lineage, membership } = await client.admin.members({ timeoutMs: queryTimeoutMs });
    this.#checkCluster(lineage, 'the source');
    const {
      bytes: size,
      meta: about,
      pieces,
    } = await client.admin.state({ signal: this.#lifetime.signal });
    const meta = decodeSnapshotMeta(about);
    const { index, term: snapshotTerm } = meta;
    this.#term = term(Math.max(this.#term, snapshotTerm, this.#deps.node().status().raft.term));
    const from = this.#anyVoter(listVoters(membership));
    const frame = (one: Partial<PeerFrame>) =>
      this.#events?.onFrame(from, anyBoot, { messages: [], nodeMessages: [], ...one });
    let position = 0;
    this.#ackedSnapshotBytes = 0;
    for await (const bytes of pieces) {
      const chunk = {
        term: snapshotTerm,
        index,
        position,
        size,
        meta: position === 0 ? meta : null,
      };
      position += bytes.length;
      const send = () => frame({ nodeMessages: [{ kind: 'snapshotPiece', ...chunk, bytes }] });
      await this.#resendUntil(() => this.#ackedSnapshotBytes >= position, send);
    }
    const install = { kind: 'snapshot', term: this.#term, meta } as const;
    await this.#resendUntil(
      () => this.#durableIndex >= index,
      () => frame({ messages: [install] }),
    );
    return { index, term: snapshotTerm };
  }

  /** Picks a voter to present to the core as the sender when no leader is known. */
  #anyVoter(voters: readonly NodeId[]): NodeId {
    const [voter] = voters;
    if (voter === undefined) throw unusableSource('the source knows no members yet');
    return voter;
  }

  /**
   * Calls `send` immediately and then periodically until `isDone` returns true. @throws if the
   * replica's disk stalls.
   */
  async #resendUntil(isDone: () => boolean, send: () => void = () => {}): Promise<void> {
    const { clock } = this.#deps;
    const endMs = clock.now() + limits.feedIdleTimeoutMs;
    let sentMs = Number.NEGATIVE_INFINITY;
    while (!isDone()) {
      const nowMs = clock.now();
      if (this.#lifetime.signal.aborted || nowMs >= endMs) {
        throw unusableSource('the received data could not be saved in time');
      }
      if (nowMs - sentMs >= resendIntervalMs) {
        sentMs = nowMs;
        send();
      }
      await new Promise<void>((resolve) => {
        const timer = clock.after(resendIntervalMs, resolve);
        this.#onProgress = () => {
          timer.cancel();
          resolve();
        };
      });
    }
  }

  #lastPosition(): Position & { readonly index: LogIndex } {
    return this.#deps.node().status().raft.lastPosition;
  }
}

const tooLargeFor = (replica: Replica, usedBytes: number): ClusterError =>
  new ClusterError(
    'ERR_QUOTA_EXCEEDED',
    `the data uses ${formatByteSize(usedBytes)} and this replica can hold ${formatByteSize(replica.memory.replicaTreeBytesMax)}; start it with more memory or a larger --quota`,
  );

/**
 * A replica does not lower the cluster's quota, so the data can outgrow it.
 *
 * @throws ERR_QUOTA_EXCEEDED if the tree and the etcd history together fill the replica.
 */
function throwIfReplicaFull(replica: Replica): void {
  const usedBytes = memoryUsage(replica.view(), replica.memory);
  if (usedBytes >= replica.memory.replicaTreeBytesMax) throw tooLargeFor(replica, usedBytes);
}

/**
 * Decides whether `replica` can read from a node. A full replica cannot replay the log up to the deletes that made
 * room, so it reloads from a snapshot. It waits until the data is half its capacity: nodes write a snapshot whenever
 * the data has halved, so only then is that snapshot certain to fit.
 *
 * @throws ERR_QUOTA_EXCEEDED if the data does not fit.
 */
export function checkReplicaMemory(replica: Replica, health: Health): 'follow' | 'reload' {
  const memory = (replica.memory.diskQuotaBytes === null ? health.disk : null) ?? health.memory;
  const { replicaTreeBytesMax } = replica.memory;
  const state = replica.view();
  const half = replicaTreeBytesMax / 2;
  // A reload cannot help a replica that is mostly filled by the etcd history.
  const usedBytes = memoryUsage(state, replica.memory);
  const treeBytes = treeUsage(state) - (usedBytes < stateUsage(state) ? state.largeValueBytes : 0);
  const hasShrunk = memory && memory.usedBytes <= half && treeBytes > half;
  if (hasShrunk && usedBytes >= replicaTreeBytesMax) return 'reload';
  throwIfReplicaFull(replica);
  if (state.lineage === null && memory && memory.usedBytes >= replicaTreeBytesMax) {
    throw tooLargeFor(replica, memory.usedBytes);
  }
  return 'follow';
}
