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
import { pause } from '../../io/async/index.ts';
import type { Clock, Logger } from '../../io/interfaces/index.ts';
import { type BackupProgress, decodeEntry } from '../../protocol/index.ts';
import { Backlog } from './backlog.ts';
import { type BackupStore, readEpochState } from './catalogue.ts';
import { noHash } from './entries.ts';
import { describeSuccessor, enterEpoch, findSuccessor, type SettledEpochs } from './epochs.ts';
import { checkNoFork, forkError } from './fork.ts';
import { storeFullCopy } from './full-copy.ts';
import { hasOnlyCheckpoints, storeIncrement } from './increment.ts';
import { checkStore } from './marker.ts';
import { endName } from './names.ts';
import { type NodeResponse, NodeView } from './node-view.ts';
import { PeerCopiers } from './peer-copiers.ts';
import { findLatestIncrement, readStoredEnd, type StoredEnd } from './stored-end.ts';
import { TakeoverWatch } from './takeover-watch.ts';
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
  readonly everyMs: number;
  /** The node's address, for display. */
  readonly address: string;
  /** Called with each new report. */
  readonly onReport: (report: CopyReport) => void;
};

const overdueMessage =
  'the store has not confirmed recent writes in time; check the store and the network';

/**
 * Each node has a copier. The leader's copier uploads, and another takes over if none is active.
 * Concurrent uploads are harmless because they store the same data.
 *
 * Nothing is queued in memory: after a failed upload the entries are requested from the node again.
 */
export class Copier {
  readonly #deps: CopierDeps;
  readonly #node: NodeView;
  readonly #backlog: Backlog;
  readonly #peers: PeerCopiers;
  readonly #takeovers: TakeoverWatch;
  #running: Promise<void> | null = null;
  #isStopped = false;
  readonly #lifetime = new AbortController();
  /** Aborted to interrupt any wait when there is urgent work. */
  #expedite = new AbortController();
  /** Aborted to interrupt only the pause between rounds. */
  #wake = new AbortController();
  /** The epoch being copied, or `null` before the first round. */
  #lineage: Lineage | null = null;
  #past: SettledEpochs = { epoch: 0 };
  /** The end of the stored log, or `null` if it must be read from the store. */
  #end: StoredEnd | null = null;
  #isCopying = false;
  /** The first index of the latest known increment. Listings start there. */
  #knownFrom = 0;
  #peerCheckDueMs = 0;
  #storeCheckDueMs = 0;
  #listedAtIndex = -1;
  #leads = false;
  /** The store is verified to contain every entry up to this index that a restore needs. */
  #storedIndex = 0;
  #uploadedAtMs = 0;
  #digestIndex = 0;
  #failures = 0;
  /** When the current run of failures started. Since then the backlog is unknown. */
  #failingSinceMs: number | null = null;
  #error: string | null = null;
  #successor: CopyReport['successor'] = null;
  #onFlushed: (() => void) | null = null;

  constructor(deps: CopierDeps) {
    this.#deps = deps;
    this.#node = new NodeView(deps.node);
    this.#backlog = new Backlog(deps.clock);
    this.#peers = new PeerCopiers(deps.clock);
    this.#takeovers = new TakeoverWatch({
      clock: deps.clock,
      check: () => this.#checkTakeover(),
      peerCheckedAtMs: () => (this.#isCopying ? Number.NEGATIVE_INFINITY : this.#peers.checkedAtMs),
      checked: (hasFailed) => {
        // The next round hits the same error and reports it.
        if (hasFailed) this.#checkStoreNow();
        if (this.#isCopying) deps.onReport(this.report());
      },
    });
  }

  start(): void {
    this.#running ??= Promise.all([
      this.#run(),
      this.#monitor(),
      this.#takeovers.run(this.#lifetime.signal),
    ]).then(() => {});
  }

  /** Handles a report from another member's copier. */
  peerReported(progress: BackupProgress): void {
    if (this.#lineage === null || !sameLineage(this.#lineage, progress.lineage)) return;
    this.#peers.reported(progress);
    if (!this.#isCopying) this.#followPeers();
  }

  /** Uploads now instead of at the next interval, unless another copier is active. */
  expedite(): void {
    if (!this.#isCopying && this.#peers.active.length > 0) return;
    this.#isCopying = true;
    this.#wake.abort();
  }

  /**
   * Resolves when all of the node's committed entries are stored. Call it after the node has
   * stopped accepting writes.
   */
  flush(): Promise<void> {
    return new Promise((resolve) => {
      this.#onFlushed = resolve;
      this.#isCopying = true;
      this.#expedite.abort();
    });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#lifetime.abort();
    this.#expedite.abort();
    await this.#running;
  }

  #endFlush(): void {
    this.#onFlushed?.();
    this.#onFlushed = null;
  }

  report(): CopyReport {
    const wallMs = this.#end?.wallMs ?? 0;
    return {
      state: this.#state(),
      index: this.#end?.place.index ?? 0,
      wallMs: wallMs === 0 ? null : wallMs,
      behindMs: Math.max(this.#backlog.ageMs, this.#failingMs),
      trouble: this.#error ?? (this.#isOverdue ? overdueMessage : null),
      successor: this.#successor,
      progress: this.#progress(),
    };
  }

  #state(): CopyReport['state'] {
    if (this.#successor !== null) return 'stopped';
    if (this.#error !== null) return 'failing';
    if (this.#lineage === null) return 'starting';
    return this.#isCopying ? 'copying' : 'standby';
  }

  #progress(): BackupProgress | null {
    const { address, clock } = this.#deps;
    const [lineage, lastObject] = [this.#lineage, this.#end?.name ?? null];
    if (lineage === null) return null;
    const { checkedAtMs } = this.#takeovers;
    const isActive = this.#state() === 'copying' && checkedAtMs !== null && lastObject !== null;
    const active = isActive
      ? { leads: this.#leads, checkedAgoMs: Math.ceil(clock.now() - checkedAtMs), lastObject }
      : null;
    return { lineage, address, storedIndex: this.#storedIndex, active };
  }

  /** Committed entries have waited much longer than the interval allows. */
  get #isOverdue(): boolean {
    return this.#backlog.ageMs >= limits.backupTakeoverMs + this.#deps.everyMs / 2;
  }

  get #failingMs(): number {
    const { clock } = this.#deps;
    return Math.round(clock.now() - (this.#failingSinceMs ?? clock.now()));
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      this.#expedite = new AbortController();
      this.#wake = new AbortController();
      const pauseMs = await this.#round();
      this.#deps.onReport(this.report());
      await this.#pause(pauseMs);
    }
  }

  /**
   * Reports the copier's status independently of the copy loop, which blocks while the store hangs.
   */
  async #monitor(): Promise<void> {
    const { clock, node, onReport } = this.#deps;
    const { signal } = this.#lifetime;
    const view = new NodeView(node);
    while (!this.#isStopped) {
      await pause(clock, limits.backupCheckMs, signal);
      try {
        const response = await view.status(signal);
        if (response !== null) this.#backlog.committed(response.committed.index);
      } catch (error) {
        // The copy loop reports an unreachable node, so ignore that error here.
        if (!(error instanceof ClusterError)) throw error;
      }
      if (!this.#isStopped) onReport(this.report());
    }
  }

  /** Runs one round of the copy loop. @returns the delay until the next round, in ms. */
  async #round(): Promise<number> {
    try {
      const pauseMs = await (this.#isCopying ? this.#copy() : this.#standBy());
      this.#failures = 0;
      this.#error = null;
      this.#failingSinceMs = null;
      return pauseMs;
    } catch (error) {
      if (this.#expedite.signal.aborted) return 0;
      if (!(error instanceof ClusterError)) throw error;
      // A superseded cluster cannot upload, so there is nothing to flush.
      if (this.#successor !== null) this.#endFlush();
      // Reread the store: the last upload may or may not have arrived, and the store may have been
      // replaced.
      this.#end = null;
      this.#storeCheckDueMs = 0;
      if (this.#error !== error.message) {
        this.#deps.logger.error({ error: error.message }, 'backup failed, will retry');
      }
      this.#error = error.message;
      this.#failingSinceMs ??= this.#deps.clock.now();
      return backoffMs(this.#failures++, limits.backupRetryMsMin, limits.backupRetryMsMax);
    }
  }

  // --- choosing the active copier ---

  async #standBy(): Promise<number> {
    const response = await this.#node.status(this.#expedite.signal);
    // The node may have just started. Poll again soon so that its first writes are copied in time.
    if (response === null) return this.#deps.everyMs / 2;
    await this.#enterEpoch(response);
    if (!response.leads) {
      this.#backlog.committed(response.committed.index);
      await this.#refreshStoredIndex(response.lineage);
      if (this.#isCopying) return 0;
      if (!this.#isOverdue) return limits.backupStandbyPollMs;
      const behindMs = this.#backlog.ageMs;
      this.#deps.logger.info(
        { behindMs },
        'no other node is copying; this node takes over the backup',
      );
    }
    this.#isCopying = true;
    return 0;
  }

  /**
   * Finds out what other copiers have stored. Prefers their reports, because a listing costs as
   * much as an upload.
   */
  async #refreshStoredIndex(lineage: Lineage): Promise<void> {
    await this.#peers.verify(this.#deps.store);
    if (this.#followPeers() || this.#backlog.isEmpty) return;
    const latest = await findLatestIncrement(this.#deps, lineage, this.#knownFrom);
    if (latest === null) return;
    this.#knownFrom = latest.first;
    this.#backlog.stored(latest.last);
  }

  /**
   * Adopts the progress that other nodes' active copiers have reported. Returns false if there are
   * none.
   */
  #followPeers(): boolean {
    const { active } = this.#peers;
    for (const { storedIndex } of active) this.#backlog.stored(storedIndex);
    return active.length > 0;
  }

  /**
   * Returns true if this copier should stay active. A follower's copier stays active only while no
   * other copier is making progress.
   */
  async #isNeeded({ lineage, leads }: NodeResponse): Promise<boolean> {
    const { clock, everyMs, store } = this.#deps;
    if (leads || this.#onFlushed !== null || clock.now() < this.#peerCheckDueMs) return true;
    this.#peerCheckDueMs = clock.now() + limits.backupTakeoverMs;
    // After one interval, any other active copier has stored more than this one.
    await this.#pause(everyMs);
    await this.#peers.verify(store);
    const leader = this.#peers.active.find((peer) => peer.leads);
    if (leader !== undefined) return leader.storedIndex < this.#storedIndex;
    const index = this.#end?.place.index ?? 0;
    if (index === this.#listedAtIndex) return true;
    this.#listedAtIndex = index;
    const latest = await findLatestIncrement(this.#deps, lineage, this.#knownFrom);
    return latest === null || latest.last <= index;
  }

  /**
   * Records the end of the stored log. Stored entries beyond `committed` are not verified yet and
   * may belong to a forked history.
   */
  #setStoredEnd(end: StoredEnd, committed: number = end.place.index): void {
    this.#end = end;
    this.#storedIndex = Math.min(end.place.index, committed);
    this.#backlog.endsAt(end.place.index);
  }

  // --- epochs ---

  async #checkTakeover(): Promise<boolean> {
    const lineage = this.#lineage;
    if (lineage === null || this.#successor !== null) return false;
    // If another cluster has replaced this one, the next check of the store reports it in
    // `#enterEpoch`.
    if ((await findSuccessor(this.#deps, lineage, this.#past)) !== null) this.#checkStoreNow();
    return true;
  }

  #checkStoreNow(): void {
    this.#storeCheckDueMs = 0;
    if (this.#error === null) this.#wake.abort();
  }

  /**
   * Registers the node's epoch in the store. @throws ERR_STORE_REFUSED if the cluster has a
   * successor.
   */
  async #enterEpoch({ clusterName, leads, lineage }: NodeResponse): Promise<void> {
    this.#leads = leads;
    const nowMs = this.#deps.clock.now();
    const isKnown = this.#lineage !== null && sameLineage(this.#lineage, lineage);
    if (isKnown && nowMs < this.#storeCheckDueMs) return;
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
      this.#peers.clear();
      this.#storedIndex = 0;
      this.#lineage = lineage;
      this.#past = { epoch: lineage.epoch };
      this.#end = null;
      this.#knownFrom = 0;
      this.#digestIndex = 0;
    }
    if (this.#end !== null && (await this.#isLastObjectMissing(this.#end))) this.#end = null;
    this.#storeCheckDueMs = nowMs + limits.backupStoreCheckMs;
    this.#successor = await describeSuccessor(this.#deps, clusterName, lineage, this.#past);
    if (this.#successor === null) return;
    throw new ClusterError('ERR_STORE_REFUSED', this.#successor.why);
  }

  // --- copying ---

  async #copy(): Promise<number> {
    const { clock, everyMs } = this.#deps;
    const { signal } = this.#expedite;
    const end = this.#end ?? (await this.#resume());
    if (end === null) return everyMs / 2;
    const isFlushing = this.#onFlushed !== null;
    const response = await this.#node.after(
      end.place,
      isFlushing ? 0 : limits.backupCheckMs,
      signal,
    );
    if (response === null) {
      this.#end = null;
      return 0;
    }
    await this.#enterEpoch(response);
    // The store was replaced.
    if (this.#end === null) return 0;
    const fetchedMs = clock.now();
    if (response.outcome === 'diverged') throw forkError(this.#deps, end.place, response);
    if (response.outcome === 'compacted') {
      await this.#storeSnapshot(response.lineage);
      return 0;
    }
    // The node is behind the store, or all data directories were rolled back. The node cannot check
    // stored entries that it does not have, so check for a forked history here.
    if (response.committed.index < end.place.index) await this.#checkNoFork(response, end);
    this.#backlog.committed(response.committed.index);
    const mayDefer = !isFlushing && fetchedMs - this.#uploadedAtMs < limits.backupCheckpointsMs;
    if (mayDefer && hasOnlyCheckpoints(response)) {
      this.#storedIndex = response.committed.index;
      this.#backlog.stored(response.committed.index);
    } else if (response.entries.length > 0) {
      if (await this.#isLastObjectMissing(end)) {
        this.#end = null;
        this.#storeCheckDueMs = 0;
        return 0;
      }
      await this.#upload(end, await this.#node.readMore(response, signal));
    } else this.#setStoredEnd(end, response.committed.index);
    if (isFlushing) {
      if (response.committed.index > (this.#end?.place.index ?? 0)) return 0;
      this.#endFlush();
    }
    if (!(await this.#isNeeded(response)) && this.#onFlushed === null) {
      this.#isCopying = false;
      this.#end = null;
    }
    return Math.max(0, fetchedMs + everyMs / 2 - clock.now());
  }

  /**
   * Returns true if the last stored object has disappeared, as after a rollback of the store.
   * Further uploads would leave a gap.
   */
  async #isLastObjectMissing({ name }: StoredEnd): Promise<boolean> {
    const { store } = this.#deps;
    return name !== null && (await store.read(name, { from: 0, bytes: 1 })) === null;
  }

  /** Reads the end of the stored log and checks that the node's log continues it. */
  async #resume(): Promise<StoredEnd | null> {
    const { signal } = this.#expedite;
    const nodeState = await this.#node.status(signal);
    if (nodeState === null) return null;
    await this.#enterEpoch(nodeState);
    const end = await readStoredEnd(this.#deps, nodeState.lineage, nodeState.committed.index);
    await this.#checkNoFork(nodeState, end);
    this.#setStoredEnd(end, nodeState.committed.index);
    return end;
  }

  async #checkNoFork(nodeState: NodeResponse, end: StoredEnd): Promise<void> {
    // A stopping node that is behind the store has nothing to copy, and no time for a full listing.
    if (nodeState.committed.index < end.place.index && this.#onFlushed !== null) return;
    await checkNoFork(this.#deps, this.#node, nodeState, end, this.#expedite.signal);
  }

  async #upload(end: StoredEnd, response: NodeResponse): Promise<void> {
    const clocks = this.#node.clocksFrom(decodeEntry(response.entries[0] as Uint8Array).time);
    const digests = response.digests.filter((digest) => digest.index > this.#digestIndex);
    this.#backlog.committed(response.committed.index);
    this.#setStoredEnd(await storeIncrement(this.#deps, end, { ...response, digests }, clocks));
    this.#uploadedAtMs = this.#deps.clock.now();
    this.#knownFrom = end.place.index + 1;
    this.#digestIndex = Math.max(this.#digestIndex, ...digests.map((digest) => digest.index));
  }

  /**
   * Stores a full copy because the node has compacted the next entries. States in the gap cannot be
   * restored, but all later ones can.
   */
  async #storeSnapshot(lineage: Lineage): Promise<void> {
    const { wallMs, logger } = this.#deps;
    const state = await this.#node.state(this.#expedite.signal);
    const { appliedIndex: index, appliedTerm: term, clusterTime } = state;
    const atMs = this.#node.wallMsAt(clusterTime) ?? wallMs();
    const origin = { wallMs: atMs, entryHash: noHash, isRestored: false };
    const full = await storeFullCopy(this.#deps, lineage, state, origin);
    const after = this.#end?.place.index ?? 0;
    logger.info(
      { after, index },
      'the log after the last upload was compacted; stored a full copy instead',
    );
    const place = { index, term, hash: noHash };
    this.#setStoredEnd({ place, before: place, wallMs: atMs, name: endName(full) });
  }

  async #pause(ms: number): Promise<void> {
    if (ms > 0) await pause(this.#deps.clock, ms, this.#expedite.signal, this.#wake.signal);
  }
}
