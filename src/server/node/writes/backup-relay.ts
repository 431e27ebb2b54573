import { limits, type NodeId, sameLineage } from '../../../base/index.ts';
import type { TreeState } from '../../../core/tree/index.ts';
import type { BackupProgress, NodeMessage, PeerFork } from '../../../protocol/index.ts';
import type { CommonDeps } from '../common.ts';
import type { LocalCopier } from '../options.ts';
import type { Peers } from '../peers/peers.ts';
import type { KeyGuard } from './key-guard.ts';

export type BackupRelayDeps = CommonDeps & {
  readonly applier: { readonly state: TreeState };
  readonly revertGuard: { readonly mayParticipate: boolean };
  readonly peers: Peers;
  readonly keyGuard: KeyGuard;
  /**
   * The component that uploads to the backup store, or `null` if this node was started without a
   * backup.
   */
  readonly backupCopier: LocalCopier | null;
};

type BackupMessage = Extract<NodeMessage, { readonly kind: 'backup' }>;

/**
 * Shares the progress of the backup among the members, so that only one of them has to poll the
 * backup store.
 */
export class BackupRelay {
  readonly #deps: BackupRelayDeps;
  /** The peers that this leader has told of a conflict since their link last closed. */
  readonly #warnedPeers = new Set<NodeId>();
  #peerCopierSeenAtMs = Number.NEGATIVE_INFINITY;
  #fork: PeerFork | null = null;

  constructor(deps: BackupRelayDeps) {
    this.#deps = deps;
  }

  /** Whether the cluster is backed up, by this node or by another member. */
  get hasBackup(): boolean {
    const { clock, backupCopier } = this.#deps;
    return backupCopier !== null || clock.now() - this.#peerCopierSeenAtMs < limits.backupPeerMs;
  }

  /**
   * Handles a progress report from this node's backup copier. `progress` is `null` if the copier
   * knows nothing about the backup store.
   */
  onCopierReport(
    progress: BackupProgress | null,
    hasConflict: boolean,
    isStoreAway: boolean,
  ): void {
    const { keyGuard, raft } = this.#deps;
    keyGuard.setStoreAway(isStoreAway);
    // The conflict comes first, because the progress releases keys.
    if (hasConflict) {
      keyGuard.onConflict();
      this.#send({ kind: 'backupConflict', term: raft.term });
    }
    this.#broadcast(progress, false);
    if (progress !== null) this.#record(progress);
  }

  /** Every member must record a fork, so that it outlives those that have found it. */
  shareFork(fork: PeerFork | null): void {
    this.#fork = fork;
    if (fork !== null) this.#send({ kind: 'backupFork', term: this.#deps.raft.term, fork });
  }

  onPeerFork(fork: PeerFork): void {
    this.#deps.keyGuard.onConflict();
    this.#deps.backupCopier?.onPeerFork(fork);
  }

  onMessage({ hasCopier, isUrgent, progress }: BackupMessage): void {
    const { clock, backupCopier } = this.#deps;
    if (hasCopier) this.#peerCopierSeenAtMs = clock.now();
    if (progress !== null) {
      backupCopier?.onPeerProgress(progress);
      this.#record(progress);
    }
    if (isUrgent) backupCopier?.requestUpload();
  }

  /**
   * Returns the message that must accompany the leader's first frame on a new link. A follower that
   * was cut off has missed the reports of a conflict, and would issue keys or upload until the next one.
   */
  takeMessageFor(peer: NodeId): NodeMessage | null {
    const { keyGuard, raft } = this.#deps;
    if (raft.role !== 'leader' || !keyGuard.hasConflict) return null;
    if (this.#warnedPeers.has(peer) || !this.#isLinked(peer)) return null;
    this.#warnedPeers.add(peer);
    return this.#fork !== null
      ? { kind: 'backupFork', term: raft.term, fork: this.#fork }
      : { kind: 'backupConflict', term: raft.term };
  }

  onLinkClosed(peer: NodeId): void {
    this.#warnedPeers.delete(peer);
  }

  requestUpload(): void {
    if (!this.hasBackup) return;
    this.#deps.backupCopier?.requestUpload();
    this.#broadcast(null, true);
  }

  #record({ lineage, storedIndex }: BackupProgress): void {
    const { applier, keyGuard } = this.#deps;
    const own = applier.state.lineage;
    if (own !== null && sameLineage(own, lineage)) keyGuard.onBackedUp(storedIndex);
  }

  #broadcast(progress: BackupProgress | null, isUrgent: boolean): void {
    const { backupCopier, raft } = this.#deps;
    const hasCopier = backupCopier !== null;
    this.#send({ kind: 'backup', term: raft.term, hasCopier, isUrgent, progress });
  }

  #send(message: NodeMessage): void {
    const { outbox, owner, peers, revertGuard } = this.#deps;
    if (!revertGuard.mayParticipate) return;
    for (const peer of peers.ids()) if (this.#isLinked(peer)) outbox.add(peer, message);
    owner.wakeLoop();
  }

  #isLinked(peer: NodeId): boolean {
    return this.#deps.links.getProtocolVersion(peer) !== null;
  }
}
