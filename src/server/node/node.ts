import {
  ClusterError,
  errorMessage,
  type LeaseId,
  limits,
  type NodeId,
  type Revision,
} from '../../base/index.ts';
import type { Glob } from '../../core/paths/index.ts';
import type { Input, MembershipChange, Position } from '../../core/raft/index.ts';
import {
  type Author,
  type Command,
  type InSession,
  newestVersion,
  type TreeState,
  type View,
} from '../../core/tree/index.ts';
import type { EventWatcher, PastEvent, PinStep } from '../../core/watch/index.ts';
import type { Timer } from '../../io/interfaces/index.ts';
import { type BackupProgress, peerVersionFor } from '../../protocol/index.ts';
import { Components } from './components.ts';
import type { NodeCounts } from './counters.ts';
import type { OlderCopyPlan } from './integrity/older-copy-plan.ts';
import { Loop } from './loop.ts';
import { Notifications } from './notifications.ts';
import type { NodeDeps, NodeEvents, NodeOptions } from './options.ts';
import type { Peers } from './peers/peers.ts';
import type { LogFeed } from './reads/feed.ts';
import { diverged, outcomeError, overloaded, unavailableError } from './refusals.ts';
import type { SnapshotReaders } from './snapshots/readers.ts';
import { createNodeStatus } from './status.ts';
import type { Cancel, LeaseWaiter, NodeStatus, ProposalWaiter, ViewWaiter } from './types.ts';

/** Far more terms than a cluster could go through while one node is down. */
const termsToSkipMax = 2 ** 20;
const sweepEveryMs = 1000;
const expireEveryMs = 50;

/**
 * The part of a node that request handlers and the web view use: everything except startup and
 * shutdown.
 */
export type NodeHandle = Omit<Node, LifecycleMethod | 'superseded' | 'copierReported'>;
type LifecycleMethod =
  | 'start'
  | 'stop'
  | 'drain'
  | 'olderCopyPlan'
  | 'otherAddresses'
  | 'setReportedMembers';

/**
 * A cluster node: its public operations and its periodic work. Everything runs on one event loop,
 * and no method blocks.
 */
export class Node {
  readonly id: NodeId;
  /** The log and the snapshots, for readers outside the cluster. */
  readonly feed: LogFeed;
  readonly openStates: Pick<SnapshotReaders, 'open'>;
  readonly #events: NodeEvents;
  readonly #components: Components;
  readonly #notifications: Notifications;
  readonly #loop: Loop;
  readonly #divergedListeners = new Set<() => void>();
  readonly #membersListeners = new Set<() => void>();
  /** `null` until shutdown starts. */
  #shutdownPhase: 'draining' | 'stopped' | null = null;
  #acceptsWrites = true;
  #superseded: ClusterError | null = null;
  #ticker: Timer | null = null;
  #sweepAtMs = 0;
  #expireAtMs = 0;
  #stopping: Promise<void> | null = null;

  constructor(options: NodeOptions, deps: NodeDeps) {
    this.id = options.id;
    this.#events = deps.events;
    this.#components = new Components(options, deps, {
      propose: (command, waiter) => this.propose(command, waiter),
      read: (waiter) => this.read(waiter),
      transferLeadership: (to) => this.transferLeadership(to),
      offer: (input) => this.#loop.offer(input),
      wake: () => this.#loop.wake(),
      termApplied: (term) => this.#notifications.termApplied(term),
      membershipApplied: (membership, at) => {
        this.#notifications.membershipApplied(membership, at);
        for (const listener of [...this.#membersListeners]) listener();
      },
      diverged: () => this.#rejectPending(),
      olderCopy: () => this.#onOlderCopy(),
      failed: (error) => this.#fatal(error),
    });
    this.feed = this.#components.feed;
    this.openStates = this.#components.openStates;
    const { entries, snapshot } = deps.recovered;
    const recoveredThrough = entries.at(-1)?.index ?? snapshot.index;
    this.#notifications = new Notifications(this.#components, deps.events, recoveredThrough);
    this.#loop = new Loop(this.#components, this.#notifications);
  }

  /** Opens the peer links and starts the loop. */
  start(): void {
    const { core, applier, clock, starts, links, log, snapshotWriter, timing } = this.#components;
    links.start({
      frame: (from, boot, frame) => {
        if (this.#shutdownPhase !== 'stopped') this.#loop.frame(from, boot, frame);
      },
      progress: (peer, direction) => this.#loop.linkProgress(peer, direction),
      closed: (peer) => this.#loop.linkClosed(peer),
      report: (peer, isLinkedElsewhere) => starts.report(peer, isLinkedElsewhere),
      reported: (peer, ...what) => starts.onReport(peer, ...what),
    });
    this.#notifications.membershipAppended(core.membership);
    this.#notifications.stateChanged(applier.state);
    const tick = () => {
      this.#ticker = clock.after(timing.tickMs, tick);
      this.#tick();
    };
    this.#ticker = clock.after(timing.tickMs, tick);
    log.upkeep?.watch((through) => snapshotWriter.repair(through));
    this.#loop.wake();
  }

  /**
   * Stops the node and fails all pending requests. A write that was already submitted fails with an
   * unknown outcome. Once the promise resolves, the node does no more I/O. Idempotent.
   */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  /** Starts an election if there is no leader. */
  readonly campaign = (): void => this.#loop.offer({ kind: 'campaign' });

  /** Reports this node as draining in its status, without stopping it yet. */
  drain(acceptsWrites = true): void {
    this.#shutdownPhase ??= 'draining';
    this.#acceptsWrites = acceptsWrites;
  }

  /**
   * Marks this cluster as replaced by another, after which the node serves only past state. Pass
   * `null` to clear the mark.
   */
  superseded(reason: string | null): void {
    this.#superseded = reason === null ? null : new ClusterError('ERR_SUPERSEDED', reason);
  }

  /**
   * Passes the progress reported by this node's backup copier to `KeyGuard` and to the other
   * members.
   */
  copierReported(progress: BackupProgress | null): void {
    if (this.#shutdownPhase !== 'stopped') this.#components.backup.reported(progress);
  }

  /**
   * Appends `command` to the log through the current leader, and replies once it is applied on this
   * node. Fails with ERR_OVERLOADED or ERR_NO_LEADER, which have no effect. After
   * `limits.requestTimeoutMs` it fails with ERR_OUTCOME_UNKNOWN, or with ERR_NO_LEADER if the
   * command was certainly not appended.
   *
   * @param author  the requesting client. Omit it for the cluster's own commands.
   */
  propose(command: Command, waiter: ProposalWaiter, inSession?: InSession, author?: Author): void {
    const { backup, counters, keyGuard, writes } = this.#components;
    counters.proposals += 1;
    const refusal = this.#acceptsWrites ? this.#refusal() : unavailableError('stopped');
    if (refusal !== null) {
      counters.proposalsFailed += 1;
      return waiter.failed(refusal);
    }
    const isGuarded = command.kind === 'takeKeys' && backup.hasBackup;
    const retry = () => this.propose(command, waiter, inSession, author);
    const guarded = isGuarded ? keyGuard.admit(command, waiter, retry) : waiter;
    if (guarded === null) return;
    writes.propose(command, guarded, this.#components.clock.now(), inSession, author);
    this.#loop.wake();
  }

  /**
   * Reads the latest state after a read barrier (linearizable). Fails like `propose`, but never has
   * an effect.
   */
  read(waiter: ViewWaiter): void {
    const refusal = this.#refusal();
    if (refusal !== null) return waiter.failed(refusal);
    const { reads } = this.#components;
    if (reads.full)
      return waiter.failed(overloaded('reads', this.#components.memory.pendingRequests));
    reads.add(waiter, this.#deadlineMs());
    this.#loop.wake();
  }

  /**
   * Renews leases, or with `renew` false only queries their remaining time. Any node forwards the
   * request to the leader, which responds after a barrier round that started after the request has
   * confirmed its leadership. Fails like `read`.
   */
  keepAlive(leases: readonly LeaseId[], renew: boolean, waiter: LeaseWaiter): void {
    const refusal = this.#refusal();
    if (refusal !== null) return waiter.failed(refusal);
    this.#components.keepAlives.add(
      leases,
      renew,
      waiter,
      this.#components.clock.now(),
      this.#deadlineMs(),
    );
  }

  /**
   * Returns the time since this node last heard from the leader or, as leader, from a majority. It
   * is measured on the local clock and includes local stalls. Returns `null` if the node knows no
   * leader or has not caught up with it. The state may be older than this by the network delay,
   * plus the election timeout that a partitioned leader takes to step down.
   */
  ageMs(): number | null {
    const { core, age, applier, leadingTerm } = this.#components;
    const { leader, term } = core;
    // The successor takes writes that this cluster never sees. Replicas learn of it through the age.
    if (leader === null || this.#superseded !== null) return null;
    const nowMs = this.#components.clock.now();
    const { applied } = applier;
    if (leader !== this.id) return age.followerAgeMs(term, applied, nowMs);
    // A new leader may not yet have applied writes that its predecessor acknowledged.
    return leadingTerm === null ? null : age.leaderAgeMs(this.id, core, applied, nowMs);
  }

  /** Returns this node's latest state, which may be stale. */
  view(): TreeState {
    return this.#components.applier.state;
  }

  /** Returns the state at a revision, if it is still in this node's history. */
  viewAt(revision: Revision): View | 'compacted' | 'future' {
    return this.#components.applier.viewAt(revision);
  }

  /** Keeps a revision readable for a listing in progress, even after the history has compacted it. */
  pin(revision: Revision, step: PinStep): void {
    this.#components.applier.pin(revision, step);
  }

  /** Returns the oldest revision that `viewAt` can serve without a pin. */
  oldestRevision(): Revision {
    return this.#components.applier.oldest;
  }

  /**
   * Calls `waiter` once this node reaches `revision`, possibly synchronously. Never times out, like
   * a read of a future revision in the legacy protocol. Fails with ERR_COMPACTED if a snapshot
   * skips the revision.
   */
  whenRevision(revision: Revision, waiter: ViewWaiter): Cancel {
    const refusal = this.#refusal();
    if (refusal === null) return this.#components.revisions.add(revision, waiter);
    waiter.failed(refusal);
    return () => {};
  }

  /**
   * Finds the first matching event at or after `from`, scanning at most `revisionsMax` revisions.
   * The cost grows with that number, so a caller can scan a long history in steps and yield in
   * between.
   */
  pastEvent(glob: Glob, from: Revision, revisionsMax: number): PastEvent {
    return this.#components.applier.hub.findPastEvent(glob, from, revisionsMax);
  }

  /**
   * Delivers every matching event at or after `from`, once and in order, until the watch is
   * cancelled or compacted.
   */
  watch(glob: Glob, from: Revision, watcher: EventWatcher): Cancel {
    return this.#components.applier.hub.watch(glob, from, watcher);
  }

  /**
   * Returns the members that may not support the latest behaviour version, because they run an
   * older release or are unreachable.
   */
  membersOnOlderRelease(): ReturnType<Peers['membersWithoutVersion']> {
    return this.#components.peers.membersWithoutVersion(peerVersionFor(newestVersion));
  }

  /**
   * Changes the membership. This node must be the leader. Resolves when the change is committed or,
   * for a change of voters, when the final entry is applied here.
   *
   * @throws ERR_NOT_LEADER with the leader's address in `detail`; ERR_MEMBERSHIP_REFUSED with the
   * reason; ERR_OUTCOME_UNKNOWN.
   */
  async changeMembership(change: MembershipChange, ifMembershipAt: Position | null): Promise<void> {
    if (change.kind === 'add' && this.leads()) {
      const { behaviourVersion } = this.view();
      const snapshot = this.#components.snapshotWriter.prepareForNewMember();
      if (snapshot !== null) await snapshot;
      // The caller has checked the new member's release against the earlier version.
      if (this.view().behaviourVersion !== behaviourVersion) {
        const message = `Cannot add "${change.id}": the cluster's behaviour version has just changed; retry`;
        throw new ClusterError('ERR_MEMBERSHIP_REFUSED', message);
      }
    }
    if (!this.serves()) throw diverged();
    const time = this.#components.clusterTime();
    await this.#openChange('change', (ref) => ({
      kind: 'changeMembership',
      ref,
      change,
      ifMembershipAt,
      time,
    }));
  }

  /**
   * Transfers leadership to `to`, or to the best voter. Resolves when this node is no longer
   * leader.
   */
  async transferLeadership(to: NodeId | null): Promise<void> {
    if (to === this.id)
      throw new ClusterError('ERR_BAD_ARGUMENT', 'A node cannot transfer leadership to itself');
    await this.#openChange('transfer', (ref) => ({ kind: 'transfer', ref, to }));
  }

  /**
   * Returns true if this node considers itself the leader and is serving. Much cheaper than
   * `status`.
   */
  leads(): boolean {
    return (
      this.serves() && this.#components.liveness.leadingForMs(this.#components.clock.now()) !== null
    );
  }

  /**
   * Returns false while this node's state differs from the majority's, or its data directory is an
   * outdated copy. `propose`, `read` and `whenRevision` then fail with ERR_CONDEMNED, and callers
   * must not pass results of `view`, `viewAt`, `pastEvent` or `watch` to clients.
   */
  serves(): boolean {
    return this.#components.quarantine.divergence === null && !this.#components.starts.isOlderCopy;
  }

  /**
   * Decides how to recover when the data directory is an outdated copy. Pass `isStuck` if the other
   * members cannot elect a leader.
   */
  olderCopyPlan(isStuck = false): OlderCopyPlan {
    const { starts, peers, clock } = this.#components;
    // Dial the members that peers have reported, because an outdated log may list none of the
    // current ones.
    if (starts.isOlderCopy) peers.set(starts.membership.addresses, clock.now());
    return starts.plan(isStuck);
  }

  /** Records the member addresses that other nodes of this cluster have reported. */
  setReportedMembers(addresses: ReadonlyMap<NodeId, string>): void {
    this.#components.peers.reported(addresses);
  }

  /** Returns all known addresses of other members, from the log and from peers' reports. */
  otherAddresses(): string[] {
    return this.#components.starts.addresses();
  }

  /**
   * Calls `listener` when this node stops serving, so that the caller can end its waits and
   * watches.
   */
  onDiverged(listener: () => void): Cancel {
    return addListener(this.#divergedListeners, listener);
  }

  /** Calls `listener` whenever a new membership is applied. Read it from `status`. */
  onMembers(listener: () => void): Cancel {
    return addListener(this.#membersListeners, listener);
  }

  /**
   * Calls `listener` after `view().etcd` has changed: once per batch of applied entries, before each
   * compaction, and after a snapshot is installed. It runs in the apply loop and must not throw.
   */
  onEtcdChange(listener: () => void): Cancel {
    return addListener(this.#components.applier.etcdListeners, listener);
  }

  /** Returns the counters and queue lengths, for metrics. */
  counts(): NodeCounts {
    const { counters, writes, reads, snapshotWriter } = this.#components;
    return {
      ...counters,
      proposalsWaiting: writes.waiting,
      readsWaiting: reads.waiting,
      logTailBytes: snapshotWriter.tailBytes,
    };
  }

  status(): NodeStatus {
    return createNodeStatus(
      {
        life: this.#shutdownPhase ?? (this.#notifications.isReady ? 'ready' : 'joining'),
        diskWaitMs: this.#loop.diskWaitMs,
        isSuperseded: this.#superseded !== null,
      },
      this.#components,
    );
  }

  /** Fails all pending requests, so that clients move to another node. */
  #rejectPending(): void {
    const { writes, reads, revisions } = this.#components;
    writes.diverged();
    reads.failAll(diverged());
    revisions.failAll(diverged());
    for (const listener of [...this.#divergedListeners]) listener();
  }

  /**
   * Stops the loop permanently, and reconnects so that the handshake tells peers that this data
   * directory is outdated.
   */
  #onOlderCopy(): void {
    void this.#loop.stop();
    this.#rejectPending();
    // Deferred, because this may be called during a link's handshake.
    this.#components.clock.soon(() => this.#components.peers.redial());
    this.#events.olderCopy();
  }

  #tick(): void {
    const { liveness, applier, starts, core, prng, digests, quarantine, diskSpace } =
      this.#components;
    const nowMs = this.#components.clock.now();
    // Deferred, so that messages queued in the sockets are read first.
    this.#components.clock.soon(() => liveness.ticked(nowMs));
    if (nowMs >= this.#expireAtMs) {
      this.#expireAtMs = nowMs + expireEveryMs;
      this.#expire(nowMs);
    }
    if (nowMs >= this.#sweepAtMs) {
      this.#sweepAtMs = nowMs + sweepEveryMs;
      applier.sweep();
    }
    const unconfirmed = starts.tick(nowMs);
    if (unconfirmed !== null) {
      // The data directory may be a copy too recent to detect, and the original node may have voted
      // in any term that peers know.
      const known = starts.newestTerm - core.term;
      const unknown = unconfirmed > 0 ? 1 + prng.below(termsToSkipMax) : 0;
      this.#loop.offer({ kind: 'skipTerms', count: known + unknown });
    }
    if (!starts.participates) return;
    if (digests.beat(nowMs, applier.state)) quarantine.beat();
    diskSpace.tick(nowMs);
    this.#loop.tick();
  }

  #expire(nowMs: number): void {
    const parts = this.#components;
    const { core, writes, reads, changes } = parts;
    parts.lag.sample(core, parts.liveness.awakeMs(nowMs));
    writes.expire(nowMs, core.term, parts.liveness.progressAtMs);
    reads.expire(nowMs, () => unavailableError('quorum'));
    if (core.role === 'leader' && !core.transferring) changes.transfersEnded('on');
    changes.expire(nowMs);
    parts.peers.expire(nowMs, parts.starts.shouldQueryAgain(nowMs));
    parts.keepAlives.expire(nowMs);
    parts.keyGuard.expire(nowMs);
    if (this.serves()) parts.leases.expire();
    parts.snapshotReceiver.expire(nowMs);
  }

  #openChange(kind: 'change' | 'transfer', createInput: (ref: number) => Input): Promise<void> {
    if (this.#shutdownPhase === 'stopped') throw unavailableError('stopped');
    const { changes } = this.#components;
    if (changes.full) throw overloaded('membership changes', limits.changesMax);
    const { done } = changes.open(kind, this.#deadlineMs(), createInput);
    this.#loop.wake();
    return done;
  }

  async #stop(): Promise<void> {
    this.#shutdownPhase = 'stopped';
    this.#ticker?.cancel();
    const { diskSpace, starts, writes, reads, keepAlives, changes, revisions } = this.#components;
    const { snapshotSender, snapshotWriter, snapshotReceiver } = this.#components;
    await this.#loop.stop();
    await diskSpace.stop();
    await Promise.all([snapshotSender.stop(), snapshotWriter.stop(), snapshotReceiver.stop()]);
    await starts.stop();
    writes.endAll();
    this.#components.keyGuard.failAll(outcomeError(true, limits.backupKeysWaitMs));
    reads.failAll(unavailableError('stopped'));
    keepAlives.failAll();
    changes.failAll(unavailableError('stopped'));
    revisions.failAll(unavailableError('stopped'));
  }

  /**
   * Stops the node after a fatal error, and notifies the owner once. Nothing is stepped or
   * acknowledged afterwards.
   */
  #fatal(error: unknown): void {
    const text = errorMessage(error);
    this.#components.logger.error({ error: text }, 'node stopped after a fatal error');
    if (this.#shutdownPhase === 'stopped') return;
    this.#shutdownPhase = 'stopped';
    this.#ticker?.cancel();
    void this.#loop.stop();
    this.#events.fatal(error);
  }

  /** Returns the error with which to reject requests, or `null` if the node is serving. */
  #refusal(): ClusterError | null {
    if (this.#shutdownPhase === 'stopped') return unavailableError('stopped');
    return this.serves() ? this.#superseded : diverged();
  }

  #deadlineMs(): number {
    return this.#components.clock.now() + this.#components.options.requestTimeoutMs;
  }
}

function addListener(listeners: Set<() => void>, listener: () => void): Cancel {
  listeners.add(listener);
  return () => {
    listeners.delete(listener);
  };
}
