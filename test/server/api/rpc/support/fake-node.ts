import {
  bootNumber,
  ClusterError,
  type ClusterTime,
  clusterId,
  type LeaseId,
  logIndex,
  type NodeId,
  nextIndex,
  nodeId,
  noSession,
  type Revision,
  revision,
  soleMembership,
  type Term,
  term,
  utf8,
} from '../../../../../src/base/index.ts';
import { type Glob, path } from '../../../../../src/core/paths/index.ts';
import type { MembershipChange, Position } from '../../../../../src/core/raft/index.ts';
import {
  type Author,
  apply,
  type Command,
  defaultTreeLimits,
  type Event,
  emptyTree,
  type InSession,
  leaseKey,
  newestVersion,
  type Reply,
  type TreeLimits,
  type TreeState,
  type View,
} from '../../../../../src/core/tree/index.ts';
import { toPastEvent } from '../../../../../src/core/watch/index.ts';
import { Counters, type NodeCounts } from '../../../../../src/server/node/counters.ts';
import type {
  Cancel,
  EventWatcher,
  LeaseWaiter,
  LogFeed,
  NodeHandle,
  NodeStatus,
  PastEventSearch,
  ProposalWaiter,
  ViewWaiter,
  Write,
} from '../../../../../src/server/node/index.ts';
import { Values } from '../../../../../src/server/values/index.ts';

const withoutSession: InSession = { session: noSession, seq: 0, ackedBelow: 0 };

export const fakeId: NodeId = nodeId('AAAABBBBCCCCDDDD');
export const otherId: NodeId = nodeId('BBBBCCCCDDDDEEEE');

type Watch = {
  readonly glob: Glob;
  readonly from: Revision;
  readonly watcher: EventWatcher;
};
type Future = { readonly at: Revision; readonly waiter: ViewWaiter };

/**
 * A single-node cluster with a real tree and no log. Proposals are applied and read barriers pass
 * immediately, unless a test holds them back.
 */
export class FakeNode implements NodeHandle {
  readonly id = fakeId;
  timeoutScale = 1;
  localReadError: ClusterError | null = null;
  readonly localReadWaiters = new Set<() => void>();
  values: NodeHandle['values'] = new Values();
  state: TreeState = { ...emptyTree(), behaviourVersion: newestVersion };
  /** The state and event of each revision, indexed by revision. */
  readonly states: TreeState[] = [this.state];
  readonly events: (Event | null)[] = [null];
  oldest = revision(1);
  readonly watches = new Set<Watch>();
  readonly #entryEnds: Revision[] = [];
  readonly futures = new Set<Future>();

  /** While true, proposals and reads wait for `release...` or `fail...`. */
  holdsWrites = false;
  holdsReads = false;
  readonly heldWrites: [Command, ProposalWaiter, InSession, Author | undefined][] = [];
  readonly heldReads: ViewWaiter[] = [];
  readonly proposed: Command[] = [];
  /** If set, every proposal and read fails immediately with this error. */
  failsWith: ClusterError | null = null;
  readonly changes: { change: MembershipChange; at: Position | null }[] = [];
  changeFails: ClusterError | null = null;
  isLeading = true;
  isDiverged = false;
  readonly divergedListeners = new Set<() => void>();
  readonly etcdListeners = new Set<() => void>();
  /** While true, etcd changes are not announced, as if they arrived in a snapshot. */
  isSilent = false;
  readonly membersListeners = new Set<() => void>();
  leader: NodeId | null = fakeId;
  peers: NodeStatus['peers'] = [];
  /** The member addresses in the log, if they differ from the applied membership. */
  logMembers: readonly string[] | null = null;

  /** A stub: the log feed tests use real nodes. */
  readonly snapshotReaders = {
    open: () => Promise.reject(new ClusterError('ERR_TIMEOUT', 'the fake node has no snapshot')),
  };
  readonly feed: LogFeed = {
    committed: { index: logIndex(0), term: term(0) },
    agreedDigests: [],
    readAfter: () => null,
    waitForEntryAfter: () => () => {},
  };

  /** The `revisionsMax` of each call to `findPastEvent`. */
  readonly looks: number[] = [];
  /** Leases that were kept alive. */
  readonly kept: LeaseId[] = [];
  age: number | null = 0;

  propose({ command, waiter, inSession = withoutSession, author }: Write): void {
    this.proposed.push(command);
    const error = this.failsWith;
    if (error !== null) waiter.onFailed(error);
    else if (this.holdsWrites) this.heldWrites.push([command, waiter, inSession, author]);
    else waiter.onApplied(this.apply(command, inSession, author));
  }

  /** Returns a lease's remaining time after a keep-alive. By default this is its full length. */
  leftMs = (lengthMs: number): number => lengthMs;

  keepAlive(leases: readonly LeaseId[], renew: boolean, waiter: LeaseWaiter): void {
    if (this.failsWith !== null) return waiter.onFailed(this.failsWith);
    if (renew) this.kept.push(...leases);
    const lengthOf = (id: LeaseId) => this.state.leases.get(leaseKey(id))?.lengthMs ?? 0;
    waiter.onRemainingMs(leases.map((id) => this.leftMs(lengthOf(id))));
  }

  /** The members that run an older release or are unreachable. */
  behind: { id: NodeId; isConnected: boolean }[] = [];

  membersOnOlderRelease() {
    return this.behind;
  }

  stateAgeMs(): number | null {
    return this.age;
  }

  read(waiter: ViewWaiter): void {
    if (this.failsWith !== null) waiter.onFailed(this.failsWith);
    else if (this.holdsReads) this.heldReads.push(waiter);
    else waiter.onReady(this.state);
  }

  releaseWrites(): void {
    for (const [command, waiter, inSession, author] of this.heldWrites.splice(0)) {
      waiter.onApplied(this.apply(command, inSession, author));
    }
  }

  releaseReads(): void {
    for (const waiter of this.heldReads.splice(0)) waiter.onReady(this.state);
  }

  failReads(error: ClusterError): void {
    for (const waiter of this.heldReads.splice(0)) waiter.onFailed(error);
  }

  view(): TreeState {
    return this.state;
  }

  viewAt(at: Revision): View | 'compacted' | 'future' {
    if (at > this.state.revision) return 'future';
    return at < this.oldest ? 'compacted' : (this.states[at] as TreeState);
  }

  pin(): void {}

  estimateExpiryTime(): number {
    return this.state.clusterTime;
  }

  oldestRevision(): Revision {
    return this.oldest;
  }

  waitForRevision(at: Revision, waiter: ViewWaiter): Cancel {
    if (at <= this.state.revision) {
      waiter.onReady(this.states[at] as TreeState);
      return () => {};
    }
    const future = { at, waiter };
    this.futures.add(future);
    return () => this.futures.delete(future);
  }

  findPastEvent(glob: Glob, from: Revision, revisionsMax: number): PastEventSearch {
    this.looks.push(revisionsMax);
    if (from < this.oldest) return { kind: 'compacted', oldestRevision: this.oldest };
    const end = Math.min(from + revisionsMax, this.state.revision + 1);
    for (let r: number = from; r < end; r++) {
      const event = this.events[r];
      if (event && glob.matches(event.path)) return { kind: 'found', event, matchCost: 1 };
    }
    return { kind: 'none', nextRevision: revision(Math.max(from, end)) };
  }

  *scanPastChanges({ after, glob, through = this.state.revision }) {
    yield 1;
    const start = Math.max(after, this.oldest - 1);
    const events = this.events
      .slice(start + 1, through + 1)
      .filter((event) => event?.path && glob.matches(event.path) && event.kind !== 'nop')
      .map((event) => toPastEvent(event, undefined));
    return { after: start, through, completeAfter: start, events };
  }

  entryEndAt(at: Revision): Revision {
    return this.#entryEnds[at] ?? at;
  }

  watch(glob: Glob, from: Revision, watcher: EventWatcher): Cancel {
    if (from < this.oldest) {
      watcher.onCompacted(this.oldest);
      return () => {};
    }
    const cancel = this.#add({ glob, from, watcher });
    for (let r: number = from; r <= this.state.revision; r++) {
      const event = this.events[r];
      if (event && glob.matches(event.path)) watcher.onEvent(event);
    }
    return cancel;
  }

  async changeMembership(change: MembershipChange, at: Position | null): Promise<void> {
    this.changes.push({ change, at });
    if (this.changeFails !== null) throw this.changeFails;
  }

  async transferLeadership(): Promise<void> {}

  isLeader(): boolean {
    return this.isLeading;
  }

  checkLocalRead(): ClusterError | null {
    return this.localReadError;
  }

  waitForLocalRead(_path: unknown, isBrief: boolean, onEnded: () => void): Cancel {
    if (isBrief) onEnded();
    else this.localReadWaiters.add(onEnded);
    return () => this.localReadWaiters.delete(onEnded);
  }

  allowLocalReads(): void {
    this.localReadError = null;
    for (const onEnded of [...this.localReadWaiters]) onEnded();
  }

  isServing(): boolean {
    return !this.isDiverged;
  }

  onDiverged(listener: () => void): Cancel {
    this.divergedListeners.add(listener);
    return () => this.divergedListeners.delete(listener);
  }

  onEtcdChange(listener: () => void): Cancel {
    this.etcdListeners.add(listener);
    return () => this.etcdListeners.delete(listener);
  }

  onAuthChange(): Cancel {
    return () => {};
  }

  onMembershipChange(listener: () => void): Cancel {
    this.membersListeners.add(listener);
    return () => this.membersListeners.delete(listener);
  }

  /** Notifies listeners that a new membership was applied. */
  tellMembers(): void {
    for (const listener of [...this.membersListeners]) listener();
  }

  /** Marks the state as diverged from the majority's. */
  diverge(): void {
    this.isDiverged = true;
    for (const listener of [...this.divergedListeners]) listener();
  }

  counts(): NodeCounts {
    return {
      ...new Counters(),
      proposalCount: this.proposed.length,
      proposalsWaiting: 0,
      readsWaiting: 0,
      logTailBytes: 0,
      values: new Values().counts(),
    };
  }

  status(): NodeStatus {
    const membership = soleMembership(fakeId, '127.0.0.1:8046');
    const addresses = new Map([...membership.addresses, [otherId, '127.0.0.1:8047']]);
    const applied = { ...membership, learners: [otherId], addresses };
    const inLog = this.logMembers?.map((address): [NodeId, string] => [fakeId, address]);
    const at: Position = { index: logIndex(1), term: term(1) };
    return {
      id: fakeId,
      boot: bootNumber(1),
      phase: 'ready',
      clusterName: 'test',
      lineage: { clusterId: clusterId('CCCCDDDDEEEEFFFF'), epoch: 1, epochId: '' },
      raft: {
        role: this.isLeading ? 'leader' : 'follower',
        term: term(1),
        leader: this.leader,
        commitIndex: this.state.appliedIndex,
        lastPosition: at,
        firstIndex: logIndex(1),
        membership: inLog === undefined ? applied : { ...membership, addresses: new Map(inLog) },
        membershipAt: at,
        isMembershipChanging: false,
        isEstablishedLeader: this.isLeading,
        isTransferringLeadership: false,
        suspect: null,
        followerProgress: [],
      },
      appliedIndex: this.state.appliedIndex,
      highestKnownCommit: this.state.appliedIndex,
      commitLag: this.isLeading ? { waitingMs: 0, sinceCommitMs: 300 } : null,
      membership: applied,
      membershipAt: at,
      revision: this.state.revision,
      workRevision: this.state.revision,
      peers: this.peers,
      leadingForMs: this.isLeading ? 1000 : null,
      sinceVoterChangeMs: 1000,
      isDiskFull: false,
      diskWaitMs: 0,
      isSuperseded: false,
      awaitedConfirmers: null,
      isDataDirectoryReverted: false,
      replica: null,
      keysAtRisk: null,
      hasKeyConflict: false,
      valueDamage: {
        isRepairing: false,
        isBusy: false,
        lostCount: 0,
        lostNames: [],
        pending: [],
        blocksLog: false,
      },
      historyCapacity: { bytes: 1024 * 1024, changes: null },
      hasBackup: false,
      disk: null,
      etcdHistoryCutoffMs: null,
      memory: { usedBytes: 2048, quotaBytes: 1024 * 1024, limitedBy: this.id },
      digestComparison: { ownDivergence: null, divergedPeers: [], dispute: null },
    };
  }

  /** Applies a command as if another client had sent it. */
  apply(command: Command, inSession: InSession = withoutSession, by: Author | null = null): Reply {
    const applied = apply(this.state, {
      index: nextIndex(this.state.appliedIndex),
      term: 1 as Term,
      time: 0 as ClusterTime,
      body: {
        kind: 'command',
        envelope: {
          origin: { node: fakeId, boot: bootNumber(1), n: 1 },
          ...inSession,
          by,
          wallSeconds: by === null ? 0 : 1_798_034_707,
          command,
        },
      },
    });
    this.state = applied.state;
    for (const event of applied.events) {
      this.#entryEnds[event.revision] = applied.state.revision;
      this.states.push(applied.state);
      this.events.push(event);
      this.#deliver(event);
    }
    if (!this.isSilent) for (const listener of this.etcdListeners) listener();
    return applied.reply as Reply;
  }

  /** Applies the bootstrap command with these limits. */
  found(bounds: Partial<TreeLimits> = {}, behaviourVersion = newestVersion): void {
    this.apply({
      kind: 'found',
      lineage: { clusterId: clusterId('CCCCDDDDEEEEFFFF'), epoch: 1, epochId: '' },
      name: 'test',
      behaviourVersion,
      limits: { ...defaultTreeLimits, ...bounds },
      files: [],
    });
  }

  set(file: string, body: string): Revision {
    return this.apply({ kind: 'set', path: path(file), body: utf8(body), guard: -1 }).revision;
  }

  /** Compacts the history before revision `at`. */
  forget(at: number): void {
    this.oldest = revision(at);
  }

  #deliver(event: Event): void {
    for (const watch of [...this.watches]) {
      if (!this.watches.has(watch)) continue;
      if (event.revision < watch.from || !watch.glob.matches(event.path)) continue;
      watch.watcher.onEvent(event);
    }
    for (const future of [...this.futures]) {
      if (future.at > event.revision) continue;
      this.futures.delete(future);
      future.waiter.onReady(this.state);
    }
  }

  #add(watch: Watch): Cancel {
    this.watches.add(watch);
    return () => this.watches.delete(watch);
  }
}

export const noQuorum = new ClusterError('ERR_NO_LEADER', 'no leader is known');
