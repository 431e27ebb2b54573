import {
  ClusterError,
  errorMessage,
  type LeaseId,
  limits,
  must,
  type NodeId,
  type Revision,
} from '../../base/index.ts';
import type { Glob, Path } from '../../core/paths/index.ts';
import type { MembershipChange, Position } from '../../core/raft/index.ts';
import { newestVersion, type Scan, type TreeState, type View } from '../../core/tree/index.ts';
import {
  type EventWatcher,
  type PastChangesPage,
  type PastChangesQuery,
  type PastEventSearch,
  type PinStep,
  scanPastChanges,
} from '../../core/watch/index.ts';
import { type BackupProgress, type PeerFork, peerVersionFor } from '../../protocol/index.ts';
import type { Values } from '../values/index.ts';
import { Components } from './components.ts';
import type { NodeCounts } from './counters.ts';
import { Loop } from './loop.ts';
import { Notifications } from './notifications.ts';
import { getTimeoutScale, type NodeDeps, type NodeEvents, type NodeOptions } from './options.ts';
import type { Peers } from './peers/peers.ts';
import type { LogFeed } from './reads/feed.ts';
import { LocalReadGate } from './reads/local-read-gate.ts';
import {
  nodeDivergedError,
  overloadedError,
  proposalTimeoutError,
  unavailableError,
} from './refusals.ts';
import type { OwnEntries, RecoveryPlan } from './reverts/state.ts';
import type { SnapshotReaders } from './snapshots/readers.ts';
import { createNodeStatus } from './status.ts';
import { Ticker } from './ticker.ts';
import type { Cancel, LeaseWaiter, NodeStatus, ViewWaiter, Write } from './types.ts';
import type { ValueRepair } from './values/repair.ts';
import type { ChangeInput } from './writes/membership-changes.ts';
import { deferUntilSupported } from './writes/version-gate.ts';

/** Far more terms than a cluster could go through while one node is down. */
const termsToSkipMax = 2 ** 20;
const sweepEveryMs = 1000;
const expireEveryMs = 50;

/**
 * The part of a node that request handlers and the web view use: everything except startup and
 * shutdown.
 */
export type NodeHandle = Omit<Node, LifecycleMethod | 'setSuperseded' | 'onCopierReport'>;
type LifecycleMethod =
  | 'start'
  | 'stop'
  | 'drain'
  | 'ownEntries'
  | 'committedPosition'
  | 'planRecovery'
  | 'otherAddresses'
  | 'setReportedMembers';

/**
 * A cluster node: its public operations and its periodic work. Everything runs on one event loop,
 * and no method blocks.
 */
export class Node {
  readonly id: NodeId;
  /** See `getTimeoutScale`. */
  readonly timeoutScale: number;
  /** The log and the snapshots, for readers outside the cluster. */
  readonly feed: LogFeed;
  readonly snapshotReaders: Pick<SnapshotReaders, 'open'>;
  /** Loads the bodies of files that are only on disk. */
  readonly values: Pick<Values, 'load' | 'lost' | 'hold'>;
  readonly valueRepair: Pick<ValueRepair, 'lost' | 'recheck' | 'settle'>;
  readonly #events: NodeEvents;
  readonly #components: Components;
  readonly #notifications: Notifications;
  readonly #loop: Loop;
  readonly #localReadGate: LocalReadGate;
  readonly #divergedListeners = new Set<() => void>();
  readonly #membersListeners = new Set<() => void>();
  /** `null` until shutdown starts. */
  #shutdownPhase: 'draining' | 'stopped' | null = null;
  #acceptsWrites = true;
  #supersededError: ClusterError | null = null;
  readonly #ticker: Ticker;
  #nextHistorySweepAtMs = 0;
  #nextTimeoutCheckAtMs = 0;
  #stopping: Promise<void> | null = null;

  constructor(options: NodeOptions, deps: NodeDeps) {
    this.id = options.id;
    this.timeoutScale = getTimeoutScale(options.timing);
    this.#events = deps.events;
    this.#components = new Components(options, deps, {
      propose: (write) => this.propose(write),
      proposeLoaded: (write) => this.#proposeLoaded(write),
      read: (waiter) => this.read(waiter),
      transferLeadership: (to) => this.transferLeadership(to),
      queueRaftInput: (input) => this.#loop.queueRaftInput(input),
      wakeLoop: () => this.#loop.wake(),
      tickSingly: () => this.#ticker.tickSingly(),
      onTermApplied: (term) => this.#notifications.onTermApplied(term),
      onMembershipApplied: (membership, at) => {
        this.#notifications.onMembershipApplied(membership, at);
        for (const listener of [...this.#membersListeners]) listener();
      },
      onDiverged: () => this.#rejectPending(),
      onRevertedDataDirectory: () => this.#onRevertedDataDirectory(),
      onFatalError: (error) => this.#onFatalError(error),
    });
    this.feed = this.#components.feed;
    this.snapshotReaders = this.#components.snapshotReaders;
    this.values = this.#components.values;
    this.valueRepair = this.#components.valueRepair;
    const { entries, snapshot } = deps.recovered;
    const recoveredThrough = entries.at(-1)?.index ?? snapshot.index;
    this.#notifications = new Notifications(this.#components, deps.events, recoveredThrough);
    this.#loop = new Loop(this.#components, this.#notifications);
    this.#localReadGate = new LocalReadGate(this.#components, () => this.stateAgeMs() !== null);
    this.#ticker = new Ticker(deps.clock, this.#components.timing, {
      onTicks: (count, sleepMs) => this.#onTicks(count, sleepMs),
      countTicksToDeadline: (dueCount) => this.#countTicksToDeadline(dueCount),
    });
  }

  /** Opens the peer links and starts the loop. */
  start(): void {
    const { raft, applier, revertGuard, links, log, snapshotWriter } = this.#components;
    this.#components.values.events = {
      onDamage: this.#components.valueRepair.onDamage,
      onFatalError: (error) => this.#onFatalError(error),
    };
    this.#components.valueRepair.onStateLoaded();
    links.start({
      onFrame: (from, boot, frame) => {
        if (this.#shutdownPhase !== 'stopped') this.#loop.onFrame(from, boot, frame);
      },
      onFrameProgress: (peer, direction) => this.#loop.onLinkProgress(peer, direction),
      onLinkClosed: (peer) => {
        this.#ticker.tickSingly();
        this.#loop.onLinkClosed(peer);
      },
      createHandshakeReport: (...what) => revertGuard.encodeReport(...what),
      onHandshakeReport: (peer, ...what) => revertGuard.onReport(peer, ...what),
    });
    this.#notifications.onMembershipAppended(raft.membership);
    this.#notifications.onTreeStateChanged(applier.state);
    this.#ticker.start();
    log.diskMaintenance?.startScrubbing((through) => snapshotWriter.requestRepair(through));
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
  readonly campaign = (): void => this.#loop.queueRaftInput({ kind: 'campaign' });

  /** Reports this node as draining in its status, without stopping it yet. */
  drain(acceptsWrites = true): void {
    this.#shutdownPhase ??= 'draining';
    this.#acceptsWrites = acceptsWrites;
  }

  /**
   * Marks this cluster as replaced by another, after which the node serves only past state. Pass
   * `null` to clear the mark.
   */
  setSuperseded(reason: string | null): void {
    this.#supersededError = reason === null ? null : new ClusterError('ERR_SUPERSEDED', reason);
    this.#components.keyGuard.setSuperseded(this.#supersededError);
  }

  /**
   * Passes the progress reported by this node's backup copier to `KeyGuard` and to the other
   * members.
   */
  onCopierReport(progress: BackupProgress | null, hasConflict = false, isStoreAway = false): void {
    if (this.#shutdownPhase === 'stopped') return;
    this.#components.backupRelay.onCopierReport(progress, hasConflict, isStoreAway);
  }

  /** Tells the other members that this node has recorded a fork of the epoch, unless it is `null`. */
  shareFork(fork: PeerFork | null): void {
    if (this.#shutdownPhase !== 'stopped') this.#components.backupRelay.shareFork(fork);
  }

  /**
   * Appends the command to the log through the current leader, and replies once it is applied on this
   * node. Fails with ERR_OVERLOADED or ERR_NO_LEADER, which have no effect. After
   * `requestTimeoutMs` it fails with ERR_OUTCOME_UNKNOWN, or with ERR_NO_LEADER if the
   * command was certainly not appended.
   */
  propose(write: Write): void {
    if (deferUntilSupported(this, write)) return;
    const { clock, proposalGate } = this.#components;
    if (proposalGate.mustHold(write)) proposalGate.hold(write, clock.now());
    else this.#proposeLoaded(write);
  }

  #proposeLoaded(write: Write): void {
    const { command, waiter } = write;
    const { backupRelay, clock, counters, keyGuard, writes } = this.#components;
    counters.proposalCount += 1;
    const refusal = this.#acceptsWrites ? this.#unavailabilityError() : unavailableError('stopped');
    if (refusal !== null) {
      counters.proposalsFailed += 1;
      return waiter.onFailed(refusal);
    }
    if (command.kind === 'takeKeys' && backupRelay.hasBackup) {
      const guardedWaiter = keyGuard.admit(command, waiter, () => this.propose(write));
      if (guardedWaiter === null) return;
      writes.propose({ ...write, waiter: guardedWaiter }, clock.now());
    } else {
      writes.propose(write, clock.now());
    }
    this.#loop.wake();
  }

  /**
   * Reads the latest state after a read barrier (linearizable). Fails like `propose`, but never has
   * an effect.
   */
  read(waiter: ViewWaiter): void {
    const refusal = this.#unavailabilityError();
    if (refusal !== null) return waiter.onFailed(refusal);
    this.#components.reads.add(waiter, this.#requestDeadlineMs());
    this.#loop.wake();
  }

  /**
   * Renews leases, or with `renew` false only queries their remaining time. Any node forwards the
   * request to the leader, which responds after a barrier round that started after the request has
   * confirmed its leadership. Fails like `read`.
   */
  keepAlive(leases: readonly LeaseId[], renew: boolean, waiter: LeaseWaiter): void {
    const refusal = this.#unavailabilityError();
    if (refusal !== null) return waiter.onFailed(refusal);
    this.#components.keepAlives.add(
      leases,
      renew,
      waiter,
      this.#components.clock.now(),
      this.#requestDeadlineMs(),
    );
  }

  /**
   * Returns the time since this node's state was last known to be current, so it also grows on a
   * lagging follower that hears from the leader. It is measured on the local clock and includes
   * local stalls. Returns `null` if the node knows no leader, has not caught up with it, or its
   * cluster has a successor. The state may be older than this by the network delay, plus the
   * election timeout that a partitioned leader takes to step down.
   *
   * @param ignoresLongEntry  omits the delay from a long entry, which every other node has too.
   */
  stateAgeMs(ignoresLongEntry = false): number | null {
    const { raft, stateAge, applier, leadingTerm, liveness } = this.#components;
    const { leader, term } = raft;
    // The successor takes writes that this cluster never sees. Replicas learn of it through the age.
    if (leader === null || this.#supersededError !== null) return null;
    const nowMs = this.#components.clock.now();
    const { applied } = applier;
    const isExcused = ignoresLongEntry && applier.isLargeEntryDelayingRequests(nowMs);
    if (leader !== this.id) {
      const ageMs = stateAge.followerAgeMs(term, applied, nowMs);
      return isExcused && ageMs !== null ? liveness.silentMs(leader, nowMs) : ageMs;
    }
    const reached = isExcused ? { index: raft.commitIndex, term } : applied;
    // A new leader may not yet have applied writes that its predecessor acknowledged.
    return leadingTerm === null ? null : stateAge.leaderAgeMs(this.id, raft, reached, nowMs);
  }

  /**
   * Returns an error if `view` may lack changes at or below `path` that this node served before it
   * restarted, or if the node has no data yet. With `null`, checks only that `view` has the permissions.
   * Call it before answering a client without a read barrier.
   */
  checkLocalRead(path: Path | null): ClusterError | null {
    return this.#localReadGate.check(path);
  }

  /**
   * Calls `onEnded`, which must not throw, once `checkLocalRead` passes. A brief wait also ends
   * `limits.localReadWaitMs` after the node's start, and synchronously from then on.
   */
  waitForLocalRead(path: Path | null, isBrief: boolean, onEnded: () => void): Cancel {
    return this.#localReadGate.wait(path, isBrief, onEnded);
  }

  /** Returns the time by which files expire, as well as this node knows it. */
  estimateExpiryTime(): number {
    return this.#components.expiryClock.estimate();
  }

  /** Returns this node's latest state, which may be stale. See `checkLocalRead`. */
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
    return this.#components.applier.oldestRevision;
  }

  /**
   * Calls `waiter` once this node reaches `revision`, possibly synchronously. Never times out, like
   * a read of a future revision in the legacy protocol. Fails with ERR_COMPACTED if a snapshot
   * skips the revision.
   */
  waitForRevision(revision: Revision, waiter: ViewWaiter): Cancel {
    const refusal = this.#unavailabilityError();
    if (refusal === null) return this.#components.revisionWaiters.add(revision, waiter);
    waiter.onFailed(refusal);
    return () => {};
  }

  /**
   * Finds the first matching event at or after `from`, scanning at most `revisionsMax` revisions.
   * The cost grows with that number, so a caller can scan a long history in steps and yield in
   * between.
   */
  findPastEvent(glob: Glob, from: Revision, revisionsMax: number): PastEventSearch {
    return this.#components.applier.watchHub.findPastEvent(glob, from, revisionsMax);
  }

  /** Returns the last revision of the log entry that a retained event belongs to. */
  entryEndAt(revision: Revision): Revision {
    return this.#components.applier.history.entryEndAt(revision);
  }

  /** Reads one page of the changes after a revision, an etcd revision or a time. */
  scanPastChanges(query: PastChangesQuery): Scan<PastChangesPage | 'compacted' | 'future'> {
    const { applier, wallMs } = this.#components;
    return scanPastChanges(applier.history, { ...query, nowMs: wallMs?.() });
  }

  /**
   * Delivers every matching event at or after `from`, once and in order, until the watch is
   * cancelled or compacted.
   */
  watch(glob: Glob, from: Revision, watcher: EventWatcher): Cancel {
    return this.#components.applier.watchHub.watch(glob, from, watcher);
  }

  /** See `WatchHub.endAll`. */
  endWatches(): void {
    this.#components.applier.watchHub.endAll();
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
    if (change.kind === 'add' && this.isLeader()) {
      const { behaviourVersion } = this.view();
      const snapshot = this.#components.snapshotWriter.prepareForNewMember();
      if (snapshot !== null) await snapshot;
      // The caller has checked the new member's release against the earlier version.
      if (this.view().behaviourVersion !== behaviourVersion) {
        const message = `Cannot add "${change.id}": the cluster's behaviour version has just changed; retry`;
        throw new ClusterError('ERR_MEMBERSHIP_REFUSED', message);
      }
    }
    if (!this.isServing()) throw nodeDivergedError();
    const time = this.#components.clusterTime();
    const requestId = this.#components.createRequestId();
    await this.#requestChange({
      kind: 'changeMembership',
      requestId,
      change,
      ifMembershipAt,
      time,
    });
  }

  /**
   * Transfers leadership to `to`, or to the best voter. Resolves when this node is no longer
   * leader.
   */
  async transferLeadership(to: NodeId | null): Promise<void> {
    if (to === this.id)
      throw new ClusterError('ERR_BAD_ARGUMENT', 'A node cannot transfer leadership to itself');
    await this.#requestChange({
      kind: 'transfer',
      requestId: this.#components.createRequestId(),
      to,
    });
  }

  /**
   * Returns true if this node considers itself the leader and is serving. Much cheaper than
   * `status`.
   */
  isLeader(): boolean {
    return (
      this.isServing() &&
      this.#components.liveness.leadingForMs(this.#components.clock.now()) !== null
    );
  }

  /**
   * Returns false while this node's state differs from the majority's, or its data directory is
   * reverted. `propose`, `read` and `waitForRevision` then fail with ERR_CONDEMNED, and callers
   * must not pass results of `view`, `viewAt`, `findPastEvent` or `watch` to clients.
   */
  isServing(): boolean {
    return (
      this.#components.quarantine.divergence === null &&
      !this.#components.revertGuard.isDataDirectoryReverted
    );
  }

  /** Returns the last entry that this node knows to be committed, even if it has not applied it. */
  committedPosition(): Position {
    const { raft } = this.#components;
    const term = must(raft.termAt(raft.commitIndex), 'the commit index must be within the log');
    return { index: raft.commitIndex, term };
  }

  ownEntries(): OwnEntries {
    return this.#components.revertGuard.ownEntries;
  }

  /**
   * Decides how to recover when the data directory is reverted. Pass `isStuck` if the other
   * members cannot elect a leader.
   */
  planRecovery(isStuck = false): RecoveryPlan {
    const { revertGuard, peers, clock } = this.#components;
    // Dial the members that peers have reported, because an outdated log may list none of the
    // current ones.
    if (revertGuard.isDataDirectoryReverted)
      peers.setMembers(revertGuard.latestKnownMembership.addresses, clock.now());
    return revertGuard.planRecovery(isStuck);
  }

  /** Records the member addresses that other nodes of this cluster have reported. */
  setReportedMembers(addresses: ReadonlyMap<NodeId, string>): void {
    this.#components.peers.setReportedMembers(addresses);
  }

  /** Returns all known addresses of other members, from the log and from peers' reports. */
  otherAddresses(): string[] {
    return this.#components.revertGuard.otherMemberAddresses();
  }

  /**
   * Calls `listener` when this node stops serving, so that the caller can end its waits and
   * watches.
   */
  onDiverged(listener: () => void): Cancel {
    return addListener(this.#divergedListeners, listener);
  }

  /** Calls `listener` whenever a new membership is applied. Read it from `status`. */
  onMembershipChange(listener: () => void): Cancel {
    return addListener(this.#membersListeners, listener);
  }

  /**
   * Calls `listener` after `view().etcd` has changed: once per batch of applied entries, before each
   * compaction, and after a snapshot is installed. It runs in the apply loop and must not throw.
   */
  onEtcdChange(listener: () => void): Cancel {
    return addListener(this.#components.applier.etcdListeners, listener);
  }

  /**
   * Calls `listener` when etcd's users or roles have changed, before any watch or reader of the log sees
   * the change. It runs in the apply loop and must not throw.
   */
  onAuthChange(listener: () => void): Cancel {
    return addListener(this.#components.applier.authListeners, listener);
  }

  /** Returns the counters and queue lengths, for metrics. */
  counts(): NodeCounts {
    const { counters, writes, reads, snapshotWriter } = this.#components;
    return {
      ...counters,
      proposalsWaiting: writes.pendingCount,
      readsWaiting: reads.awaitingBarrierCount,
      logTailBytes: snapshotWriter.logTailBytes,
      values: this.#components.values.counts(),
    };
  }

  status(): NodeStatus {
    return createNodeStatus(
      {
        phase: this.#shutdownPhase ?? (this.#notifications.hasJoinedCluster ? 'ready' : 'joining'),
        diskWaitMs: this.#loop.diskWaitMs,
        isSuperseded: this.#supersededError !== null,
      },
      this.#components,
    );
  }

  /** Fails all pending requests, so that clients move to another node. */
  #rejectPending(): void {
    const { writes, reads, revisionWaiters } = this.#components;
    writes.onDiverged();
    reads.failAll(nodeDivergedError());
    revisionWaiters.failAll(nodeDivergedError());
    for (const listener of [...this.#divergedListeners]) listener();
  }

  /**
   * Stops the loop permanently, and reconnects so that the handshake tells peers that this data
   * directory is reverted.
   */
  #onRevertedDataDirectory(): void {
    void this.#loop.stop();
    this.#rejectPending();
    // Deferred, because this may be called during a link's handshake.
    this.#components.clock.soon(() => this.#components.peers.redial());
    this.#events.onRevertedDataDirectory();
  }

  #onTicks(count: number, sleepMs: number): void {
    const { liveness, applier, revertGuard, raft, prng, digestExchange, quarantine, diskSpace } =
      this.#components;
    const nowMs = this.#components.clock.now();
    if (this.#isElectionNear(nowMs) || !this.#localReadGate.isOpen) this.#ticker.tickSingly();
    // Deferred, so that messages queued in the sockets are read first.
    this.#components.clock.soon(() => liveness.onTick(nowMs, sleepMs));
    this.#localReadGate.onTick(nowMs);
    if (nowMs >= this.#nextTimeoutCheckAtMs) {
      this.#nextTimeoutCheckAtMs = nowMs + expireEveryMs;
      this.#checkTimeouts(nowMs);
    }
    if (nowMs >= this.#nextHistorySweepAtMs) {
      this.#nextHistorySweepAtMs = nowMs + sweepEveryMs;
      applier.evictExpiredHistory();
      const isReplica = this.#components.options.isLogCommitted === true;
      this.#components.expiryClock.onSecond(isReplica ? this.stateAgeMs() : null);
      this.#components.snapshotWriter.tick();
      this.#components.valueMaintenance.tick(nowMs);
      this.#components.valueRepair.tick(nowMs);
    }
    const unconfirmed = revertGuard.heartbeatAndTryActivate(nowMs);
    if (unconfirmed !== null) {
      // The data directory may be a copy too recent to detect, and the original node may have voted
      // in any term that peers know.
      const known = revertGuard.highestKnownTerm - raft.term;
      const unknown = unconfirmed > 0 ? 1 + prng.below(termsToSkipMax) : 0;
      this.#loop.queueRaftInput({ kind: 'skipTerms', count: known + unknown });
    }
    if (!revertGuard.mayParticipate) return diskSpace.stopNodeIfDiskFailed();
    if (digestExchange.runRoundIfDue(nowMs, applier.state)) quarantine.onDigestRound();
    diskSpace.checkSpaceIfDue(nowMs);
    this.#loop.queueTicks(count === 1 ? 1 : this.#limitTicksToSilence(count, nowMs));
  }

  /** A follower counts a batch of ticks as silence, although its leader's message may be more recent. */
  #limitTicksToSilence(count: number, nowMs: number): number {
    const { liveness, raft, timing } = this.#components;
    const silentMs =
      raft.role === 'follower' && raft.leader && liveness.silentMs(raft.leader, nowMs);
    if (typeof silentMs !== 'number') return count;
    return Math.min(count, Math.ceil(count / 2) + Math.floor(silentMs / timing.tickMs));
  }

  /** An idle leader wakes for its next heartbeat, and for every check while a lease is about to expire. */
  #countTicksToDeadline(dueCount: number): number {
    const { fileExpiry, leases, raft, timing } = this.#components;
    if (raft.role !== 'leader') return Number.POSITIVE_INFINITY;
    const leftCount = raft.ticksUntilHeartbeat - dueCount;
    return Math.min(
      leftCount > 0 ? leftCount : timing.heartbeatTicks,
      leases.isCheckDueWithin(2 * expireEveryMs) || fileExpiry.isDueWithin(2 * expireEveryMs)
        ? expireEveryMs / timing.tickMs
        : Number.POSITIVE_INFINITY,
    );
  }

  #isElectionNear(nowMs: number): boolean {
    const { liveness, raft, timing } = this.#components;
    if (raft.leader === null) return true;
    const silentMs = raft.leader === this.id ? 0 : (liveness.silentMs(raft.leader, nowMs) ?? 0);
    return silentMs >= 2 * timing.heartbeatTicks * timing.tickMs;
  }

  #checkTimeouts(nowMs: number): void {
    const parts = this.#components;
    const { raft, writes, reads, membershipChanges } = parts;
    parts.lagTracker.sample(raft, parts.liveness.awakeMs(nowMs));
    parts.expiryClock.poll();
    if (!parts.applier.isLargeEntryDelayingRequests(nowMs)) {
      writes.expireAndResend(nowMs, raft.term, parts.liveness.linkProgressAtMs);
      reads.expire(nowMs, () => unavailableError('quorum'));
      parts.keepAlives.expireAndResend(nowMs);
      if (this.isServing()) parts.leases.proposeExpiriesAndDeadlines();
      if (this.isServing()) parts.fileExpiry.proposeDue();
    }
    if (raft.role === 'leader' && !raft.isTransferringLeadership)
      membershipChanges.settleTransfers('stillLeader');
    membershipChanges.expire(nowMs);
    // Peers report their boot histories only on a new link.
    if (parts.revertGuard.shouldQueryAgain(nowMs))
      parts.peers.redial(parts.revertGuard.reportAddressByPeer);
    parts.peers.expireRemovedMembers(nowMs);
    parts.linkReports.sendIfDue(nowMs);
    parts.proposalGate.expire(nowMs);
    parts.keyGuard.expire(nowMs);
    if (this.isServing()) parts.historyCompactor.compactIfNeeded();
    parts.snapshotReceiver.discardIfStalled(nowMs);
  }

  #requestChange(input: ChangeInput): Promise<void> {
    if (this.#shutdownPhase === 'stopped') throw unavailableError('stopped');
    const { membershipChanges } = this.#components;
    if (membershipChanges.isFull) throw overloadedError('membership changes', limits.changesMax);
    const done = membershipChanges.addRequest(input, this.#requestDeadlineMs());
    this.#loop.wake();
    return done;
  }

  async #stop(): Promise<void> {
    this.#shutdownPhase = 'stopped';
    this.#ticker.stop();
    await this.#loop.stop();
    await this.#stopBackgroundWork();
    this.#failPendingRequests();
  }

  async #stopBackgroundWork(): Promise<void> {
    const parts = this.#components;
    await parts.logReplay.stop();
    await parts.diskSpace.stop();
    parts.logSender.stop();
    await Promise.all([
      parts.snapshotSender.stop(),
      parts.snapshotWriter.stop(),
      parts.snapshotReceiver.stop(),
    ]);
    parts.valueRepair.stop();
    await parts.valueWork.stop();
    await parts.historySaver.stop();
    await parts.expiryClock.stop();
    await parts.revertGuard.stop();
  }

  #failPendingRequests(): void {
    const parts = this.#components;
    parts.proposalGate.failAll();
    parts.writes.failAll();
    parts.keyGuard.failAll(proposalTimeoutError(true, limits.backupKeysWaitMs));
    parts.reads.failAll(unavailableError('stopped'));
    parts.keepAlives.failAll();
    parts.membershipChanges.failAll(unavailableError('stopped'));
    parts.revisionWaiters.failAll(unavailableError('stopped'));
  }

  /**
   * Stops the node after a fatal error, and notifies the owner once. Nothing is stepped or
   * acknowledged afterwards.
   */
  #onFatalError(error: unknown): void {
    const text = errorMessage(error);
    this.#components.logger.error({ error: text }, 'node stopped after a fatal error');
    if (this.#shutdownPhase === 'stopped') return;
    this.#shutdownPhase = 'stopped';
    this.#ticker.stop();
    void this.#loop.stop();
    this.#events.onFatalError(error);
  }

  /** Returns the error with which to reject requests, or `null` if the node is serving. */
  #unavailabilityError(): ClusterError | null {
    if (this.#shutdownPhase === 'stopped') return unavailableError('stopped');
    return this.isServing() ? this.#supersededError : nodeDivergedError();
  }

  #requestDeadlineMs(): number {
    return this.#components.clock.now() + this.#components.options.requestTimeoutMs;
  }
}

function addListener(listeners: Set<() => void>, listener: () => void): Cancel {
  listeners.add(listener);
  return () => {
    listeners.delete(listener);
  };
}
