// Copies committed entries to the backup store. It runs beside a node and never slows the node
// down.
import { backoffMs, ClusterError, limits, must, sameLineage } from '../../base/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Clock, Logger } from '../../io/interfaces/index.ts';
import type { BackupProgress } from '../../protocol/index.ts';
import { type BackupStore, readEpochState } from './catalogue.ts';
import { UploadBacklog } from './copying/backlog.ts';
import { EpochLog } from './copying/epoch-log.ts';
import { PeerCopiers } from './copying/peer-copiers.ts';
import { type CopierEvent, initialState, isActive, step } from './copying/state.ts';
import { TakeoverWatch } from './copying/takeover-watch.ts';
import { describeSuccessor, findSuccessor } from './epochs.ts';
import { ForkError } from './history/fork.ts';
import { enterEpoch } from './history/grants.ts';
import { checkStore } from './marker.ts';
import { type NodeResponse, NodeView } from './node-view.ts';
import type { StoredLogEnd } from './stored-end.ts';
import type { CopyReport, NodeLog } from './types.ts';

export type CopierDeps = BackupStore & {
  readonly node: NodeLog;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the wall time in ms since 1970. */
  readonly wallMs: () => number;
  /**
   * The longest period of writes that can be lost if the whole cluster is lost, provided that an
   * upload takes less than half this time.
   */
  readonly uploadIntervalMs: number;
  /** The node's address, for display. */
  readonly address: string;
  /** Called with each new report. */
  readonly onReport: (report: CopyReport) => void;
};

const gapMessage =
  'the store has lost objects, so the latest state cannot be restored until they are copied again; remove any expiry rule';
const separateStoresWarning =
  "the nodes do not share their store, so each writes a backup of its own. A backup on a server's disk is lost with that server, a restore from another may lack the last writes and repeat short keys, and a start from disk images is not detected; to survive these, use a bucket or a shared directory";
const overdueMessage =
  'the store has not confirmed recent writes in time; check the store and the network';

/**
 * Each node has a copier. The leader's copier uploads, and another takes over if none is active.
 * Each upload first claims a continuation, so concurrent uploads store the same entries.
 *
 * Nothing is queued in memory: after a failed upload the entries are requested from the node again.
 */
export class Copier {
  readonly #deps: CopierDeps;
  readonly #node: NodeView;
  readonly #backlog: UploadBacklog;
  readonly #peerCopiers: PeerCopiers;
  readonly #takeoverWatch: TakeoverWatch;
  #loopsFinished: Promise<void> | null = null;
  readonly #stopController = new AbortController();
  /** Aborted to interrupt any wait when there is urgent work. */
  #interruptAnyWaitController = new AbortController();
  /** Aborted to interrupt only the pause between rounds. */
  #interruptPauseController = new AbortController();
  /** Only `#apply` changes it. */
  #state = initialState;
  /** The epoch being copied, or `null` before the first check of the store. */
  #log: EpochLog | null = null;
  #isLeader = false;
  #nextPeerCheckAtMs = 0;
  #nextClaimCheckAtMs = 0;
  #storedIndexAtLastListing = -1;
  /** When the pending read of the store's marker started. */
  #markerRequestedAtMs = Number.POSITIVE_INFINITY;
  #onFlushed: (() => void) | null = null;
  /** The node's commit index at the start of the flush. */
  #flushIndex = Number.POSITIVE_INFINITY;

  constructor(deps: CopierDeps) {
    this.#deps = deps;
    this.#node = new NodeView(deps);
    this.#backlog = new UploadBacklog(deps.clock);
    this.#peerCopiers = new PeerCopiers(deps.clock);
    this.#takeoverWatch = new TakeoverWatch({
      clock: deps.clock,
      objectToAnyTakeover: () => this.#pollForSuccessorCluster(),
      peerCheckedAtMs: () =>
        this.#isActive ? Number.NEGATIVE_INFINITY : this.#peerCopiers.takeoverCheckedAtMs,
      onChecked: (hasFailed) => {
        // The next round hits the same error and reports it.
        if (hasFailed) this.#requestStoreCheck();
        if (this.#isActive) deps.onReport(this.report());
      },
    });
  }

  start(): void {
    this.#loopsFinished ??= Promise.all([
      this.#run(),
      this.#runReportLoop(),
      this.#takeoverWatch.run(this.#stopController.signal),
    ]).then(() => {});
  }

  /** Handles a report from another member's copier. */
  onPeerProgress(progress: BackupProgress): void {
    this.#peerCopiers.recordEpoch(progress);
    if (this.#log === null || !sameLineage(this.#log.lineage, progress.lineage)) return;
    this.#peerCopiers.onPeerReport(progress);
    if (progress.active !== null) this.#log.history.onPeerUpload();
    if (!this.#isActive) this.#adoptPeerProgress();
    this.#endFlushIfStoredByPeer();
  }

  /** Uploads now instead of at the next interval, unless another copier is active. */
  requestUpload(): void {
    if (!this.#isActive && this.#peerCopiers.activePeers.length > 0) return;
    this.#apply({ kind: 'activated' });
    this.#interruptPauseController.abort();
  }

  /**
   * Resolves when all of the node's committed entries are stored. Call it after the node has
   * stopped accepting writes.
   */
  flush(): Promise<void> {
    return new Promise((resolve) => {
      this.#onFlushed = resolve;
      void this.#findFlushIndex();
      void this.#activateForFlush();
    });
  }

  async #findFlushIndex(): Promise<void> {
    try {
      const response = await new NodeView(this.#deps).readStatus(this.#stopController.signal);
      if (response !== null && this.#isFlushing) this.#flushIndex = response.committed.index;
      this.#endFlushIfStoredByPeer();
    } catch (error) {
      // The copy loop reports an unreachable node.
      if (!(error instanceof ClusterError)) throw error;
    }
  }

  /** A standby first waits for the active peer, which would win every race for the next upload. */
  async #activateForFlush(): Promise<void> {
    const { clock, uploadIntervalMs } = this.#deps;
    const isPeerCopying = !this.#isActive && this.#peerCopiers.activePeers.length > 0;
    if (isPeerCopying && uploadIntervalMs < limits.backupPeerFlushMs)
      await pause(clock, limits.backupPeerFlushMs, this.#stopController.signal);
    if (!this.#isFlushing) return;
    this.#apply({ kind: 'activated' });
    this.#interruptAnyWaitController.abort();
  }

  #endFlushIfStoredByPeer(): void {
    if (this.#peerCopiers.activePeers.some(({ storedIndex }) => storedIndex >= this.#flushIndex))
      this.#endFlush();
  }

  async stop(): Promise<void> {
    this.#stopController.abort();
    this.#interruptAnyWaitController.abort();
    await this.#loopsFinished;
  }

  #endFlush(): void {
    this.#onFlushed?.();
    this.#onFlushed = null;
    this.#flushIndex = Number.POSITIVE_INFINITY;
  }

  #apply(...events: readonly CopierEvent[]): void {
    this.#state = events.reduce(step, this.#state);
  }

  get #isStopped(): boolean {
    return this.#stopController.signal.aborted;
  }

  get #isActive(): boolean {
    return isActive(this.#state.phase);
  }

  get #isFlushing(): boolean {
    return this.#onFlushed !== null;
  }

  get #end(): StoredLogEnd | null {
    const { phase } = this.#state;
    return phase.kind === 'copying' ? phase.end : null;
  }

  // --- reports ---

  report(): CopyReport {
    const { clock, wallMs } = this.#deps;
    const { failure, phase } = this.#state;
    const storedMs = this.#end?.lastEntryWallMs || null;
    const successor = phase.kind === 'superseded' ? phase.successor : null;
    const catchUpAgeMs = storedMs !== null && this.#log?.isCatchingUp ? wallMs() - storedMs : 0;
    // The backlog is unknown since the failures started.
    const failingForMs = failure === null ? 0 : clock.now() - failure.sinceMs;
    return {
      state: this.#reportedState,
      index: this.#end?.lastEntry.index ?? 0,
      wallMs: storedMs,
      behindMs: Math.round(Math.max(this.#backlog.oldestEntryAgeMs, failingForMs, catchUpAgeMs)),
      trouble: this.#describeError(),
      successor,
      conflict: successor === null ? (this.#log?.history.conflict ?? null) : null,
      ...(this.#end && this.#peerCopiers.hasSeparateStore && { warning: separateStoresWarning }),
      ...(this.#isStoreAway && { isStoreAway: true }),
      progress: this.#log && this.#toProgress(this.#log),
    };
  }

  get #reportedState(): CopyReport['state'] {
    if (this.#state.phase.kind === 'superseded') return 'stopped';
    if (this.#state.failure !== null) return 'failing';
    if (this.#log === null) return 'starting';
    return this.#isActive ? 'copying' : 'standby';
  }

  get #isStoreAway(): boolean {
    if (this.#state.failure?.error.code.startsWith('ERR_STORE_')) return true;
    return this.#deps.clock.now() - this.#markerRequestedAtMs >= limits.backupKeysWaitMs;
  }

  #describeError(): string | null {
    const error = this.#state.failure?.error;
    if (error === undefined && this.#end !== null && this.#log?.hasGap) return gapMessage;
    if (error === undefined) return this.#isOverdue ? overdueMessage : null;
    const conflict = error instanceof ForkError ? this.#log?.history.conflict : null;
    return conflict ? `${error.message}; ${conflict.next}` : error.message;
  }

  #toProgress({ lineage, storedIndex }: EpochLog): BackupProgress {
    const { address, clock } = this.#deps;
    const lastObject = this.#end?.objectName ?? null;
    const { successfulCheckStartedAtMs: checkedAtMs } = this.#takeoverWatch;
    const isWorking = this.#state.failure === null && checkedAtMs !== null && lastObject !== null;
    const active = isWorking
      ? { leads: this.#isLeader, checkedAgoMs: Math.ceil(clock.now() - checkedAtMs), lastObject }
      : null;
    return { lineage, address, storedIndex, active };
  }

  /** Committed entries have waited much longer than the interval allows. */
  get #isOverdue(): boolean {
    return (
      this.#backlog.oldestEntryAgeMs >= limits.backupTakeoverMs + this.#deps.uploadIntervalMs / 2
    );
  }

  // --- rounds ---

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      this.#interruptAnyWaitController = new AbortController();
      this.#interruptPauseController = new AbortController();
      const pauseMs = await this.#runRound();
      this.#deps.onReport(this.report());
      await this.#pause(pauseMs);
    }
  }

  /**
   * Reports the copier's status independently of the copy loop, which blocks while the store hangs.
   */
  async #runReportLoop(): Promise<void> {
    const { clock, onReport } = this.#deps;
    const { signal } = this.#stopController;
    const view = new NodeView(this.#deps);
    while (!this.#isStopped) {
      await pause(clock, limits.backupCheckMs, signal);
      try {
        const response = await view.readStatus(signal);
        if (response !== null) this.#backlog.recordCommitted(response.committed.index);
      } catch (error) {
        // The copy loop reports an unreachable node, so ignore that error here.
        if (!(error instanceof ClusterError)) throw error;
      }
      if (!this.#isStopped) onReport(this.report());
    }
  }

  /** Runs one round of the copy loop. @returns the delay until the next round, in ms. */
  async #runRound(): Promise<number> {
    this.#compareAgainAfterNewFork();
    try {
      await this.#checkSettledClaims();
      const pauseMs = await this.#runPhase(this.#interruptAnyWaitController.signal);
      this.#apply({ kind: 'roundSucceeded' });
      return pauseMs;
    } catch (error) {
      if (this.#interruptAnyWaitController.signal.aborted) return 0;
      if (!(error instanceof ClusterError)) throw error;
      const { clock, logger } = this.#deps;
      const { failure, phase } = this.#state;
      // A superseded cluster cannot upload, so there is nothing to flush.
      if (phase.kind === 'superseded') this.#endFlush();
      this.#apply({ kind: 'roundFailed', error, atMs: clock.now() });
      if (error instanceof ForkError) await this.#onFork(error);
      if (failure?.error.message !== error.message)
        logger.error({ error: this.#describeError() }, 'backup failed, will retry');
      return backoffMs(failure?.count ?? 0, limits.backupRetryMsMin, limits.backupRetryMsMax);
    }
  }

  async #runPhase(signal: AbortSignal): Promise<number> {
    if (this.#end !== null) return this.#copy(this.#end, signal);
    const nodeState = await this.#node.readStatus(signal);
    // The node may have just started. Poll again soon so that its first writes are copied in time.
    if (nodeState === null) return this.#deps.uploadIntervalMs / 2;
    // A refused or superseded copier gets no further than this check.
    const log = await this.#checkStoreIfDue(nodeState);
    if (!this.#isActive) return this.#standBy(log, nodeState);
    this.#compareAgainAfterNewFork();
    const end = await log.verifyEnd(nodeState, this.#isFlushing, signal);
    if (end === null) return this.#giveWay(log, nodeState);
    // The store may have been unmounted or emptied since its last check.
    if (end.objectName === null) this.#apply({ kind: 'storeDoubted' });
    this.#setEnd(log, end);
    return this.#copy(end, signal);
  }

  async #checkSettledClaims(): Promise<void> {
    const nowMs = this.#deps.clock.now();
    if (nowMs < this.#nextClaimCheckAtMs) return;
    this.#nextClaimCheckAtMs = nowMs + limits.backupStandbyPollMs;
    if (await this.#log?.history.forgetLostClaims()) this.#apply({ kind: 'storeDoubted' });
  }

  #compareAgainAfterNewFork(): void {
    // After a rollback, the store may also have refused the epoch that it once accepted.
    if (this.#log?.history.takeNewFork())
      this.#apply({ kind: 'endDoubted' }, { kind: 'storeDoubted' }, { kind: 'activated' });
  }

  async #onFork(error: ForkError): Promise<void> {
    const { history } = must(this.#log, 'the epoch must be registered');
    history.markAsDiverged(error);
    // The node must hold its keys without waiting for the store.
    this.#deps.onReport(this.report());
    await history.recordFork();
    this.#endFlush();
  }

  // --- choosing the active copier ---

  async #standBy(log: EpochLog, { committed, leads }: NodeResponse): Promise<number> {
    const { logger, store } = this.#deps;
    if (!leads) {
      this.#backlog.recordCommitted(committed.index);
      await this.#peerCopiers.dropStaleAndProbeSharedStore(store);
      // The peers' reports come first, because a listing costs as much as an upload.
      const hasActivePeer = this.#adoptPeerProgress();
      if (!hasActivePeer && !this.#backlog.isEmpty)
        this.#backlog.recordStored(await log.listLastIndex());
      if (this.#isActive) return 0;
      // A rollback of the store can give it to the other cluster, under an equal note.
      const isUnconfirmed = !hasActivePeer && log.history.conflict?.kind === 'stored';
      if (!this.#isOverdue && !isUnconfirmed) return limits.backupStandbyPollMs;
      const behindMs = this.#backlog.oldestEntryAgeMs;
      logger.info({ behindMs }, 'no other node is copying; this node takes over the backup');
    }
    this.#apply({ kind: 'activated' });
    return 0;
  }

  /** Adopts the progress that other active copiers have reported. Returns false if there are none. */
  #adoptPeerProgress(): boolean {
    const { activePeers } = this.#peerCopiers;
    for (const { storedIndex } of activePeers) this.#backlog.recordStored(storedIndex);
    return activePeers.length > 0;
  }

  /** A follower's copier stays active only while no other copier is making progress. */
  async #shouldStayActive(log: EpochLog, { leads }: NodeResponse): Promise<boolean> {
    const { clock, uploadIntervalMs, store } = this.#deps;
    if (leads || this.#isFlushing || clock.now() < this.#nextPeerCheckAtMs) return true;
    this.#nextPeerCheckAtMs = clock.now() + limits.backupTakeoverMs;
    // After one interval, any other active copier has stored more than this one.
    await this.#pause(uploadIntervalMs);
    await this.#peerCopiers.dropStaleAndProbeSharedStore(store);
    const leader = this.#peerCopiers.activePeers.find((peer) => peer.isLeader);
    if (leader !== undefined) return leader.storedIndex < log.storedIndex;
    const index = this.#end?.lastEntry.index ?? 0;
    if (index === this.#storedIndexAtLastListing) return true;
    this.#storedIndexAtLastListing = index;
    return (await log.listLastIndex()) <= index;
  }

  /** Ends a round in which the node has nothing to add to the store. @returns the delay until the next. */
  #giveWay({ history }: EpochLog, { leads }: NodeResponse): number {
    this.#endFlush();
    this.#apply({ kind: leads || history.isDisputed ? 'endDoubted' : 'yielded' });
    return limits.backupCheckMs;
  }

  // --- checking the store ---

  async #pollForSuccessorCluster(): Promise<boolean> {
    const log = this.#log;
    if (log === null || this.#state.phase.kind === 'superseded') return false;
    const { history, lineage } = log;
    // A refused copy tries again, so an objection that a rollback has erased must be repeated in time.
    if (history.settledEpochs.openNote === 'fork' && (await history.forgetLostClaims()))
      this.#requestStoreCheck();
    if ((await findSuccessor(this.#deps, lineage, history.settledEpochs)) !== null)
      this.#requestStoreCheck();
    return true;
  }

  #requestStoreCheck(): void {
    this.#apply({ kind: 'storeDoubted' });
    if (this.#state.failure === null) this.#interruptPauseController.abort();
  }

  /**
   * Returns the log of the node's epoch. @throws ERR_STORE_REFUSED if the cluster has a successor;
   * ForkError if the store does not accept the epoch.
   */
  async #checkStoreIfDue(nodeState: NodeResponse): Promise<EpochLog> {
    const { clusterName, leads, lineage } = nodeState;
    this.#isLeader = leads;
    const atMs = this.#deps.clock.now();
    const known = this.#log !== null && sameLineage(this.#log.lineage, lineage) ? this.#log : null;
    const { phase } = this.#state;
    const earlier = known !== null && phase.kind === 'superseded' ? phase.successor : null;
    const ageMs = atMs - (this.#state.storeCheckedAtMs ?? Number.NEGATIVE_INFINITY);
    if (known !== null && ageMs < limits.backupStoreCheckMs) return known;
    const isUnchanged =
      known !== null && (earlier !== null || (await this.#passesRoutineCheck(known)));
    const log = isUnchanged ? known : await this.#registerEpoch(nodeState, known);
    // While the copier is copying, its takeover watch searches for a successor.
    const isWatched = this.#state.storeCheckedAtMs !== null && this.#end !== null;
    const successor = isWatched
      ? null
      : await describeSuccessor(
          this.#deps,
          clusterName,
          lineage,
          log.history.settledEpochs,
          earlier,
        );
    if (successor !== null) {
      this.#apply({ kind: 'successorFound', successor });
      throw new ClusterError('ERR_STORE_REFUSED', successor.why);
    }
    if (log.refusal !== null) {
      this.#apply({ kind: 'epochRefused' });
      throw log.refusal;
    }
    this.#apply({ kind: 'storeChecked', atMs });
    return log;
  }

  /** Returns true if a few reads show that the store still has the epoch. */
  async #passesRoutineCheck(log: EpochLog): Promise<boolean> {
    const end = this.#end;
    if (end !== null && ((await log.isMissing(end)) || (await log.isBaseMissing())))
      this.#apply({ kind: 'endDoubted' }, { kind: 'storeDoubted' });
    if (this.#state.storeCheckedAtMs === null) return false;
    // An active peer checks the store, and this copier has found that peer's last object in it.
    if (end === null) return !this.#isActive && this.#peerCopiers.activePeers.length > 0;
    await checkStore(this.#deps);
    return true;
  }

  /** This is repeated, because a store may be unmounted, or replaced by one without this cluster. */
  async #registerEpoch(
    { clusterName, leads, lineage }: NodeResponse,
    known: EpochLog | null,
  ): Promise<EpochLog> {
    const { address, clock, node } = this.#deps;
    this.#markerRequestedAtMs = clock.now();
    const { holdsClaims } = await checkStore(this.#deps).finally(() => {
      this.#markerRequestedAtMs = Number.POSITIVE_INFINITY;
    });
    if (known?.refusal === null && (await readEpochState(this.#deps, lineage)) === 'begun')
      return known;
    const { signal } = this.#interruptAnyWaitController;
    const refusal = await enterEpoch(
      this.#deps,
      { address, clusterName, lineage },
      {
        readStartIndex: () => node.readEpochStart({ signal }),
        // The leader's copier decides first, so it does not wait for a report.
        isStoredByPeer: () =>
          this.#peerCopiers.waitForEpoch(lineage, leads ? 0 : limits.backupTakeoverMs, signal),
      },
    );
    if (known?.refusal && refusal !== null) return known;
    if (known === null && this.#log !== null) this.#backlog.clear();
    this.#peerCopiers.clear();
    this.#apply({ kind: 'endDoubted' }, { kind: 'storeDoubted' });
    const about = { node: this.#node, lineage, clusterName, holdsClaims };
    this.#log = new EpochLog({ ...this.#deps, ...about }, refusal);
    if (known?.refusal === null) this.#log.history.inheritFork(known.history);
    return this.#log;
  }

  // --- copying ---

  async #copy(end: StoredLogEnd, signal: AbortSignal): Promise<number> {
    const { clock, uploadIntervalMs } = this.#deps;
    const isFlushing = this.#isFlushing;
    const waitMs = isFlushing ? 0 : limits.backupCheckMs;
    const response = await this.#node.readEntriesAfter(end.lastEntry, waitMs, signal);
    if (response === null) {
      this.#apply({ kind: 'endDoubted' });
      return 0;
    }
    const log = await this.#checkStoreIfDue(response);
    if (this.#end === null) return 0;
    const fetchedMs = clock.now();
    const { committed, entries, outcome } = response;
    if (outcome === 'diverged') throw new ForkError(end.lastEntry);
    if (outcome === 'compacted') {
      this.#setEnd(log, await log.uploadSnapshot(end, response, signal));
      return 0;
    }
    // The node has restarted, and is replaying its log.
    if (committed.index < end.lastEntry.index) return this.#giveWay(log, response);
    this.#backlog.recordCommitted(committed.index);
    const isIdle = entries.length === 0 || (!isFlushing && log.mayDefer(response));
    if (isIdle && (await log.pollContinuation(end))) {
      this.#apply({ kind: 'endDoubted' });
      return 0;
    }
    if (isIdle) this.#setEnd(log, end, entries.length > 0 ? committed.index : end.lastEntry.index);
    else if (!(await this.#upload(log, end, response, signal))) {
      this.#apply({ kind: 'endDoubted' }, { kind: 'storeDoubted' });
      return limits.backupRetryMsMin;
    }
    log.history.markAsOwn();
    const isBehind = log.storedIndex < committed.index;
    if (isFlushing && isBehind) return 0;
    if (isFlushing) this.#endFlush();
    if (!(await this.#shouldStayActive(log, response)) && !this.#isFlushing)
      this.#apply({ kind: 'yielded' });
    // One increment per interval could not catch up before the node drops its log.
    if (isBehind && entries.length > 0) return 0;
    return Math.max(0, fetchedMs + uploadIntervalMs / 2 - clock.now());
  }

  /** Returns false if the stored log no longer ends at `end`. */
  async #upload(
    log: EpochLog,
    end: StoredLogEnd,
    first: NodeResponse,
    signal: AbortSignal,
  ): Promise<boolean> {
    if (await log.isMissing(end)) return false;
    const response = await this.#node.readMoreEntries(first, signal);
    this.#backlog.recordCommitted(response.committed.index);
    const uploaded = await log.upload(end, response, this.#isFlushing, signal);
    if (uploaded !== null) this.#setEnd(log, uploaded);
    return uploaded !== null;
  }

  /** @param storedIndex  is beyond `end` if a restore does not need the entries in between. */
  #setEnd(log: EpochLog, end: StoredLogEnd, storedIndex = end.lastEntry.index): void {
    this.#apply({ kind: 'endVerified', end });
    log.storedIndex = storedIndex;
    this.#backlog.resetStoredIndex(storedIndex);
  }

  async #pause(ms: number): Promise<void> {
    if (ms > 0)
      await pause(
        this.#deps.clock,
        ms,
        this.#interruptAnyWaitController.signal,
        this.#interruptPauseController.signal,
      );
  }
}
