// Copies committed entries to the backup store. It runs beside a node and never slows the node
// down.
import {
  backoffMs,
  ClusterError,
  type Lineage,
  limits,
  logIndex,
  sameLineage,
} from '../../base/index.ts';
import { newestVersion } from '../../core/tree/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Clock, Logger } from '../../io/interfaces/index.ts';
import { type BackupProgress, decodeEntry } from '../../protocol/index.ts';
import { UploadBacklog } from './backlog.ts';
import { type BackupStore, readEpochState } from './catalogue.ts';
import { type EntryIdentity, identifyEntry, noHash } from './entries.ts';
import { describeSuccessor, enterEpoch, findSuccessor, type SettledEpochs } from './epochs.ts';
import { checkNoFork, forkError } from './fork.ts';
import { storeFullCopy, storeSnapshot, toMeta } from './full-copy.ts';
import { hasOnlyCheckpoints, storeIncrement } from './increment.ts';
import { checkStore } from './marker.ts';
import { fullCopyEndName } from './names.ts';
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

const overdueMessage =
  'the store has not confirmed recent writes in time; check the store and the network';

/** The state that starts afresh with each epoch. */
class EpochProgress {
  readonly settledEpochs: SettledEpochs;
  /** The end of the stored log, or `null` if it must be read from the store. */
  storedLogEnd: StoredLogEnd | null = null;
  /** The first index of the latest known increment. Listings start there. */
  listingStartIndex = 0;
  /** The store is verified to contain every entry up to this index that a restore needs. */
  verifiedStoredIndex = 0;
  /** The node's commit index when it last supplied a full copy. The backlog has no ages up to there. */
  catchUpIndex = 0;
  uploadedDigestIndex = 0;

  constructor(epoch: number) {
    this.settledEpochs = { throughEpoch: epoch };
  }
}

/**
 * Each node has a copier. The leader's copier uploads, and another takes over if none is active.
 * Concurrent uploads are harmless because they store the same data.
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
  #epoch = new EpochProgress(0);
  /** Replaced whenever that end is read, because earlier fences may not be in the store. */
  #fences = new VersionFences();
  #isActiveCopier = false;
  #nextPeerCheckAtMs = 0;
  #nextStoreCheckAtMs = 0;
  #storedIndexAtLastListing = -1;
  #isLeader = false;
  #uploadedAtMs = 0;
  #consecutiveFailureCount = 0;
  /** When the current run of failures started. Since then the backlog is unknown. */
  #failingSinceMs: number | null = null;
  #error: string | null = null;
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
    return {
      state: this.#state(),
      index: this.#epoch.storedLogEnd?.lastEntry.index ?? 0,
      wallMs: wallMs === 0 ? null : wallMs,
      behindMs: Math.max(this.#backlog.oldestEntryAgeMs, this.#failingForMs, this.#catchUpAgeMs),
      trouble: this.#error ?? (this.#isOverdue ? overdueMessage : null),
      successor: this.#successorCluster,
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
    try {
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
      if (this.#error !== error.message) {
        this.#deps.logger.error({ error: error.message }, 'backup failed, will retry');
      }
      this.#error = error.message;
      this.#failingSinceMs ??= this.#deps.clock.now();
      return backoffMs(
        this.#consecutiveFailureCount++,
        limits.backupRetryMsMin,
        limits.backupRetryMsMax,
      );
    }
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

  /**
   * Records the end of the stored log. Stored entries beyond `committed` are not verified yet and
   * may belong to a forked history.
   */
  #setStoredEnd(end: StoredLogEnd, committed: number = end.lastEntry.index): void {
    this.#epoch.storedLogEnd = end;
    this.#epoch.verifiedStoredIndex = Math.min(end.lastEntry.index, committed);
    this.#backlog.resetStoredIndex(end.lastEntry.index);
  }

  // --- epochs ---

  async #pollForSuccessorCluster(): Promise<boolean> {
    const lineage = this.#lineage;
    if (lineage === null || this.#successorCluster !== null) return false;
    // If another cluster has replaced this one, the next check of the store reports it in
    // `#registerEpochAndCheckStore`.
    if ((await findSuccessor(this.#deps, lineage, this.#epoch.settledEpochs)) !== null)
      this.#requestStoreCheck();
    return true;
  }

  #requestStoreCheck(): void {
    this.#nextStoreCheckAtMs = 0;
    if (this.#error === null) this.#interruptPauseController.abort();
  }

  /**
   * Registers the node's epoch in the store. @throws ERR_STORE_REFUSED if the cluster has a
   * successor.
   */
  async #registerEpochAndCheckStore({ clusterName, leads, lineage }: NodeResponse): Promise<void> {
    this.#isLeader = leads;
    const nowMs = this.#deps.clock.now();
    const isKnown = this.#lineage !== null && sameLineage(this.#lineage, lineage);
    if (isKnown && nowMs < this.#nextStoreCheckAtMs) return;
    // Recheck periodically, because a directory may have been unmounted.
    await checkStore(this.#deps);
    // The store may have been replaced by one that has no record of this cluster.
    if (!isKnown || (await readEpochState(this.#deps, lineage)) !== 'begun') {
      const { address } = this.#deps;
      // Only a restore needs to record how far earlier epochs got. This epoch already exists, and
      // its objects show its progress.
      await enterEpoch(this.#deps, {
        clusterName,
        lineage,
        index: logIndex(0),
        revision: 0,
        address,
        // The epoch is already running, so no other copier may abandon the claim.
        isForced: true,
      });
      if (!isKnown && this.#lineage !== null) this.#backlog.clear();
      this.#peerCopiers.clear();
      this.#lineage = lineage;
      this.#epoch = new EpochProgress(lineage.epoch);
    }
    if (
      this.#epoch.storedLogEnd !== null &&
      (await this.#isLastObjectMissing(this.#epoch.storedLogEnd))
    )
      this.#epoch.storedLogEnd = null;
    this.#nextStoreCheckAtMs = nowMs + limits.backupStoreCheckMs;
    this.#successorCluster = await describeSuccessor(
      this.#deps,
      clusterName,
      lineage,
      this.#epoch.settledEpochs,
    );
    if (this.#successorCluster === null) return;
    throw new ClusterError('ERR_STORE_REFUSED', this.#successorCluster.why);
  }

  // --- copying ---

  async #runCopyRound(): Promise<number> {
    const { clock, uploadIntervalMs } = this.#deps;
    const { signal } = this.#interruptAnyWaitController;
    const end = this.#epoch.storedLogEnd ?? (await this.#loadAndVerifyStoredEnd());
    if (end === null) return uploadIntervalMs / 2;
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
    if (response.outcome === 'diverged') throw forkError(this.#deps, end.lastEntry, response);
    if (response.outcome === 'compacted') {
      this.#epoch.catchUpIndex = response.committed.index;
      await this.#storeSnapshot(response.lineage);
      return 0;
    }
    // The node is behind the store, or all data directories were rolled back. The node cannot check
    // stored entries that it does not have, so check for a forked history here.
    if (response.committed.index < end.lastEntry.index) await this.#checkNoFork(response, end);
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
      await this.#upload(end, await this.#node.readMoreEntries(response, signal));
    } else this.#setStoredEnd(end, response.committed.index);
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
    return objectName !== null && (await store.read(objectName, { from: 0, bytes: 1 })) === null;
  }

  /** Reads the end of the stored log and checks that the node's log continues it. */
  async #loadAndVerifyStoredEnd(): Promise<StoredLogEnd | null> {
    const { signal } = this.#interruptAnyWaitController;
    const nodeState = await this.#node.readStatus(signal);
    if (nodeState === null) return null;
    await this.#registerEpochAndCheckStore(nodeState);
    const end = await readStoredEnd(this.#deps, nodeState.lineage, nodeState.committed.index);
    await this.#checkNoFork(nodeState, end);
    const { digests, lineage } = nodeState;
    this.#fences = new VersionFences(
      digests.some(({ version }) => version === newestVersion)
        ? digests
        : await readStoredVersions(this.#deps, lineage, end.lastEntry.index),
    );
    this.#setStoredEnd(end, nodeState.committed.index);
    return end;
  }

  async #checkNoFork(nodeState: NodeResponse, end: StoredLogEnd): Promise<void> {
    // A stopping node that is behind the store has nothing to copy, and no time for a full listing.
    if (nodeState.committed.index < end.lastEntry.index && this.#onFlushed !== null) return;
    await checkNoFork(
      this.#deps,
      this.#node,
      nodeState,
      end,
      this.#interruptAnyWaitController.signal,
    );
  }

  async #upload(end: StoredLogEnd, response: NodeResponse): Promise<void> {
    if (end.lastEntry.index === 0 && (await this.#storeBootstrapState(response))) return;
    const clocks = this.#node.trimAndGetClockPairsFrom(
      decodeEntry(response.entries[0] as Uint8Array).time,
    );
    const agreed = response.digests.filter(
      (digest) => digest.index > this.#epoch.uploadedDigestIndex,
    );
    const digests = this.#fences.addTo(agreed, response.entries);
    this.#backlog.recordCommitted(response.committed.index);
    this.#setStoredEnd(await storeIncrement(this.#deps, end, { ...response, digests }, clocks));
    this.#uploadedAtMs = this.#deps.clock.now();
    this.#epoch.listingStartIndex = end.lastEntry.index + 1;
    this.#epoch.uploadedDigestIndex = Math.max(
      this.#epoch.uploadedDigestIndex,
      ...agreed.map((digest) => digest.index),
    );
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
  async #storeSnapshot(lineage: Lineage): Promise<void> {
    const { logger } = this.#deps;
    const { signal } = this.#interruptAnyWaitController;
    const { pieces } = await this.#node.openSnapshot(signal);
    const earliestMs = this.#epoch.storedLogEnd?.lastEntryWallMs ?? 0;
    const stored = await storeSnapshot(this.#deps, lineage, pieces, async (meta) =>
      Math.max(earliestMs, await this.#node.dateState(meta, signal)),
    );
    const { index, term } = stored.meta;
    const after = this.#epoch.storedLogEnd?.lastEntry.index ?? 0;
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
