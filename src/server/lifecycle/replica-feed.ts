import {
  bootNumber,
  ClusterError,
  epochText,
  type Lineage,
  type LogIndex,
  limits,
  type NodeId,
  type Prng,
  type Term,
  term,
  votersOf,
} from '../../base/index.ts';
import type { Client, LogEntries } from '../../client/index.ts';
import type { Position } from '../../core/raft/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Clock, Logger, PeerEvents, PeerLinks } from '../../io/interfaces/index.ts';
import { decodeEntry, decodeSnapshotMeta, type PeerFrame } from '../../protocol/index.ts';
import type { Replica } from '../node/index.ts';
import { Awaited } from './patience.ts';
import { checkReplicaMemory, isReplicaFull, tooLargeFor } from './replica-memory.ts';
import type { Sources } from './sources.ts';

export type ReplicaFeedParts = {
  readonly clock: Clock;
  readonly prng: Prng;
  readonly logger: Logger;
  readonly sources: Sources;
  /** The advertised address of this replica. */
  readonly address: string;
  readonly node: () => Replica;
  /** The cluster that this replica belongs to, or `null` to accept any. */
  readonly cluster: () => Lineage | null;
  /** @throws ERR_UNREACHABLE, ERR_WRONG_CLUSTER, ERR_ACCESS_DENIED */
  readonly connect: (address: string, signal: AbortSignal) => Promise<Client>;
  /** Called when the replica's data no longer matches the cluster and must be reloaded. */
  readonly beginAnew: (why: string) => void;
  /** Called when the replica is still empty and every configured source has rejected it. */
  readonly refused: (why: ClusterError) => void;
  readonly failed: (error: unknown) => void;
};

/** The source is currently unusable. */
class Unfit extends ClusterError {}

const unfit = (why: string): Unfit => new Unfit('ERR_UNREACHABLE', why);

/** A placeholder. The boot number is irrelevant because the feed sends no replies. */
const anyBoot = bootNumber(1);
const firstPauseMs = 50;
const askWithinMs = 3000;
/** Interval for resending a chunk that the receiver had no capacity for. */
const againMs = 1000;

const nobody = 'the only known source is this replica itself: name another node with -a';

/**
 * Replaces the peer links of a replica. It reads the log of one node at a time and gives the Raft
 * core the messages that a leader would have sent. The core's outgoing messages are dropped, so the
 * members need not know about the replica.
 *
 * Only committed entries are delivered, so the core never truncates its log. At most two batches
 * are in flight: one is fetched while the previous one is synced.
 */
export class ReplicaFeed implements PeerLinks {
  readonly #parts: ReplicaFeedParts;
  readonly #over = new AbortController();
  readonly #awaited: Awaited;
  #events: PeerEvents | null = null;
  #running: Promise<void> = Promise.resolve();
  /**
   * The last index that the core has made durable. The next field counts the acknowledged bytes of
   * an incoming snapshot.
   */
  #held = 0;
  #pieceBytes = 0;
  #progressed: () => void = () => {};
  #term: Term = term(0);
  #claims = 0;
  /** Consecutive sources that reported a diverged history. */
  readonly #denials = new Set<string>();
  /**
   * How long a source may be without a leader before the feed switches. Grows each time, because
   * the whole cluster may be leaderless.
   */
  #leaderlessMs: number = limits.replicaAgainMsMax;
  readonly #refusals = new Map<string, ClusterError>();
  /** A better source, already connected, to switch to next. */
  #better: { readonly address: string; readonly client: Client } | null = null;
  #looking: Promise<void> = Promise.resolve();

  constructor(parts: ReplicaFeedParts) {
    this.#parts = parts;
    this.#awaited = new Awaited(parts.clock, parts.logger);
  }

  start(events: PeerEvents): void {
    this.#events = events;
    this.#running = this.#run().catch(this.#parts.failed);
  }

  setPeers(addresses: ReadonlyMap<NodeId, string>): void {
    this.#parts.sources.setMembers([...addresses.values()]);
  }

  /** Tracks the core's progress through its replies to the leader. */
  send(_to: NodeId, { messages, nodeMessages }: PeerFrame): void {
    for (const message of messages) {
      if (message.kind === 'appendReply') this.#held = Math.max(this.#held, message.matched);
    }
    for (const message of nodeMessages) {
      if (message.kind === 'snapshotAck') this.#pieceBytes = message.position;
    }
    this.#progressed();
  }

  versionOf(): null {
    return null;
  }

  unsentBytes(): number {
    return 0;
  }

  async stop(): Promise<void> {
    this.#over.abort();
    this.#progressed();
    await this.#running;
    await this.#looking;
    await this.#better?.client.close();
  }

  async #run(): Promise<void> {
    const { clock, logger, node, prng, sources } = this.#parts;
    const { signal } = this.#over;
    let failures = 0;
    while (!signal.aborted) {
      await this.#looking;
      const better = this.#better;
      this.#better = null;
      const address = better?.address ?? sources.next(clock.now());
      let client = better?.client ?? null;
      let lost: ClusterError | null = null;
      try {
        if (address === null) throw new ClusterError('ERR_BAD_ARGUMENT', nobody);
        client ??= await this.#open(address);
        // Close the client, which would otherwise keep reconnecting to this one node until the
        // request times out.
        client.on('disconnected', (why) => {
          lost = why;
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
        this.#failed(address, error);
        this.#awaited.tell(`for a node to read from: ${error.message}`, error.retry === 'never');
      } finally {
        node().sourceSaid(null);
        await client?.close();
      }
      // Divide the backoff among the addresses. Only one of them may still work, so all are tried
      // within one backoff period.
      const count = Math.max(1, sources.all.length);
      const roundMs = firstPauseMs * 2 ** Math.min(Math.floor(failures++ / count), 16);
      const longestMs = Math.max(firstPauseMs, Math.min(limits.replicaAgainMsMax, roundMs) / count);
      await pause(clock, longestMs / 2 + prng.below(longestMs / 2), signal);
    }
  }

  #failed(address: string | null, error: ClusterError): void {
    const { clock, refused, sources } = this.#parts;
    if (address !== null) {
      sources.failed(address, clock.now());
      if (error.retry === 'never') this.#refusals.set(address, error);
      else this.#refusals.delete(address);
    }
    if (this.#last().index > 0) return;
    if (sources.all.every((at) => this.#refusals.has(at))) refused(error);
  }

  async #open(address: string): Promise<Client> {
    const { connect, node } = this.#parts;
    const client = await connect(address, this.#over.signal);
    try {
      const health = await client.health({ timeoutMs: askWithinMs });
      const { nodeId, replicas } = health;
      if (nodeId === node().id) {
        const words = `${address} is this replica itself: name another node with -a`;
        throw new ClusterError('ERR_BAD_ARGUMENT', words);
      }
      if (replicas === null) {
        throw unfit(`${address} runs an older release: upgrade the members before the replicas`);
      }
      if (checkReplicaMemory(node(), health) === 'reload') {
        const why = 'the data fits into this replica again';
        this.#parts.beginAnew(why);
        throw unfit(why);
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
  async #look(address: string): Promise<void> {
    const { clock, failed, sources } = this.#parts;
    while (this.#better === null && !this.#over.signal.aborted) {
      const better = sources.better(address, clock.now());
      if (better === null) return;
      try {
        this.#better = { address: better, client: await this.#open(better) };
      } catch (error) {
        if (!(error instanceof ClusterError)) return failed(error);
        sources.failed(better, clock.now());
      }
    }
  }

  /**
   * Reads from `address` until a better source is connected. Calls `served` after each successful
   * response. @throws if the source becomes unusable.
   */
  async #follow(client: Client, address: string, served: () => void): Promise<void> {
    const { clock, sources } = this.#parts;
    const { signal } = this.#over;
    let from = this.#last();
    this.#held = from.index;
    if (from.index === 0) from = await this.#load(client);
    let askedMs = clock.now();
    let ledMs = askedMs;
    let answer = this.#ask(client, from);
    while (!signal.aborted) {
      const found = await answer;
      const atMs = clock.now();
      const outcome = this.#judge(found, address);
      if (outcome === 'compacted') {
        from = await this.#load(client);
        answer = this.#ask(client, from);
        continue;
      }
      served();
      if (found.leader !== null) {
        ledMs = atMs;
        this.#leaderlessMs = limits.replicaAgainMsMax;
      } else if (atMs - ledMs >= this.#leaderlessMs) {
        // This source may be partitioned while others are not.
        this.#leaderlessMs = Math.min(2 * this.#leaderlessMs, limits.replicaLookMs);
        throw unfit(`${address} knows no leader`);
      }
      await this.#until(() => this.#held >= from.index && !this.#parts.node().status().isLogFull);
      if (isReplicaFull(this.#parts.node())) throw tooLargeFor(this.#parts.node());
      // The source responds within `replicaAskMs`. A later response was delayed, for example by a
      // system suspend, and is not fresh.
      const saidMs = Math.min(atMs, askedMs + limits.replicaAskMs);
      from = this.#hand(found, from, address, saidMs);
      if (sources.served(address, found, clock.now()) === 'look') {
        this.#looking = this.#looking.then(() => this.#look(address));
      }
      if (this.#better !== null) return;
      // Pause between requests to batch the entries of a busy cluster.
      await pause(clock, Math.max(0, askedMs + limits.replicaPauseMs - clock.now()), signal);
      askedMs = clock.now();
      answer = this.#ask(client, from);
    }
  }

  #ask(client: Client, after: Position): Promise<LogEntries> {
    const { address: replica } = this.#parts;
    const epochId = this.#parts.cluster()?.epochId ?? '';
    const options = { waitMs: limits.replicaAskMs, replica, signal: this.#over.signal };
    const answer = client.admin.entries({ epochId, ...after }, options);
    // The caller awaits the promise later. Avoid an unhandled rejection until then.
    answer.catch(() => {});
    return answer;
  }

  #judge({ lineage, outcome, via }: LogEntries, address: string): 'entries' | 'compacted' {
    const { beginAnew, node, sources } = this.#parts;
    if (via?.includes(node().id)) {
      throw unfit(
        `${address} reads from this replica: use -a to name a member, or a replica closer to a member`,
      );
    }
    this.#checkCluster(lineage, address);
    if (outcome !== 'diverged') {
      this.#denials.clear();
      return outcome;
    }
    // Require two sources to agree, because a single source may itself have diverged.
    this.#denials.add(address);
    const why = `${address} has a different history from this replica`;
    if (this.#denials.size >= Math.min(2, sources.all.length)) beginAnew(why);
    throw unfit(why);
  }

  /**
   * @throws unless the node belongs to this replica's cluster, in the same epoch or a later one.
   */
  #checkCluster(theirs: Lineage | null, address: string): void {
    const own = this.#parts.cluster();
    if (theirs === null) throw unfit(`${address} is in no cluster yet`);
    if (own === null) return;
    if (theirs.clusterId !== own.clusterId) {
      const words = `${address} belongs to cluster ${theirs.clusterId}, this replica to ${own.clusterId}`;
      throw new ClusterError('ERR_WRONG_CLUSTER', words);
    }
    if (theirs.epoch < own.epoch) {
      throw unfit(
        `${address} is still in epoch ${epochText(theirs)}, this replica in ${epochText(own)}`,
      );
    }
    if (theirs.epoch === own.epoch || this.#last().index === 0) return;
    const why = `the cluster is in epoch ${epochText(theirs)}, this replica in ${epochText(own)}`;
    this.#parts.beginAnew(why);
    throw unfit(why);
  }

  /**
   * Delivers the entries, commit index and digests to the core. @returns the position after which
   * to read next.
   */
  #hand(found: LogEntries, from: Position, address: string, atMs: number): Position {
    const { committed, digests, leader } = found;
    const entries = found.entries.map(decodeEntry);
    const last = entries.at(-1) ?? from;
    const node = this.#parts.node();
    node.sourceSaid({ ...found, address, atMs, via: found.via ?? [] });
    const { membership, term: known } = node.status().raft;
    this.#term = term(Math.max(this.#term, known, committed.term, last.term));
    const voters = votersOf(membership);
    this.#claims += 1;
    const claims = voters.map((voter) => ({
      ...{ node: voter, boot: anyBoot, n: this.#claims },
      points: digests,
    }));
    const append = { previous: from, commit: committed.index, entries } as const;
    this.#events?.frame(leader ?? this.#anybody(voters), anyBoot, {
      messages: [{ kind: 'appendRequest', term: this.#term, ...append }],
      nodeMessages: [{ kind: 'digest', term: this.#term, claims }],
    });
    return { index: last.index, term: last.term };
  }

  /**
   * Replaces the local state with the source's latest snapshot. @returns the snapshot's position.
   */
  async #load(client: Client): Promise<Position> {
    const { lineage, membership } = await client.members({ timeoutMs: askWithinMs });
    this.#checkCluster(lineage, 'the source');
    const {
      bytes: size,
      meta: about,
      pieces,
    } = await client.admin.state({ signal: this.#over.signal });
    const meta = decodeSnapshotMeta(about);
    const { index, term: ofTerm } = meta;
    this.#term = term(Math.max(this.#term, ofTerm, this.#parts.node().status().raft.term));
    const from = this.#anybody(votersOf(membership));
    const frame = (one: Partial<PeerFrame>) =>
      this.#events?.frame(from, anyBoot, { messages: [], nodeMessages: [], ...one });
    let position = 0;
    this.#pieceBytes = 0;
    for await (const bytes of pieces) {
      const piece = { term: ofTerm, index, position, size, meta: position === 0 ? meta : null };
      position += bytes.length;
      const send = () => frame({ nodeMessages: [{ kind: 'snapshotPiece', ...piece, bytes }] });
      await this.#until(() => this.#pieceBytes >= position, send);
    }
    const install = { kind: 'snapshot', term: this.#term, meta } as const;
    await this.#until(
      () => this.#held >= index,
      () => frame({ messages: [install] }),
    );
    return { index, term: ofTerm };
  }

  /** Picks a voter to present to the core as the sender when no leader is known. */
  #anybody(voters: readonly NodeId[]): NodeId {
    const [voter] = voters;
    if (voter === undefined) throw unfit('the source knows no members yet');
    return voter;
  }

  /**
   * Calls `send` immediately and then periodically until `isDone` returns true. @throws if the
   * replica's disk stalls.
   */
  async #until(isSo: () => boolean, send: () => void = () => {}): Promise<void> {
    const { clock } = this.#parts;
    const endMs = clock.now() + limits.feedQuietMs;
    let sentMs = Number.NEGATIVE_INFINITY;
    while (!isSo()) {
      const nowMs = clock.now();
      if (this.#over.signal.aborted || nowMs >= endMs) {
        throw unfit('the received data could not be saved in time');
      }
      if (nowMs - sentMs >= againMs) {
        sentMs = nowMs;
        send();
      }
      await new Promise<void>((resolve) => {
        const timer = clock.after(againMs, resolve);
        this.#progressed = () => {
          timer.cancel();
          resolve();
        };
      });
    }
  }

  #last(): Position & { readonly index: LogIndex } {
    return this.#parts.node().status().raft.last;
  }
}
