import {
  assert,
  type LogIndex,
  leaseId,
  logIndex,
  type Membership,
  must,
  nextIndex,
  type Revision,
  Ring,
} from '../../base/index.ts';
import type { Entry, Position, SnapshotMeta } from '../../core/raft/index.ts';
import {
  type Change,
  type EtcdState,
  getEtcdAuth,
  isEtcdAuthEnabled,
  isExpiringCount,
  type Reply,
  type TreeState,
  type View,
} from '../../core/tree/index.ts';
import { History, type PinStep, type SavedHistory, WatchHub } from '../../core/watch/index.ts';
import { checkEntryVersion, toChange } from '../../protocol/index.ts';
import type { Values } from '../values/index.ts';
import type { CommonDeps } from './common.ts';
import { type EntryResult, EntryRunner } from './entry-runner.ts';
import type { FileExpiry } from './expiry/file-expiry.ts';
import type { DigestExchange } from './integrity/digest-exchange.ts';
import { digestEveryEntries } from './integrity/digest-exchange.ts';
import type { LeaderLeases } from './leases/leases.ts';
import { areEventsForUndo } from './options.ts';
import type { ForgottenViews } from './reads/forgotten-views.ts';
import type { EntryValues } from './values/entry-values.ts';
import type { KeyGuard } from './writes/key-guard.ts';
import type { Writes } from './writes/writes.ts';

export type ApplierDeps = CommonDeps & {
  readonly writes: Writes;
  readonly leases: LeaderLeases;
  readonly fileExpiry: FileExpiry;
  readonly digestExchange: DigestExchange;
  readonly keyGuard: KeyGuard;
  readonly wallMs: (() => number) | null;
  readonly forgottenViews: ForgottenViews | null;
  readonly snapshotWriter: { readonly rewrite: () => void };
  readonly values: Values;
  readonly entryValues: EntryValues;
  readonly valueRepair: { readonly onStateLoaded: () => void };
};

/**
 * Applies committed entries to the tree in order. Owns the tree, its history and the watches on it.
 */
export class Applier {
  readonly #deps: ApplierDeps;
  readonly history: History;
  /** Delivers events to watches. */
  readonly watchHub: WatchHub;
  readonly #runner: EntryRunner;
  #state: TreeState;
  #isStateTracked = false;
  #membership: Membership;
  #membershipAt: Position;
  #applied: Position;
  /** Committed entries that are not applied yet, by index. */
  #queue: Ring<Entry>;
  #isFrozenByDivergence = false;
  /** When `state` last advanced, on this node's clock. */
  appliedAtMs: number;
  #lastNonHeartbeatRevision: Revision;
  /** See `Node.onEtcdChange`. */
  readonly etcdListeners = new Set<() => void>();
  /** See `Node.onAuthChange`. */
  readonly authListeners = new Set<() => void>();
  /** The etcd index as of the last call of those listeners. */
  #notifiedEtcd: EtcdState | null;

  constructor(
    deps: ApplierDeps,
    state: TreeState,
    meta: SnapshotMeta,
    savedHistory?: SavedHistory,
  ) {
    this.#deps = deps;
    this.#runner = new EntryRunner(deps);
    this.#state = state;
    this.appliedAtMs = deps.clock.now();
    this.#lastNonHeartbeatRevision = state.revision;
    this.#notifiedEtcd = state.etcd;
    this.history = new History({
      revisionsMax: deps.options.historyRevisions,
      viewRetentionSweeps: deps.options.historySeconds,
      bytesMax: deps.memory.historyBytes,
      eventRetentionSweeps: deps.options.eventSeconds,
      eventBytesMax: deps.memory.historyEventBytes,
      dropsRoutineFirst: areEventsForUndo(deps.options.eventSeconds),
    });
    this.history.resetTo(state, savedHistory);
    this.watchHub = new WatchHub(this.history, (task) => deps.clock.soon(task));
    this.#membership = meta.membership;
    this.#membershipAt = meta.membershipAt;
    this.#applied = { index: meta.index, term: meta.term };
    this.#queue = new Ring(nextIndex(meta.index));
  }

  get state(): TreeState {
    if (!this.#isStateTracked) this.#deps.forgottenViews?.trackState(this.#state);
    this.#isStateTracked = true;
    return this.#state;
  }

  get applied(): Position {
    return this.#applied;
  }

  /**
   * The number of entries that `applyQueued` would apply, or 0 while applying is suspended because the
   * state has diverged or values are being loaded. Entries queued meanwhile are shared with the log.
   */
  get applicableEntryCount(): number {
    const isSuspended =
      this.#isFrozenByDivergence ||
      this.#deps.entryValues.isLoading ||
      this.#runner.isInSimulatedStepDelay;
    return isSuspended ? 0 : this.#queue.endIndex - this.#queue.firstIndex;
  }

  /** The index of the last committed entry that was queued, whether or not it is applied. */
  get lastQueuedIndex(): LogIndex {
    return logIndex(this.#queue.endIndex - 1);
  }

  /**
   * The latest revision, ignoring writes in which a node only publishes its applied index. A
   * revision loaded at startup or from a snapshot also counts.
   */
  get lastNonHeartbeatRevision(): Revision {
    return this.#lastNonHeartbeatRevision;
  }

  get oldestRevision(): Revision {
    return this.history.oldestRevision;
  }

  /** Returns true if requests and keep-alives are waiting, or have just waited, for a large entry. */
  isLargeEntryDelayingRequests(nowMs: number): boolean {
    if (this.#isFrozenByDivergence || this.#deps.entryValues.isAwaitingRepair) return false;
    return this.#runner.isLargeEntryDelayingRequests(nowMs);
  }

  /** Returns the metadata for a snapshot of the current state. */
  snapshotMeta(): SnapshotMeta {
    return {
      index: this.#applied.index,
      term: this.#applied.term,
      time: this.#state.clusterTime,
      membership: this.#membership,
      membershipAt: this.#membershipAt,
    };
  }

  enqueue(committed: readonly Entry[]): void {
    for (const entry of committed) this.#queue.push(entry);
  }

  /**
   * Applies queued entries until `isLate()` returns true. Returns true if no more can be applied
   * now. A large entry may take many calls, and `state` shows nothing of it until the last.
   */
  applyQueued(isLate: () => boolean): boolean {
    assert(!this.#isFrozenByDivergence, 'C2: entries must not be applied to a diverged state');
    const before = this.#state;
    this.#deps.entryValues.withLoaded(() => this.#applyUntil(isLate));
    if (this.#state !== before) this.appliedAtMs = this.#deps.clock.now();
    this.#notifyEtcd();
    return this.applicableEntryCount === 0;
  }

  #applyUntil(isLate: () => boolean): void {
    const { entryValues } = this.#deps;
    let count = 0;
    while (this.applicableEntryCount > 0) {
      const entry = must(this.#peek(0), 'the queue must have an entry while its count is positive');
      checkEntryVersion(entry);
      const { pausedChange } = this.#runner;
      const change = pausedChange ?? toChange(entry);
      const isPrepared =
        pausedChange === null
          ? entryValues.prepare(this.#state, change, this.#peek)
          : entryValues.prepareToResume(change, this.#runner.filesNeededToResume);
      if (!isPrepared) return;
      const result = this.#runner.run(this.#state, change);
      if (result !== null) {
        this.#queue.shift();
        this.#adoptEntryResult(entry, change, result);
      }
      if ((++count & 63) === 0) this.#evictViewsIfBacklogged();
      // Check after every entry, since a single entry can take milliseconds.
      if (!isLate()) continue;
      this.#evictViewsIfBacklogged();
      break;
    }
  }

  readonly #peek = (nth: number): Entry | null => this.#queue.at(this.#queue.firstIndex + nth);

  /**
   * Replaces the state with a snapshot. Watches that would miss revisions are notified of a
   * compaction instead of skipping them.
   */
  installSnapshot(state: TreeState, meta: SnapshotMeta): void {
    assert(
      meta.index > this.#applied.index,
      'an installed snapshot must be newer than the applied state',
    );
    this.#queue = new Ring(nextIndex(meta.index));
    this.#resetTo(state, meta);
  }

  /** True while the state has diverged. No entries are applied until it is replaced. */
  get isFrozen(): boolean {
    return this.#isFrozenByDivergence;
  }

  freeze(): void {
    this.#isFrozenByDivergence = true;
  }

  /**
   * Replaces the diverged state with another node's state; later entries are then applied on top of
   * it. The log is not affected, so `meta` must lie within the entries that were already queued.
   */
  replaceDivergedState(state: TreeState, meta: SnapshotMeta): void {
    assert(this.#isFrozenByDivergence, 'C2: only a diverged state may be replaced');
    assert(
      meta.index >= this.#applied.index,
      'C2: the replacement must not be older than the applied state',
    );
    assert(
      meta.index <= this.lastQueuedIndex,
      'C2: the log must continue from the replacement state',
    );
    while (this.#queue.firstIndex <= meta.index) this.#queue.shift();
    this.#resetTo(state, meta);
  }

  #resetTo(state: TreeState, meta: SnapshotMeta): void {
    assert(state.appliedIndex === meta.index, 'the state of a snapshot must match its index');
    this.#isFrozenByDivergence = false;
    this.#runner.discardPaused();
    this.#deps.entryValues.reset();
    this.#deps.fileExpiry.reset();
    this.appliedAtMs = this.#deps.clock.now();
    this.#setState(state);
    this.#lastNonHeartbeatRevision = state.revision;
    this.#applied = { index: meta.index, term: meta.term };
    this.history.resetTo(state);
    this.#setMembership(meta.membership, meta.membershipAt);
    this.#deps.keyGuard.load(state, meta.index);
    this.#deps.valueRepair.onStateLoaded();
    this.watchHub.onHistoryReset();
    this.#notifyEtcd();
  }

  #setState(state: TreeState): void {
    const hasAuthChanged = getEtcdAuth(state) !== getEtcdAuth(this.#state);
    this.#state = state;
    this.#isStateTracked = false;
    if (hasAuthChanged) for (const listener of this.authListeners) listener();
  }

  #notifyEtcd(): void {
    if (this.#state.etcd === this.#notifiedEtcd) return;
    this.#notifiedEtcd = this.#state.etcd;
    for (const listener of this.etcdListeners) listener();
  }

  viewAt(revision: Revision): View | 'compacted' | 'future' {
    const view = this.history.viewAt(revision);
    if (view !== this.state && typeof view !== 'string') this.#deps.forgottenViews?.trackView(view);
    return view;
  }

  pin(revision: Revision, step: PinStep): void {
    this.history.pin(revision, step);
  }

  /** Evicts history that is past its retention. Call once a second. */
  evictExpiredHistory(): void {
    this.history.sweep(Math.floor((this.#deps.wallMs?.() ?? 0) / 1000));
    this.#deps.forgottenViews?.sweep(this.history.oldestRevision);
  }

  #evictViewsIfBacklogged(): void {
    const { raft, options } = this.#deps;
    // Every committed entry will be applied eventually, so history that the backlog will displace
    // can be evicted now.
    if (raft.commitIndex - this.#applied.index > options.historyRevisions)
      this.history.evictPastViews();
  }

  #adoptEntryResult(entry: Entry, change: Change, result: EntryResult): void {
    assert(
      entry.index === this.#applied.index + 1,
      'R1: entries must be applied one by one, in order',
    );
    const { state, reply, events, skippedEventsPrefix } = result;
    this.#deps.values.adoptWritten(state, events);
    if (reply?.kind === 'etcd') this.#countEtcdOperations(reply, state);
    // Watches that keep up must receive the earlier entries of this batch before they are compacted.
    if (state.etcd?.compactRevision !== this.#state.etcd?.compactRevision) this.#notifyEtcd();
    if (state.revision > this.#state.revision && !isAppliedReport(change)) {
      this.#lastNonHeartbeatRevision = state.revision;
    }
    // Until it has applied its log, a restarted node admits clients and peers as its snapshot says.
    if (isEtcdAuthEnabled(state) !== isEtcdAuthEnabled(this.#state))
      this.#deps.clock.soon(() => this.#deps.snapshotWriter.rewrite());
    this.#setState(state);
    const newTerm = entry.term > this.#applied.term;
    this.#applied = { index: entry.index, term: entry.term };
    const envelope = change.body.kind === 'command' ? change.body.envelope : undefined;
    const changeTag = envelope?.changeTag;
    if (skippedEventsPrefix === undefined) {
      this.history.push(state, events, changeTag, envelope?.command);
      if (events.length > 0) this.watchHub.publish(events);
    } else {
      this.history.skip(state, events, changeTag);
      this.watchHub.onEventsSkipped(skippedEventsPrefix);
    }
    this.#deps.fileExpiry.onEvents(events);
    if (entry.index % digestEveryEntries === 0) this.#deps.digestExchange.recordCheckpoint(state);
    if (newTerm) this.#deps.owner.onTermApplied(entry.term);
    if (change.body.kind === 'membership')
      this.#setMembership(change.body.membership, this.#applied);
    if (change.body.kind === 'command' && reply !== null) {
      if (reply.kind === 'granted' || reply.kind === 'enqueued')
        this.#deps.leases.onGranted(reply.lease);
      const { command, origin } = change.body.envelope;
      // The lease has the entry's index as its id, and exists only if the counter is new.
      if (isExpiringCount(command)) this.#deps.leases.onGranted(leaseId(entry.index));
      if (command.kind === 'revoke') this.#deps.leases.onRevoked(command.lease);
      if (reply.kind === 'etcd') this.#trackEtcdLease(reply);
      if (command.kind === 'takeKeys' && reply.kind === 'keys' && reply.form === 'short') {
        this.#deps.keyGuard.onSpaceChanged(command.space, state, entry.index);
      }
      if (origin.node === this.#deps.id && origin.boot === this.#deps.boot) {
        this.#deps.writes.onApplied(origin.n, reply);
      }
    }
  }

  #countEtcdOperations({ outcome }: Extract<Reply, { kind: 'etcd' }>, { etcd }: TreeState): void {
    const before = this.#state.etcd;
    if (outcome.kind !== 'decided' || etcd === null || before === null) return;
    const { counters } = this.#deps;
    counters.etcdPutCount += etcd.history.endPosition - before.history.endPosition;
    for (const keyCount of outcome.deleted) counters.etcdPutCount -= keyCount;
    counters.etcdDeleteCount += outcome.deleted.length;
  }

  #trackEtcdLease({ outcome }: Extract<Reply, { kind: 'etcd' }>): void {
    if (outcome.kind === 'granted') this.#deps.leases.onGranted(outcome.lease);
    else if (outcome.kind === 'revoked') this.#deps.leases.onRevoked(outcome.lease);
  }

  #setMembership(membership: Membership, at: Position): void {
    this.#membership = membership;
    this.#membershipAt = at;
    this.#deps.owner.onMembershipApplied(membership, at);
  }
}

/** Returns true if the change only publishes a node's applied index. */
const isAppliedReport = ({ body }: Change): boolean =>
  body.kind === 'command' &&
  body.envelope.command.kind === 'publish' &&
  body.envelope.command.files.every(({ name }) => name === 'applied');
