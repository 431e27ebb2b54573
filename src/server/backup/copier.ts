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
import { stateOf, type Vault } from './catalogue.ts';
import { noHash } from './entries.ts';
import { enterEpoch, type Past, replacedBy, successorOf } from './epochs.ts';
import { checkNoFork, forkError } from './fork.ts';
import { storeFull } from './full-copy.ts';
import { hasOnlyCheckpoints, storeIncrement } from './increment.ts';
import { checkStore } from './marker.ts';
import { endName } from './names.ts';
import { type NodeAnswer, NodeView } from './node-view.ts';
import { PeerCopiers } from './peer-copiers.ts';
import { newestLog, type StoredEnd, storedEnd } from './stored-end.ts';
import { TakeoverWatch } from './takeover-watch.ts';
import type { CopyReport, NodeLog } from './types.ts';

export type CopierParts = Vault & {
  readonly node: NodeLog;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the wall time in ms since 1970. */
  readonly wallMs: () => number;
  /**
   * The most data that a total loss of the cluster can cost, provided that an upload takes less
   * than half this time.
   */
  readonly everyMs: number;
  /** The node's address, for display. */
  readonly address: string;
  /** Called with each new report. */
  readonly told: (report: CopyReport) => void;
};

const overdue =
  'the store has not confirmed recent writes in time; check the store and the network';

/**
 * Each node has a copier. The leader's copier uploads, and another takes over if none is active.
 * Concurrent uploads are harmless because they store the same data.
 *
 * Nothing is queued in memory: after a failed upload the entries are requested from the node again.
 */
export class Copier {
  readonly #parts: CopierParts;
  readonly #node: NodeView;
  readonly #backlog: Backlog;
  readonly #peers: PeerCopiers;
  readonly #takeovers: TakeoverWatch;
  #running: Promise<void> | null = null;
  #isStopped = false;
  readonly #over = new AbortController();
  /** Aborted to interrupt any wait when there is urgent work. */
  #hurry = new AbortController();
  /** Aborted to interrupt only the pause between rounds. */
  #wake = new AbortController();
  /** The epoch being copied, or `null` before the first round. */
  #lineage: Lineage | null = null;
  #past: Past = { epoch: 0 };
  /** The end of the stored log, or `null` if it must be read from the store. */
  #end: StoredEnd | null = null;
  #isCopying = false;
  /** The first index of the latest known increment. Listings start there. */
  #knownFrom = 0;
  #othersAtMs = 0;
  #checkAtMs = 0;
  #listedAtIndex = -1;
  #leads = false;
  /** The store is verified to contain every entry through this one that a restore needs. */
  #storedIndex = 0;
  #uploadedAtMs = 0;
  #digestIndex = 0;
  #failures = 0;
  /** When the current run of failures started. Since then the backlog is unknown. */
  #failingSinceMs: number | null = null;
  #trouble: string | null = null;
  #successor: CopyReport['successor'] = null;
  #flushed: (() => void) | null = null;

  constructor(parts: CopierParts) {
    this.#parts = parts;
    this.#node = new NodeView(parts.node);
    this.#backlog = new Backlog(parts.clock);
    this.#peers = new PeerCopiers(parts.clock);
    this.#takeovers = new TakeoverWatch({
      clock: parts.clock,
      check: () => this.#checkTakeover(),
      peerCheckedAtMs: () => (this.#isCopying ? Number.NEGATIVE_INFINITY : this.#peers.checkedAtMs),
      checked: (hasFailed) => {
        // The next round hits the same error and reports it.
        if (hasFailed) this.#checkStoreNow();
        if (this.#isCopying) parts.told(this.report());
      },
    });
  }

  start(): void {
    this.#running ??= Promise.all([
      this.#run(),
      this.#monitor(),
      this.#takeovers.run(this.#over.signal),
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
      this.#flushed = resolve;
      this.#isCopying = true;
      this.#hurry.abort();
    });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#over.abort();
    this.#hurry.abort();
    await this.#running;
  }

  #endFlush(): void {
    this.#flushed?.();
    this.#flushed = null;
  }

  report(): CopyReport {
    const wallMs = this.#end?.wallMs ?? 0;
    return {
      state: this.#state(),
      index: this.#end?.place.index ?? 0,
      wallMs: wallMs === 0 ? null : wallMs,
      behindMs: Math.max(this.#backlog.ageMs, this.#failingMs),
      trouble: this.#trouble ?? (this.#isOverdue ? overdue : null),
      successor: this.#successor,
      progress: this.#progress(),
    };
  }

  #state(): CopyReport['state'] {
    if (this.#successor !== null) return 'stopped';
    if (this.#trouble !== null) return 'failing';
    if (this.#lineage === null) return 'starting';
    return this.#isCopying ? 'copying' : 'standby';
  }

  #progress(): BackupProgress | null {
    const { address, clock } = this.#parts;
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
    return this.#backlog.ageMs >= limits.backupTakeoverMs + this.#parts.everyMs / 2;
  }

  get #failingMs(): number {
    const { clock } = this.#parts;
    return Math.round(clock.now() - (this.#failingSinceMs ?? clock.now()));
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      this.#hurry = new AbortController();
      this.#wake = new AbortController();
      const pauseMs = await this.#round();
      this.#parts.told(this.report());
      await this.#pause(pauseMs);
    }
  }

  /** Reports independently of the rounds, which block while the store hangs. */
  async #monitor(): Promise<void> {
    const { clock, node, told } = this.#parts;
    const { signal } = this.#over;
    const view = new NodeView(node);
    while (!this.#isStopped) {
      await pause(clock, limits.backupCheckMs, signal);
      try {
        const answer = await view.look(signal);
        if (answer !== null) this.#backlog.committed(answer.committed.index);
      } catch (error) {
        // The rounds report an unreachable node.
        if (!(error instanceof ClusterError)) throw error;
      }
      if (!this.#isStopped) told(this.report());
    }
  }

  /** Runs one round. @returns the delay until the next one, in ms. */
  async #round(): Promise<number> {
    try {
      const pauseMs = await (this.#isCopying ? this.#copy() : this.#standBy());
      this.#failures = 0;
      this.#trouble = null;
      this.#failingSinceMs = null;
      return pauseMs;
    } catch (error) {
      if (this.#hurry.signal.aborted) return 0;
      if (!(error instanceof ClusterError)) throw error;
      // A superseded cluster cannot upload, so there is nothing to flush.
      if (this.#successor !== null) this.#endFlush();
      // Reread the store: the last upload may or may not have arrived, and the store may have been
      // replaced.
      this.#end = null;
      this.#checkAtMs = 0;
      if (this.#trouble !== error.message) {
        this.#parts.logger.error({ error: error.message }, 'backup failed, will retry');
      }
      this.#trouble = error.message;
      this.#failingSinceMs ??= this.#parts.clock.now();
      return backoffMs(this.#failures++, limits.backupRetryMsMin, limits.backupRetryMsMax);
    }
  }

  // --- choosing the active copier ---

  async #standBy(): Promise<number> {
    const answer = await this.#node.look(this.#hurry.signal);
    // The node may have just started. Poll again soon so that its first writes are copied in time.
    if (answer === null) return this.#parts.everyMs / 2;
    await this.#enter(answer);
    if (!answer.leads) {
      this.#backlog.committed(answer.committed.index);
      await this.#lookAtStore(answer.lineage);
      if (this.#isCopying) return 0;
      if (!this.#isOverdue) return limits.backupLookMs;
      const behindMs = this.#backlog.ageMs;
      this.#parts.logger.info(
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
  async #lookAtStore(lineage: Lineage): Promise<void> {
    await this.#peers.verify(this.#parts.store);
    if (this.#followPeers() || this.#backlog.isEmpty) return;
    const newest = await newestLog(this.#parts, lineage, this.#knownFrom);
    if (newest === null) return;
    this.#knownFrom = newest.first;
    this.#backlog.stored(newest.last);
  }

  /** Takes over the progress of active peers. Returns false if there are none. */
  #followPeers(): boolean {
    const { active } = this.#peers;
    for (const { storedIndex } of active) this.#backlog.stored(storedIndex);
    return active.length > 0;
  }

  /**
   * Returns true if this copier should stay active. On a follower that is so only while no other
   * copier is making progress.
   */
  async #isNeeded({ lineage, leads }: NodeAnswer): Promise<boolean> {
    const { clock, everyMs, store } = this.#parts;
    if (leads || this.#flushed !== null || clock.now() < this.#othersAtMs) return true;
    this.#othersAtMs = clock.now() + limits.backupTakeoverMs;
    // After one interval, any other active copier has stored more than this one.
    await this.#pause(everyMs);
    await this.#peers.verify(store);
    const leader = this.#peers.active.find((peer) => peer.leads);
    if (leader !== undefined) return leader.storedIndex < this.#storedIndex;
    const index = this.#end?.place.index ?? 0;
    if (index === this.#listedAtIndex) return true;
    this.#listedAtIndex = index;
    const newest = await newestLog(this.#parts, lineage, this.#knownFrom);
    return newest === null || newest.last <= index;
  }

  /**
   * Records the end of the stored log. Stored entries beyond `committed` are not verified yet and
   * may belong to a forked history.
   */
  #standAt(end: StoredEnd, committed: number = end.place.index): void {
    this.#end = end;
    this.#storedIndex = Math.min(end.place.index, committed);
    this.#backlog.endsAt(end.place.index);
  }

  // --- epochs ---

  async #checkTakeover(): Promise<boolean> {
    const lineage = this.#lineage;
    if (lineage === null || this.#successor !== null) return false;
    // `#enterEpoch` reports the successor.
    if ((await successorOf(this.#parts, lineage, this.#past)) !== null) this.#checkStoreNow();
    return true;
  }

  #checkStoreNow(): void {
    this.#checkAtMs = 0;
    if (this.#trouble === null) this.#wake.abort();
  }

  /**
   * Registers the node's epoch in the store. @throws ERR_STORE_REFUSED if the cluster has a
   * successor.
   */
  async #enter({ clusterName, leads, lineage }: NodeAnswer): Promise<void> {
    this.#leads = leads;
    const nowMs = this.#parts.clock.now();
    const isKnown = this.#lineage !== null && sameLineage(this.#lineage, lineage);
    if (isKnown && nowMs < this.#checkAtMs) return;
    // Recheck periodically, because a directory may have been unmounted.
    await checkStore(this.#parts);
    // The store may have been replaced by one that has no record of this cluster.
    if (!isKnown || (await stateOf(this.#parts, lineage)) !== 'begun') {
      const { address } = this.#parts;
      // Only a restore needs to record how far earlier epochs got. This epoch already exists, and
      // its objects show its progress.
      await enterEpoch(this.#parts, {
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
    if (this.#end !== null && (await this.#isGone(this.#end))) this.#end = null;
    this.#checkAtMs = nowMs + limits.backupStoreCheckMs;
    this.#successor = await replacedBy(this.#parts, clusterName, lineage, this.#past);
    if (this.#successor === null) return;
    throw new ClusterError('ERR_STORE_REFUSED', this.#successor.why);
  }

  // --- copying ---

  async #copy(): Promise<number> {
    const { clock, everyMs } = this.#parts;
    const { signal } = this.#hurry;
    const end = this.#end ?? (await this.#resume());
    if (end === null) return everyMs / 2;
    const isFlushing = this.#flushed !== null;
    const answer = await this.#node.after(end.place, isFlushing ? 0 : limits.backupCheckMs, signal);
    if (answer === null) {
      this.#end = null;
      return 0;
    }
    await this.#enter(answer);
    // The store was replaced.
    if (this.#end === null) return 0;
    const gatheredMs = clock.now();
    if (answer.outcome === 'diverged') throw forkError(this.#parts, end.place, answer);
    if (answer.outcome === 'compacted') {
      await this.#takeState(answer.lineage);
      return 0;
    }
    // The node is behind, or all data directories were rolled back. It cannot check entries that it
    // does not have, so compare them here.
    if (answer.committed.index < end.place.index) await this.#compare(answer, end);
    this.#backlog.committed(answer.committed.index);
    const mayDefer = !isFlushing && gatheredMs - this.#uploadedAtMs < limits.backupCheckpointsMs;
    if (mayDefer && hasOnlyCheckpoints(answer)) {
      this.#storedIndex = answer.committed.index;
      this.#backlog.stored(answer.committed.index);
    } else if (answer.entries.length > 0) {
      if (await this.#isGone(end)) {
        this.#end = null;
        this.#checkAtMs = 0;
        return 0;
      }
      await this.#store(end, await this.#node.gathered(answer, signal));
    } else this.#standAt(end, answer.committed.index);
    if (isFlushing) {
      if (answer.committed.index > (this.#end?.place.index ?? 0)) return 0;
      this.#endFlush();
    }
    if (!(await this.#isNeeded(answer)) && this.#flushed === null) {
      this.#isCopying = false;
      this.#end = null;
    }
    return Math.max(0, gatheredMs + everyMs / 2 - clock.now());
  }

  /**
   * Returns true if the last stored object has disappeared, as after a rollback of the store.
   * Further uploads would leave a gap.
   */
  async #isGone({ name }: StoredEnd): Promise<boolean> {
    const { store } = this.#parts;
    return name !== null && (await store.read(name, { from: 0, bytes: 1 })) === null;
  }

  /** Reads the end of the stored log and checks that the node's log continues it. */
  async #resume(): Promise<StoredEnd | null> {
    const { signal } = this.#hurry;
    const about = await this.#node.look(signal);
    if (about === null) return null;
    await this.#enter(about);
    const end = await storedEnd(this.#parts, about.lineage, about.committed.index);
    await this.#compare(about, end);
    this.#standAt(end, about.committed.index);
    return end;
  }

  async #compare(about: NodeAnswer, end: StoredEnd): Promise<void> {
    // A stopping node that is behind the store has nothing to copy, and no time for a full listing.
    if (about.committed.index < end.place.index && this.#flushed !== null) return;
    await checkNoFork(this.#parts, this.#node, about, end, this.#hurry.signal);
  }

  async #store(end: StoredEnd, answer: NodeAnswer): Promise<void> {
    const clocks = this.#node.clocksFrom(decodeEntry(answer.entries[0] as Uint8Array).time);
    const digests = answer.digests.filter((digest) => digest.index > this.#digestIndex);
    this.#backlog.committed(answer.committed.index);
    this.#standAt(await storeIncrement(this.#parts, end, { ...answer, digests }, clocks));
    this.#uploadedAtMs = this.#parts.clock.now();
    this.#knownFrom = end.place.index + 1;
    this.#digestIndex = Math.max(this.#digestIndex, ...digests.map((digest) => digest.index));
  }

  /**
   * Stores a full copy because the node has compacted the next entries. States in the gap cannot be
   * restored, but all later ones can.
   */
  async #takeState(lineage: Lineage): Promise<void> {
    const { wallMs, logger } = this.#parts;
    const state = await this.#node.state(this.#hurry.signal);
    const { appliedIndex: index, appliedTerm: term, clusterTime } = state;
    const atMs = this.#node.wallMsAt(clusterTime) ?? wallMs();
    const origin = { wallMs: atMs, entryHash: noHash, isRestored: false };
    const full = await storeFull(this.#parts, lineage, state, origin);
    const after = this.#end?.place.index ?? 0;
    logger.info(
      { after, index },
      'the log after the last upload was compacted; stored a full copy instead',
    );
    const place = { index, term, hash: noHash };
    this.#standAt({ place, before: place, wallMs: atMs, name: endName(full) });
  }

  async #pause(ms: number): Promise<void> {
    if (ms > 0) await pause(this.#parts.clock, ms, this.#hurry.signal, this.#wake.signal);
  }
}
