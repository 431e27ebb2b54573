import { isDiskFull, limits, type NodeId } from '../../../base/index.ts';
import { comparePositions, type Position } from '../../../core/raft/index.ts';
import type { BootHistoryStore } from '../../../io/interfaces/index.ts';
import {
  emptyRevertRecord,
  type RevertRecord,
  type RevertReport,
  type Reverts,
} from '../../../protocol/index.ts';
import type { CommonDeps } from '../common.ts';

export type RevertTrackerDeps = Pick<CommonDeps, 'raft' | 'owner' | 'clock'> & {
  readonly peers: { readonly redial: () => void };
};

const origin: Position = emptyRevertRecord.reverts.after;

/**
 * Records the reverts that may have made the cluster lose acknowledged entries, and passes them on in
 * the handshakes. After such a revert, Raft no longer guarantees that an entry which the leader lacks
 * was never committed. This node's log is then *contested*: the core discards none of it.
 *
 * A revert that is detected before the node participates loses nothing, and is not recorded.
 */
export class RevertTracker {
  readonly #deps: RevertTrackerDeps;
  readonly #store: Pick<BootHistoryStore, 'saveReverts'>;
  #record: RevertRecord;
  /** Since when the log has matched a leader's, without news of a revert. */
  #followingSinceMs: number | null = null;
  #saving: Promise<void> = Promise.resolve();
  #isStopped = false;

  constructor(
    deps: RevertTrackerDeps,
    store: Pick<BootHistoryStore, 'loadedReverts' | 'saveReverts'>,
  ) {
    this.#deps = deps;
    this.#store = store;
    const loaded = store.loadedReverts;
    this.#record = { ...loaded, isContested: loaded.isContested && this.#hasEntries };
  }

  /** True if the log may have acknowledged entries that the cluster has lost. */
  get isContested(): boolean {
    const { isContested, reverts } = this.#record;
    return isContested && comparePositions(this.#deps.raft.lastPosition, reverts.after) > 0;
  }

  /** True if a member could still reveal that an earlier run took place on a reverted directory. */
  get hasRunUnconfirmed(): boolean {
    return this.#record.unconfirmedBy.length > 0;
  }

  createReport(): RevertReport {
    const { hasRunUnconfirmed } = this;
    const { index, term } = this.#deps.raft.lastPosition;
    return { reverts: this.#record.reverts, lastPosition: { index, term }, hasRunUnconfirmed };
  }

  /** Adopts what a peer knows. Call for every handshake, which precedes the peer's entries. */
  onPeerReport(report: RevertReport): void {
    if (report.reverts.count > this.#record.reverts.count) this.#adopt(report.reverts);
    else if (this.#record.isContested) this.#informCore();
  }

  /** Records that some nodes have continued the history without entries that others have. */
  onFork(): void {
    this.#adopt({ count: this.#record.reverts.count + 1, after: origin });
  }

  /**
   * Returns the record for a restart after a revert. The election that follows abandons the
   * entries beyond `longestLog`, which a spare may have.
   */
  recordForResume(longestLog: Position): RevertRecord {
    const record = this.#merge({ count: this.#record.reverts.count + 1, after: longestLog });
    return { ...record, isReverted: false };
  }

  /** The offline commands then warn an operator who would rebuild the cluster from this directory. */
  onReverted(): void {
    this.#save({ ...this.#record, isReverted: true });
  }

  onActivated(unconfirmedBy: readonly NodeId[]): void {
    if (unconfirmedBy.length > 0 || this.hasRunUnconfirmed || this.#record.isReverted)
      this.#save({ ...this.#record, isReverted: false, unconfirmedBy: [...unconfirmedBy] });
  }

  onConfirmed(peer: NodeId): void {
    const { unconfirmedBy } = this.#record;
    if (unconfirmedBy.includes(peer))
      this.#save({ ...this.#record, unconfirmedBy: unconfirmedBy.filter((id) => id !== peer) });
  }

  settleIfDue(nowMs: number): void {
    if (!this.#record.isContested) return;
    const { raft } = this.#deps;
    const isFollowing = raft.leader !== null && raft.termAt(raft.commitIndex) === raft.term;
    this.#followingSinceMs = isFollowing ? (this.#followingSinceMs ?? nowMs) : null;
    if (nowMs - (this.#followingSinceMs ?? nowMs) < limits.revertSettleMs) return;
    this.#save({ ...this.#record, isContested: false });
    this.#informCore();
  }

  /** Prevents further saves, and resolves when the last one has finished. */
  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#saving;
  }

  get #hasEntries(): boolean {
    return this.#deps.raft.lastPosition.index > 0;
  }

  #adopt(reverts: Reverts): void {
    const wasContested = this.#record.isContested;
    this.#followingSinceMs = null;
    this.#save(this.#merge(reverts));
    this.#informCore();
    if (wasContested || !this.#record.isContested) return;
    // Peers learn of it only on a new link. Deferred, because this runs during a handshake.
    this.#deps.clock.soon(() => {
      if (!this.#isStopped) this.#deps.peers.redial();
    });
  }

  #merge({ count, after }: Reverts): RevertRecord {
    const { isContested, reverts: known } = this.#record;
    const isKnownEarlier = isContested && comparePositions(known.after, after) < 0;
    const reverts = { count, after: isKnownEarlier ? known.after : after };
    return { ...this.#record, reverts, isContested: this.#hasEntries };
  }

  #informCore(): void {
    const { isContested, reverts } = this.#record;
    this.#deps.owner.queueRaftInput({
      kind: 'contested',
      after: isContested ? reverts.after : null,
    });
  }

  /** On a full disk, the record applies until the node stops, and the peers repeat it afterwards. */
  #save(record: RevertRecord): void {
    this.#record = record;
    if (this.#isStopped) return;
    this.#saving = this.#store.saveReverts(record).catch((error: unknown) => {
      if (!isDiskFull(error)) this.#deps.owner.onFatalError(error);
    });
  }
}
