// Copies committed entries to the backup store. It runs beside a node and never slows the node
// down.
import {
  backoffMs,
  ClusterError,
  formatEpoch,
  type Lineage,
  limits,
  must,
  noIndex,
  noTerm,
  sameLineage,
} from '../../base/index.ts';
import { newestVersion } from '../../core/tree/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Clock, Logger } from '../../io/interfaces/index.ts';
import { type BackupProgress, decodeEntry } from '../../protocol/index.ts';
import { UploadBacklog } from './backlog.ts';
import { type BackupStore, readEpochState } from './catalogue.ts';
import { type EntryIdentity, identifyEntry, noHash } from './entries.ts';
import { describeSuccessor, findSuccessor } from './epochs.ts';
import { storeFullCopy, storeSnapshot, toMeta } from './full-copy.ts';
import { ForkError } from './history/fork.ts';
import { enterEpoch } from './history/grants.ts';
import { StoredHistory } from './history/stored-history.ts';
import { hasOnlyCheckpoints, storeIncrement } from './increment.ts';
import { checkStore } from './marker.ts';
import { fullCopyEndName, linkName } from './names.ts';
import { type NodeResponse, NodeView } from './node-view.ts';
import { PeerCopiers } from './peer-copiers.ts';
import { findLatestIncrement, readStoredEnd, type StoredLogEnd } from './stored-end.ts';
import { TakeoverWatch } from './takeover-watch.ts';
import type { CopyReport, NodeLog } from './types.ts';
import { findBootstrapState } from './versions/bootstrap-state.ts';
import { VersionFences } from './versions/fences.ts';
import { readStoredVersions } from './versions/stored-version.ts';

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

const firstByte = { from: 0, bytes: 1 };

const overdueMessage =
  'the store has not confirmed recent writes in time; check the store and the network';

/** The state that starts afresh with each epoch. */
class EpochProgress {
  /** The end of the stored log, or `null` if it must be read from the store. */
  storedLogEnd: StoredLogEnd | null = null;
  /** The first index of the latest known increment. Listings start there. */
  listingStartIndex = 0;
  /** The store is verified to contain every entry up to this index that a restore needs. */
  verifiedStoredIndex = 0;
  /** The node's commit index when it last supplied a full copy. The backlog has no ages up to there. */
  catchUpIndex = 0;
  uploadedDigestIndex = 0;
  /** Set if the store does not accept this epoch. */
  refusal: ForkError | null = null;
}

/**
 * Each node has a copier. The leader's copier uploads, and another takes over if none is active.
 * Each upload first claims a link, so concurrent uploads store the same entries.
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
  #isStopped = false;
  readonly #stopController = new AbortController();
  /** Aborted to interrupt any wait when there is urgent work. */
  #interruptAnyWaitController = new AbortController();
  /** Aborted to interrupt only the pause between rounds. */
  #interruptPauseController = new AbortController();
  /** The epoch being copied, or `null` before the first round. */
  #lineage: Lineage | null = null;
  #history: StoredHistory | null = null;
  #epoch = new EpochProgress();
  /** Replaced whenever that end is read, because earlier fences may not be in the store. */
  #fences = new VersionFences();
  #isActiveCopier = false;
  #nextPeerCheckAtMs = 0;
  #nextStoreCheckAtMs = 0;
  #nextNoteCheckAtMs = 0;
  #storedIndexAtLastListing = -1;
  #isLeader = false;
  #uploadedAtMs = 0;
  #consecutiveFailureCount = 0;
  /** When the current run of failures started. Since then the backlog is unknown. */
  #failingSinceMs: number | null = null;
  #error: ClusterError | null = null;
  #successorCluster: CopyReport['successor'] = null;
  #onFlushed: (() => void) | null = null;

  constructor(deps: CopierDeps) {
    this.#deps = deps;
    this.#node = new NodeView(deps);
    this.#backlog = new UploadBacklog(deps.clock);
    this.#peerCopiers = new PeerCopiers(deps.clock);
    this.#takeoverWatch = new TakeoverWatch({
      clock: deps.clock,
      objectToAnyTakeover: () => this.#pollForSuccessorCluster(),
      peerCheckedAtMs: () =>
        this.#isActiveCopier ? Number.NEGATIVE_INFINITY : this.#peerCopiers.takeoverCheckedAtMs,
      onChecked: (hasFailed) => {
        // The next round hits the same error and reports it.
        if (hasFailed) this.#requestStoreCheck();
        if (this.#isActiveCopier) deps.onReport(this.report());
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
    if (this.#lineage === null || !sameLineage(this.#lineage, progress.lineage)) return;
    this.#peerCopiers.onPeerReport(progress);
    if (progress.active !== null) this.#currentHistory.onPeerUpload();
    if (!this.#isActiveCopier) this.#adoptPeerProgress();
  }

  /** Uploads now instead of at the next interval, unless another copier is active. */
  requestUpload(): void {
    if (!this.#isActiveCopier && this.#peerCopiers.activePeers.length > 0) return;
    this.#isActiveCopier = true;
    this.#interruptPauseController.abort();
  }

  /**
   * Resolves when all of the node's committed entries are stored. Call it after the node has
   * stopped accepting writes.
   */
  flush(): Promise<void> {
    return new Promise((resolve) => {
      this.#onFlushed = resolve;
      this.#isActiveCopier = true;
      this.#interruptAnyWaitController.abort();
    });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#stopController.abort();
    this.#interruptAnyWaitController.abort();
    await this.#loopsFinished;
  }

  #endFlush(): void {
    this.#onFlushed?.();
    this.#onFlushed = null;
  }

  report(): CopyReport {
    const wallMs = this.#epoch.storedLogEnd?.lastEntryWallMs ?? 0;
    const conflict = this.#history?.conflict ?? null;
    const advice = conflict && this.#error instanceof ForkError ? `; ${conflict.next}` : '';
    const error = this.#error && `${this.#error.message}${advice}`;
    return {
      state: this.#state(),
      index: this.#epoch.storedLogEnd?.lastEntry.index ?? 0,
      wallMs: wallMs === 0 ? null : wallMs,
      behindMs: Math.max(this.#backlog.oldestEntryAgeMs, this.#failingForMs, this.#catchUpAgeMs),
      trouble: error ?? (this.#isOverdue ? overdueMessage : null),
      successor: this.#successorCluster,
      conflict: this.#successorCluster === null ? conflict : null,
      isStoreAway: this.#error?.code.startsWith('ERR_STORE_') || this.#takeoverWatch.isStoreSilent,
      progress: this.#progress(),
    };
  }

  #state(): CopyReport['state'] {
    if (this.#successorCluster !== null) return 'stopped';
    if (this.#error !== null) return 'failing';
    if (this.#lineage === null) return 'starting';
    return this.#isActiveCopier ? 'copying' : 'standby';
  }

  #progress(): BackupProgress | null {
    const { address, clock } = this.#deps;
    const [lineage, lastObject] = [this.#lineage, this.#epoch.storedLogEnd?.objectName ?? null];
    if (lineage === null) return null;
    const { successfulCheckStartedAtMs: checkedAtMs } = this.#takeoverWatch;
    const isActive = this.#state() === 'copying' && checkedAtMs !== null && lastObject !== null;
    const active = isActive
      ? { leads: this.#isLeader, checkedAgoMs: Math.ceil(clock.now() - checkedAtMs), lastObject }
      : null;
    return { lineage, address, storedIndex: this.#epoch.verifiedStoredIndex, active };
  }

  /** Committed entries have waited much longer than the interval allows. */
  get #isOverdue(): boolean {
    return (
      this.#backlog.oldestEntryAgeMs >= limits.backupTakeoverMs + this.#deps.uploadIntervalMs / 2
    );
  }

  get #catchUpAgeMs(): number {
    const storedMs = this.#epoch.storedLogEnd?.lastEntryWallMs ?? 0;
    const isCatchingUp = storedMs > 0 && this.#epoch.verifiedStoredIndex < this.#epoch.catchUpIndex;
    return isCatchingUp ? Math.round(this.#deps.wallMs() - storedMs) : 0;
  }

  get #failingForMs(): number {
    const { clock } = this.#deps;
    return Math.round(clock.now() - (this.#failingSinceMs ?? clock.now()));
  }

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
      await this.#checkOpenNote();
      const pauseMs = await (this.#isActiveCopier ? this.#runCopyRound() : this.#runStandbyRound());
      this.#consecutiveFailureCount = 0;
      this.#error = null;
      this.#failingSinceMs = null;
      return pauseMs;
    } catch (error) {
      if (this.#interruptAnyWaitController.signal.aborted) return 0;
      if (!(error instanceof ClusterError)) throw error;
      // A superseded cluster cannot upload, so there is nothing to flush.
      if (this.#successorCluster !== null) this.#endFlush();
      // Reread the store: the last upload may or may not have arrived, and the store may have been
      // replaced.
      this.#epoch.storedLogEnd = null;
      this.#nextStoreCheckAtMs = 0;
      const isNew = this.#error?.message !== error.message;
      this.#error = error;
      this.#failingSinceMs ??= this.#deps.clock.now();
      if (error instanceof ForkError) await this.#onFork(error);
      if (isNew)
        this.#deps.logger.error({ error: this.report().trouble }, 'backup failed, will retry');
      return backoffMs(
        this.#consecutiveFailureCount++,
        limits.backupRetryMsMin,
        limits.backupRetryMsMax,
      );
    }
  }

  async #checkOpenNote(): Promise<void> {
    const nowMs = this.#deps.clock.now();
    if (nowMs < this.#nextNoteCheckAtMs) return;
    this.#nextNoteCheckAtMs = nowMs + limits.backupStandbyPollMs;
    if (await this.#history?.forgetLostNote()) this.#nextStoreCheckAtMs = 0;
  }

  #compareAgainAfterNewFork(): void {
    if (!this.#history?.takeNewFork()) return;
    this.#epoch.storedLogEnd = null;
    this.#isActiveCopier = true;
  }

  async #onFork(error: ForkError): Promise<void> {
    this.#currentHistory.markAsDiverged(error);
    // The node must hold its keys without waiting for the store.
    this.#deps.onReport(this.report());
    await this.#currentHistory.recordFork();
    this.#endFlush();
  }

  get #currentHistory(): StoredHistory {
    return must(this.#history, 'the epoch must be registered');
  }

  // --- choosing the active copier ---

  async #runStandbyRound(): Promise<number> {
    const response = await this.#node.readStatus(this.#interruptAnyWaitController.signal);
    // The node may have just started. Poll again soon so that its first writes are copied in time.
    if (response === null) return this.#deps.uploadIntervalMs / 2;
    await this.#registerEpochAndCheckStore(response);
    if (!response.leads) {
      this.#backlog.recordCommitted(response.committed.index);
      await this.#updateBacklogFromPeersOrStore(response.lineage);
      if (this.#isActiveCopier) return 0;
      if (!this.#isOverdue) return limits.backupStandbyPollMs;
      const behindMs = this.#backlog.oldestEntryAgeMs;
      this.#deps.logger.info(
        { behindMs },
        'no other node is copying; this node takes over the backup',
      );
    }
    this.#isActiveCopier = true;
    return 0;
  }

  /**
   * Finds out what other copiers have stored. Prefers their reports, because a listing costs as
   * much as an upload.
   */
  async #updateBacklogFromPeersOrStore(lineage: Lineage): Promise<void> {
    await this.#peerCopiers.dropStaleAndProbeSharedStore(this.#deps.store);
    if (this.#adoptPeerProgress() || this.#backlog.isEmpty) return;
    const latest = await findLatestIncrement(this.#deps, lineage, this.#epoch.listingStartIndex);
    if (latest === null) return;
    this.#epoch.listingStartIndex = latest.firstIndex;
    this.#backlog.recordStored(latest.lastIndex);
  }

  /**
   * Adopts the progress that other nodes' active copiers have reported. Returns false if there are
   * none.
   */
  #adoptPeerProgress(): boolean {
    const { activePeers } = this.#peerCopiers;
    for (const { storedIndex } of activePeers) this.#backlog.recordStored(storedIndex);
    return activePeers.length > 0;
  }

  /**
   * Returns true if this copier should stay active. A follower's copier stays active only while no
   * other copier is making progress.
   */
  async #shouldStayActive({ lineage, leads }: NodeResponse): Promise<boolean> {
    const { clock, uploadIntervalMs, store } = this.#deps;
    if (leads || this.#onFlushed !== null || clock.now() < this.#nextPeerCheckAtMs) return true;
    this.#nextPeerCheckAtMs = clock.now() + limits.backupTakeoverMs;
    // After one interval, any other active copier has stored more than this one.
    await this.#pause(uploadIntervalMs);
    await this.#peerCopiers.dropStaleAndProbeSharedStore(store);
    const leader = this.#peerCopiers.activePeers.find((peer) => peer.isLeader);
    if (leader !== undefined) return leader.storedIndex < this.#epoch.verifiedStoredIndex;
    const index = this.#epoch.storedLogEnd?.lastEntry.index ?? 0;
    if (index === this.#storedIndexAtLastListing) return true;
    this.#storedIndexAtLastListing = index;
    const latest = await findLatestIncrement(this.#deps, lineage, this.#epoch.listingStartIndex);
    return latest === null || latest.lastIndex <= index;
  }

  #setStoredEnd(end: StoredLogEnd): void {
    this.#epoch.storedLogEnd = end;
    this.#epoch.verifiedStoredIndex = end.lastEntry.index;
    this.#backlog.resetStoredIndex(end.lastEntry.index);
  }

  // --- epochs ---

  async #pollForSuccessorCluster(): Promise<boolean> {
    const lineage = this.#lineage;
    if (lineage === null || this.#successorCluster !== null) return false;
    // If another cluster has replaced this one, the next check of the store reports it in
    // `#registerEpochAndCheckStore`.
    if ((await findSuccessor(this.#deps, lineage, this.#currentHistory.settledEpochs)) !== null)
      this.#requestStoreCheck();
    return true;
  }

  #requestStoreCheck(): void {
    this.#nextStoreCheckAtMs = 0;
    if (this.#error === null) this.#interruptPauseController.abort();
  }

  /**
   * Registers the node's epoch in the store. @throws ERR_STORE_REFUSED if the cluster has a
   * successor; ForkError if the store does not accept the epoch.
   */
  async #registerEpochAndCheckStore({ clusterName, leads, lineage }: NodeResponse): Promise<void> {
    this.#isLeader = leads;
    const nowMs = this.#deps.clock.now();
    const isKnown = this.#lineage !== null && sameLineage(this.#lineage, lineage);
    if (isKnown && nowMs < this.#nextStoreCheckAtMs) return;
    // Recheck periodically, because a directory may have been unmounted.
    const { holdsClaims } = await checkStore(this.#deps);
    const wasRefused = isKnown && this.#epoch.refusal !== null;
    // The store may have been replaced by one that has no record of this cluster.
    if (!isKnown || wasRefused || (await readEpochState(this.#deps, lineage)) !== 'begun') {
      const { address, node } = this.#deps;
      const refusal = await enterEpoch(this.#deps, { address, clusterName, lineage }, () =>
        node.readEpochStart({ signal: this.#interruptAnyWaitController.signal }),
      );
      if (!wasRefused || refusal === null) {
        if (!isKnown && this.#lineage !== null) this.#backlog.clear();
        this.#peerCopiers.clear();
        this.#lineage = lineage;
        this.#epoch = new EpochProgress();
        const about = { node: this.#node, lineage, clusterName, holdsClaims };
        this.#history = new StoredHistory({ ...this.#deps, ...about });
      }
      if (refusal !== null && !wasRefused) {
        const reason = `the store does not accept epoch ${formatEpoch(lineage)}: ${refusal.reason}`;
        this.#epoch.refusal = new ForkError({ index: noIndex, term: noTerm }, reason);
        this.#currentHistory.markAsDiverged(this.#epoch.refusal);
        this.#currentHistory.settledEpochs.openNote = refusal.openNote;
      }
    }
    const end = this.#epoch.storedLogEnd;
    if (end !== null && !(await this.#isStillStoredEnd(lineage, end)))
      this.#epoch.storedLogEnd = null;
    const isRoutine = this.#nextStoreCheckAtMs > 0 && this.#epoch.storedLogEnd !== null;
    this.#nextStoreCheckAtMs = nowMs + limits.backupStoreCheckMs;
    // The active copier's takeover watch has just done the rest.
    if (isRoutine) return;
    this.#successorCluster = await describeSuccessor(
      this.#deps,
      clusterName,
      lineage,
      this.#currentHistory.settledEpochs,
    );
    if (this.#successorCluster !== null)
      throw new ClusterError('ERR_STORE_REFUSED', this.#successorCluster.why);
    if (this.#epoch.refusal !== null) throw this.#epoch.refusal;
  }

  // --- copying ---

  async #runCopyRound(): Promise<number> {
    const { clock, uploadIntervalMs } = this.#deps;
    const { signal } = this.#interruptAnyWaitController;
    const end = this.#epoch.storedLogEnd ?? (await this.#loadAndVerifyStoredEnd());
    if (typeof end === 'number') return end;
    const isFlushing = this.#onFlushed !== null;
    const response = await this.#node.readEntriesAfter(
      end.lastEntry,
      isFlushing ? 0 : limits.backupCheckMs,
      signal,
    );
    if (response === null) {
      this.#epoch.storedLogEnd = null;
      return 0;
    }
    await this.#registerEpochAndCheckStore(response);
    // The store was replaced.
    if (this.#epoch.storedLogEnd === null) return 0;
    const fetchedMs = clock.now();
    if (response.outcome === 'diverged') throw new ForkError(end.lastEntry);
    if (response.outcome === 'compacted') {
      this.#epoch.catchUpIndex = response.committed.index;
      await this.#storeSnapshot(response);
      return 0;
    }
    // The node has restarted, and is replaying its log.
    if (response.committed.index < end.lastEntry.index) return this.#giveWay(response);
    this.#backlog.recordCommitted(response.committed.index);
    const mayDefer = !isFlushing && fetchedMs - this.#uploadedAtMs < limits.backupCheckpointsMs;
    if (mayDefer && hasOnlyCheckpoints(response)) {
      this.#epoch.verifiedStoredIndex = response.committed.index;
      this.#backlog.recordStored(response.committed.index);
    } else if (response.entries.length > 0) {
      if (await this.#isLastObjectMissing(end)) {
        this.#epoch.storedLogEnd = null;
        this.#nextStoreCheckAtMs = 0;
        return 0;
      }
      if (!(await this.#upload(end, await this.#node.readMoreEntries(response, signal)))) {
        this.#epoch.storedLogEnd = null;
        this.#nextStoreCheckAtMs = 0;
        return limits.backupRetryMsMin;
      }
    } else this.#setStoredEnd(end);
    this.#currentHistory.markAsOwn();
    if (isFlushing) {
      if (response.committed.index > (this.#epoch.storedLogEnd?.lastEntry.index ?? 0)) return 0;
      this.#endFlush();
    }
    if (!(await this.#shouldStayActive(response)) && this.#onFlushed === null) {
      this.#isActiveCopier = false;
      this.#epoch.storedLogEnd = null;
    }
    // One increment per interval could not catch up before the node drops its log.
    if (this.#epoch.verifiedStoredIndex < response.committed.index && response.entries.length > 0)
      return 0;
    return Math.max(0, fetchedMs + uploadIntervalMs / 2 - clock.now());
  }

  /**
   * Returns true if the last stored object has disappeared, as after a rollback of the store.
   * Further uploads would leave a gap.
   */
  async #isLastObjectMissing({ objectName }: StoredLogEnd): Promise<boolean> {
    const { store } = this.#deps;
    if (objectName === null || (await store.read(objectName, firstByte)) !== null) return false;
    this.#currentHistory.forgetClaims();
    return true;
  }

  /** This is how an idle cluster notices that another one has continued the stored log. */
  async #isStillStoredEnd(lineage: Lineage, end: StoredLogEnd): Promise<boolean> {
    if (await this.#isLastObjectMissing(end)) return false;
    const next = linkName(lineage, end.lastEntry.index + 1);
    return (await this.#deps.store.read(next, firstByte)) === null;
  }

  /** Ends a round in which the node has nothing to add to the store. @returns the delay until the next. */
  #giveWay({ leads }: NodeResponse): number {
    this.#epoch.storedLogEnd = null;
    this.#endFlush();
    if (!leads && !this.#currentHistory.hasDiverged) this.#isActiveCopier = false;
    return limits.backupCheckMs;
  }

  /** Reads the end of the stored log and checks that the node's log continues it. Otherwise returns the delay until the next round. */
  async #loadAndVerifyStoredEnd(): Promise<StoredLogEnd | number> {
    const { signal } = this.#interruptAnyWaitController;
    const nodeState = await this.#node.readStatus(signal);
    if (nodeState === null) return this.#deps.uploadIntervalMs / 2;
    await this.#registerEpochAndCheckStore(nodeState);
    this.#compareAgainAfterNewFork();
    const end = await readStoredEnd(this.#deps, nodeState.lineage, nodeState.committed.index);
    // A stopping node that is behind the store has nothing to copy, and may have no majority to ask.
    const isDone = this.#onFlushed !== null && nodeState.committed.index < end.lastEntry.index;
    const { verifiedStoredIndex } = this.#epoch;
    if (
      isDone ||
      !(await this.#currentHistory.isContinuedBy(nodeState, end, verifiedStoredIndex, signal))
    )
      return this.#giveWay(nodeState);
    const { digests, lineage } = nodeState;
    this.#fences = new VersionFences(
      digests.some(({ version }) => version === newestVersion)
        ? digests
        : await readStoredVersions(this.#deps, lineage, end.lastEntry.index),
    );
    this.#setStoredEnd(end);
    return end;
  }

  /** Returns false if the stored end must be read again, because another copier is ahead or the store has changed. */
  async #upload(end: StoredLogEnd, own: NodeResponse): Promise<boolean> {
    const response = await this.#currentHistory.linkEntries(
      own,
      end.lastEntry.index,
      this.#onFlushed !== null,
      this.#interruptAnyWaitController.signal,
    );
    if (response === null) return false;
    if (end.lastEntry.index === 0 && (await this.#storeBootstrapState(response))) return true;
    const clocks = this.#node.trimAndGetClockPairsFrom(
      decodeEntry(response.entries[0] as Uint8Array).time,
    );
    const agreed = response.digests.filter(
      (digest) => digest.index > this.#epoch.uploadedDigestIndex,
    );
    const digests = this.#fences.addTo(agreed, response.entries);
    this.#backlog.recordCommitted(response.committed.index);
    const uploaded = await storeIncrement(this.#deps, end, { ...response, digests }, clocks);
    // A rollback of the store during the upload leaves a gap before it.
    if (await this.#isLastObjectMissing(end)) return false;
    this.#setStoredEnd(uploaded);
    this.#uploadedAtMs = this.#deps.clock.now();
    this.#epoch.listingStartIndex = end.lastEntry.index + 1;
    this.#epoch.uploadedDigestIndex = Math.max(
      this.#epoch.uploadedDigestIndex,
      ...agreed.map((digest) => digest.index),
    );
    return true;
  }

  /** Starts the backup with a full copy, if the cluster's behaviour version needs that. */
  async #storeBootstrapState({ committed, entries, lineage }: NodeResponse): Promise<boolean> {
    const state = findBootstrapState(entries);
    if (state === null) return false;
    this.#epoch.catchUpIndex = committed.index;
    const lastEntry = identifyEntry(entries[state.appliedIndex - 1] as Uint8Array);
    const wallMs = await this.#node.dateState(
      toMeta(state),
      this.#interruptAnyWaitController.signal,
    );
    const origin = { wallMs, entryHash: lastEntry.hash, isRestored: false };
    this.#setFullCopyAsEnd(
      await storeFullCopy(this.#deps, lineage, state, origin),
      lastEntry,
      wallMs,
    );
    return true;
  }

  /**
   * Stores a full copy because the node has compacted the next entries. States in the gap cannot be
   * restored, but all later ones can.
   */
  async #storeSnapshot(nodeState: NodeResponse): Promise<void> {
    const { logger } = this.#deps;
    const { signal } = this.#interruptAnyWaitController;
    const { pieces } = await this.#node.openSnapshot(signal);
    const after = this.#epoch.storedLogEnd?.lastEntry.index ?? 0;
    const earliestMs = this.#epoch.storedLogEnd?.lastEntryWallMs ?? 0;
    const stored = await storeSnapshot(this.#deps, nodeState.lineage, pieces, async (meta) => {
      await this.#currentHistory.linkFullCopy(nodeState, after, meta, signal);
      return Math.max(earliestMs, await this.#node.dateState(meta, signal));
    });
    const { index, term } = stored.meta;
    logger.info(
      { after, index },
      'the log after the last upload was compacted; stored a full copy instead',
    );
    this.#setFullCopyAsEnd(stored.name, { index, term, hash: noHash }, stored.wallMs);
  }

  #setFullCopyAsEnd(name: string, lastEntry: EntryIdentity, wallMs: number): void {
    this.#setStoredEnd({
      lastEntry,
      secondToLastEntry: lastEntry,
      lastEntryWallMs: wallMs,
      objectName: fullCopyEndName(name),
    });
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
