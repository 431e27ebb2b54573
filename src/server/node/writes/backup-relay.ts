import { limits, sameLineage } from '../../../base/index.ts';
import type { TreeState } from '../../../core/tree/index.ts';
import type { BackupProgress, NodeMessage } from '../../../protocol/index.ts';
import type { CommonDeps } from '../common.ts';
import type { LocalCopier } from '../options.ts';
import type { Peers } from '../peers/peers.ts';
import type { KeyGuard } from './key-guard.ts';

export type BackupRelayDeps = CommonDeps & {
  readonly applier: { readonly state: TreeState };
  readonly rollbackDetector: { readonly mayParticipate: boolean };
  readonly peers: Peers;
  readonly keyGuard: KeyGuard;
  /**
   * The component that uploads to the backup store, or `null` if this node was started without a
   * backup.
   */
  readonly backupCopier: LocalCopier | null;
};

type BackupMessage = Extract<NodeMessage, { readonly kind: 'backup' }>;

/** The first version of the peer protocol with the message `backup`. */
const backupPeerVersion = 5;

/**
 * Shares the progress of the backup among the members, so that only one of them has to poll the
 * backup store.
 */
export class BackupRelay {
  readonly #deps: BackupRelayDeps;
  #peerCopierSeenAtMs = Number.NEGATIVE_INFINITY;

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
  onCopierReport(progress: BackupProgress | null): void {
    this.#broadcast(progress, false);
    if (progress !== null) this.#record(progress);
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
    const { backupCopier, raft, links, outbox, owner, peers, rollbackDetector } = this.#deps;
    if (!rollbackDetector.mayParticipate) return;
    const hasCopier = backupCopier !== null;
    for (const peer of peers.ids()) {
      if ((links.getProtocolVersion(peer) ?? 0) < backupPeerVersion) continue;
      outbox.add(peer, { kind: 'backup', term: raft.term, hasCopier, isUrgent, progress });
    }
    owner.wakeLoop();
  }
}
