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
import type { NodeCounts } from './counts.ts';
import type { LogFeed } from './feed.ts';
import { Loop } from './loop.ts';
import { Notifications } from './notifications.ts';
import type { OlderCopyPlan } from './older-copy-plan.ts';
import type { OpenStates } from './open-states.ts';
import type { NodeEvents, NodeOptions, NodeParts } from './options.ts';
import type { Peers } from './peers.ts';
import { diverged, outcomeError, overloaded, unserved } from './refusals.ts';
import { statusOf } from './status.ts';
import type { Cancel, LeaseWaiter, NodeStatus, ProposalWaiter, ViewWaiter } from './types.ts';

/** More than there were elections while anybody was away. */
const termsToSkipMax = 2 ** 20;
const sweepEveryMs = 1000;
const expireEveryMs = 50;

/** What clients and the web view may ask of a node: all but what belongs to its start and end. */
export type NodeHandle = Omit<Node, Lifecycle | 'superseded' | 'copierReported'>;
type Lifecycle = 'start' | 'stop' | 'drain' | 'olderCopyPlan' | 'otherAddresses' | 'toldMembers';

/**
 * One node, as the rest of the program holds it: what is asked of it, and what it does as time passes. All of it
 * belongs to one loop; nothing here blocks.
 */
export class Node {
  readonly id: NodeId;
  /** Its log and its snapshots, for readers outside the cluster. */
  readonly feed: LogFeed;
  readonly openStates: Pick<OpenStates, 'open'>;
  readonly #events: NodeEvents;
  readonly #parts: Components;
  readonly #notifications: Notifications;
  readonly #loop: Loop;
  readonly #divergedListeners = new Set<() => void>();
  readonly #membersListeners = new Set<() => void>();
  /** `null`: it is not about to end. */
  #end: 'draining' | 'stopped' | null = null;
  #takesWrites = true;
  #superseded: ClusterError | null = null;
  #ticker: Timer | null = null;
  #sweepAtMs = 0;
  #expireAtMs = 0;
  #stopping: Promise<void> | null = null;

  constructor(options: NodeOptions, parts: NodeParts) {
    this.id = options.id;
    this.#events = parts.events;
    this.#parts = new Components(options, parts, {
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
      diverged: () => this.#sendAway(),
      olderCopy: () => this.#olderCopy(),
      failed: (error) => this.#fatal(error),
    });
    this.feed = this.#parts.feed;
    this.openStates = this.#parts.openStates;
    const { entries, snapshot } = parts.recovered;
    const recoveredThrough = entries.at(-1)?.index ?? snapshot.index;
    this.#notifications = new Notifications(this.#parts, parts.events, recoveredThrough);
    this.#loop = new Loop(this.#parts, this.#notifications);
  }

  /** Opens the links and begins to turn. */
  start(): void {
    const { core, applier, clock, starts, links, log, snapshotWriter, timing } = this.#parts;
    links.start({
      frame: (from, boot, frame) => {
        if (this.#end !== 'stopped') this.#loop.frame(from, boot, frame);
      },
      progress: (peer, direction) => this.#loop.linkProgress(peer, direction),
      closed: (peer) => this.#loop.linkClosed(peer),
      report: (peer, isElsewhere) => starts.report(peer, isElsewhere),
      reported: (peer, ...what) => starts.heard(peer, ...what),
    });
    this.#notifications.membershipAppended(core.membership);
    this.#notifications.stateChanged(applier.state);
    const tick = () => {
      this.#ticker = clock.after(timing.tickMs, tick);
      this.#tick();
    };
    this.#ticker = clock.after(timing.tickMs, tick);
    log.upkeep?.watch((through) => snapshotWriter.heal(through));
    this.#loop.wake();
  }

  /**
   * Ends every wait; what was handed on and has no outcome yet is told as unknown. When it resolves
   * nothing is saved, read or written any more. May be called twice.
   */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  /** Seeks to lead, if nobody does. */
  readonly campaign = (): void => this.#loop.offer({ kind: 'campaign' });

  /** Says in the status that this node goes, without stopping it yet. */
  drain(takesWrites = true): void {
    this.#end ??= 'draining';
    this.#takesWrites = takesWrites;
  }

  /** Another cluster has taken the place of this one. Nobody is served any more but with what was; `null`: it has not. */
  superseded(why: string | null): void {
    this.#superseded = why === null ? null : new ClusterError('ERR_SUPERSEDED', why);
  }

  /** Passes a report of this node's copier to the key guard and to the other members. */
  copierReported(progress: BackupProgress | null): void {
    if (this.#end !== 'stopped') this.#parts.backup.reported(progress);
  }

  /**
   * Puts `command` into the log, through whichever node leads, and answers from this node's tree.
   * Fails with ERR_OVERLOADED or ERR_NO_LEADER (effect none), or after
   * `limits.requestTimeoutMs` with ERR_OUTCOME_UNKNOWN or, when it certainly was not
   * taken, ERR_NO_LEADER.
   *
   * @param author  the client that asks; none: the cluster itself does.
   */
  propose(command: Command, waiter: ProposalWaiter, inSession?: InSession, author?: Author): void {
    const { backup, counters, keyGuard, writes } = this.#parts;
    counters.proposals += 1;
    const refusal = this.#takesWrites ? this.#refusal() : unserved('stopped');
    if (refusal !== null) {
      counters.proposalsFailed += 1;
      return waiter.failed(refusal);
    }
    const isGuarded = command.kind === 'takeKeys' && backup.hasBackup;
    const retry = () => this.propose(command, waiter, inSession, author);
    const guarded = isGuarded ? keyGuard.admit(command, waiter, retry) : waiter;
    if (guarded === null) return;
    writes.propose(command, guarded, this.#parts.clock.now(), inSession, author);
    this.#loop.wake();
  }

  /** The newest state, behind a read barrier (linearizable). Fails like `propose`, effect none. */
  read(waiter: ViewWaiter): void {
    const refusal = this.#refusal();
    if (refusal !== null) return waiter.failed(refusal);
    const { reads } = this.#parts;
    if (reads.full) return waiter.failed(overloaded('reads', this.#parts.memory.pendingRequests));
    reads.add(waiter, this.#deadlineMs());
    this.#loop.wake();
  }

  /**
   * A sign of life for leases, or with `renew` false only the question how long they last. Answered by
   * the leader, through any node, once a barrier round begun after the question has shown that it
   * still leads. Fails like `read`.
   */
  keepAlive(leases: readonly LeaseId[], renew: boolean, waiter: LeaseWaiter): void {
    const refusal = this.#refusal();
    if (refusal !== null) return waiter.failed(refusal);
    this.#parts.keepAlives.add(leases, renew, waiter, this.#parts.clock.now(), this.#deadlineMs());
  }

  /**
   * For how long this node has not heard of a leader or, as the leader, of a majority; its own
   * standstills count. `null`: it knows of no leader, or has not caught up with it. By its own clock. Its
   * state may be older by what is on its way to it, and by as long as a leader that is cut off takes to give
   * up (an election timeout).
   */
  ageMs(): number | null {
    const { core, age, applier, leadingTerm } = this.#parts;
    const { leader, term } = core;
    if (leader === null) return null;
    const nowMs = this.#parts.clock.now();
    const { applied } = applier;
    if (leader !== this.id) return age.ofFollower(term, applied, nowMs);
    // What was acknowledged before it began to lead it may not have applied yet.
    return leadingTerm === null ? null : age.ofLeader(this.id, core, applied, nowMs);
  }

  /** The newest state this node has, of whatever age. */
  view(): TreeState {
    return this.#parts.applier.state;
  }

  /** The state at a revision, as far as this node remembers. */
  viewAt(revision: Revision): View | 'compacted' | 'future' {
    return this.#parts.applier.viewAt(revision);
  }

  /** Keeps a revision readable for a listing in progress, even after the history has compacted it. */
  pin(revision: Revision, step: PinStep): void {
    this.#parts.applier.pin(revision, step);
  }

  /** Oldest revision that `viewAt` can still answer without a pin. */
  oldestRevision(): Revision {
    return this.#parts.applier.oldest;
  }

  /**
   * Calls back once this node holds `revision`, perhaps at once; never times out (doozer's future
   * rev). Fails with ERR_COMPACTED when a snapshot jumped over it.
   */
  whenRevision(revision: Revision, waiter: ViewWaiter): Cancel {
    const refusal = this.#refusal();
    if (refusal === null) return this.#parts.revisions.add(revision, waiter);
    waiter.failed(refusal);
    return () => {};
  }

  /**
   * The first event at or after `from` that matches, among at most `revisionsMax` revisions of the past.
   * Takes a time that grows with those, so that who reads a long past can let others run in between.
   */
  pastEvent(glob: Glob, from: Revision, revisionsMax: number): PastEvent {
    return this.#parts.applier.hub.look(glob, from, revisionsMax);
  }

  /** Every event at or after `from` that matches, once, in order, until cancelled or compacted. */
  watch(glob: Glob, from: Revision, watcher: EventWatcher): Cancel {
    return this.#parts.applier.hub.watch(glob, from, watcher);
  }

  /** Other members that may not know the newest rules: their release is older, or they are not there. */
  behindRelease(): ReturnType<Peers['notSpeaking']> {
    return this.#parts.peers.notSpeaking(peerVersionFor(newestVersion));
  }

  /**
   * Asks the leader, if this node is it, for a change of members; resolves when it is committed
   * (for a change of voters: when the final entry is applied here).
   *
   * @throws ERR_NOT_LEADER with the leader's address in `detail`; ERR_MEMBERSHIP_REFUSED with the reason;
   *   ERR_OUTCOME_UNKNOWN.
   */
  async changeMembership(change: MembershipChange, ifMembershipAt: Position | null): Promise<void> {
    if (!this.serves()) throw diverged();
    const time = this.#parts.clusterTime();
    await this.#openChange('change', (ref) => ({
      kind: 'changeMembership',
      ref,
      change,
      ifMembershipAt,
      time,
    }));
  }

  /** Hands leadership to `to`, or to the best voter. Resolves when this node no longer leads. */
  async transferLeadership(to: NodeId | null): Promise<void> {
    if (to === this.id) throw new ClusterError('ERR_BAD_ARGUMENT', 'A node succeeds another one');
    await this.#openChange('transfer', (ref) => ({ kind: 'transfer', ref, to }));
  }

  /** Whether this node leads, as far as it knows, and may. Costs nothing, unlike `status`. */
  leads(): boolean {
    return this.serves() && this.#parts.liveness.leadingForMs(this.#parts.clock.now()) !== null;
  }

  /**
   * False while this node's state differs from a majority's, or its folder is an older copy. Then `propose`,
   * `read` and `whenRevision` fail with ERR_CONDEMNED, and nothing that `view`, `viewAt`, `pastEvent` or
   * `watch` give may be told to anybody.
   */
  serves(): boolean {
    return this.#parts.quarantine.divergence === null && !this.#parts.starts.isOlderCopy;
  }

  /** While its data folder is an older copy. `isStuck`: the others find no leader. */
  olderCopyPlan(isStuck = false): OlderCopyPlan {
    const { starts, peers, clock } = this.#parts;
    // Its own log may name none of those who can tell what is to be done.
    if (starts.isOlderCopy) peers.set(starts.membership.addresses, clock.now());
    return starts.plan(isStuck);
  }

  /** Others of its cluster say that these are the members. */
  toldMembers(addresses: ReadonlyMap<NodeId, string>): void {
    this.#parts.peers.reported(addresses);
  }

  /** Where other members may be asked, as far as anybody told. */
  otherAddresses(): string[] {
    return this.#parts.starts.addresses();
  }

  /** Calls `listener` when this node stops serving: waits and watches have to be ended. */
  onDiverged(listener: () => void): Cancel {
    return added(this.#divergedListeners, listener);
  }

  /** Calls `listener` when another membership was applied here: `status` has it. */
  onMembers(listener: () => void): Cancel {
    return added(this.#membersListeners, listener);
  }

  /** What it has done so far, for meters. */
  counts(): NodeCounts {
    const { counters, writes, reads, snapshotWriter } = this.#parts;
    return {
      ...counters,
      proposalsWaiting: writes.waiting,
      readsWaiting: reads.waiting,
      logTailBytes: snapshotWriter.tailBytes,
    };
  }

  status(): NodeStatus {
    return statusOf(this.#end ?? (this.#notifications.isReady ? 'ready' : 'joining'), this.#parts);
  }

  /** Nobody is served here any more: whoever waits asks another node. */
  #sendAway(): void {
    const { writes, reads, revisions } = this.#parts;
    writes.diverged();
    reads.failAll(diverged());
    revisions.failAll(diverged());
    for (const listener of [...this.#divergedListeners]) listener();
  }

  /** Nothing is stepped or sent from here on. On new links the others hear of it. */
  #olderCopy(): void {
    void this.#loop.stop();
    this.#sendAway();
    // Not while one of them is being opened.
    this.#parts.clock.soon(() => this.#parts.peers.redial());
    this.#events.olderCopy();
  }

  #tick(): void {
    const { liveness, applier, starts, core, chance, digests, quarantine, diskRoom } = this.#parts;
    const nowMs = this.#parts.clock.now();
    // What stood in the sockets is read first.
    this.#parts.clock.soon(() => liveness.ticked(nowMs));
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
      // This folder may be a copy too young for anybody to tell: its node may have voted in any term known to others.
      const known = starts.newestTerm - core.term;
      const unknown = unconfirmed > 0 ? 1 + chance.below(termsToSkipMax) : 0;
      this.#loop.offer({ kind: 'skipTerms', count: known + unknown });
    }
    if (!starts.takesPart) return;
    if (digests.beat(nowMs, applier.state)) quarantine.beat();
    diskRoom.tick(nowMs);
    this.#loop.tick();
  }

  #expire(nowMs: number): void {
    const parts = this.#parts;
    const { core, writes, reads, changes } = parts;
    parts.lag.look(core, parts.liveness.awakeMs(nowMs));
    writes.expire(nowMs, core.term, parts.liveness.progressAtMs);
    reads.expire(nowMs, () => unserved('quorum'));
    if (core.role === 'leader' && !core.transferring) changes.transfersEnded('on');
    changes.expire(nowMs);
    parts.peers.expire(nowMs, parts.starts.asksAgain(nowMs));
    parts.keepAlives.expire(nowMs);
    parts.keyGuard.expire(nowMs);
    if (this.serves()) parts.leases.expire();
    parts.snapshotReceiver.expire(nowMs);
  }

  #openChange(kind: 'change' | 'transfer', inputOf: (ref: number) => Input): Promise<void> {
    if (this.#end === 'stopped') throw unserved('stopped');
    const { changes } = this.#parts;
    if (changes.full) throw overloaded('changes of members', limits.changesMax);
    const { done } = changes.open(kind, this.#deadlineMs(), inputOf);
    this.#loop.wake();
    return done;
  }

  async #stop(): Promise<void> {
    this.#end = 'stopped';
    this.#ticker?.cancel();
    const { diskRoom, starts, writes, reads, keepAlives, changes, revisions } = this.#parts;
    const { snapshotSender, snapshotWriter, snapshotReceiver } = this.#parts;
    await this.#loop.stop();
    await diskRoom.stop();
    await Promise.all([snapshotSender.stop(), snapshotWriter.stop(), snapshotReceiver.stop()]);
    await starts.stop();
    writes.endAll();
    this.#parts.keyGuard.failAll(outcomeError(true, limits.backupKeysWaitMs));
    reads.failAll(unserved('stopped'));
    keepAlives.failAll();
    changes.failAll(unserved('stopped'));
    revisions.failAll(unserved('stopped'));
  }

  /** Once. Nothing is stepped or promised from here on. */
  #fatal(error: unknown): void {
    const text = errorMessage(error);
    this.#parts.logger.error({ error: text }, 'this node cannot go on');
    if (this.#end === 'stopped') return;
    this.#end = 'stopped';
    this.#ticker?.cancel();
    void this.#loop.stop();
    this.#events.fatal(error);
  }

  /** Why nobody is served here; `null`: they are. */
  #refusal(): ClusterError | null {
    if (this.#end === 'stopped') return unserved('stopped');
    return this.serves() ? this.#superseded : diverged();
  }

  #deadlineMs(): number {
    return this.#parts.clock.now() + this.#parts.options.requestTimeoutMs;
  }
}

function added(listeners: Set<() => void>, listener: () => void): Cancel {
  listeners.add(listener);
  return () => {
    listeners.delete(listener);
  };
}
