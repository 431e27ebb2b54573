import { limits, sameLineage } from '../../../base/index.ts';
import type { TreeState } from '../../../core/tree/index.ts';
import type { BackupProgress, NodeMessage } from '../../../protocol/index.ts';
import type { CommonDeps } from '../common.ts';
import type { LocalCopier } from '../options.ts';
import type { Peers } from '../peers/peers.ts';
import type { KeyGuard } from './key-guard.ts';

export type BackupRelayDeps = CommonDeps & {
  readonly applier: { readonly state: TreeState };
  readonly starts: { readonly participates: boolean };
  readonly peers: Peers;
  readonly keyGuard: KeyGuard;
  /**
   * The component that uploads to the backup store, or `null` if this node was started without a
   * backup.
   */
  readonly copier: LocalCopier | null;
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
  #peerCopierAtMs = Number.NEGATIVE_INFINITY;

  constructor(deps: BackupRelayDeps) {
    this.#deps = deps;
  }

  /** Whether the cluster is backed up, by this node or by another member. */
  get hasBackup(): boolean {
    const { clock, copier } = this.#deps;
    return copier !== null || clock.now() - this.#peerCopierAtMs < limits.backupPeerMs;
  }

  /**
   * Handles a progress report from this node's backup copier. `progress` is `null` if the copier
   * knows nothing about the backup store.
   */
  reported(progress: BackupProgress | null): void {
    this.#broadcast(progress, false);
    if (progress !== null) this.#record(progress);
  }

  arrived({ hasCopier, isUrgent, progress }: BackupMessage): void {
    const { clock, copier } = this.#deps;
    if (hasCopier) this.#peerCopierAtMs = clock.now();
    if (progress !== null) {
      copier?.peerReported(progress);
      this.#record(progress);
    }
    if (isUrgent) copier?.expedite();
  }

  expedite(): void {
    if (!this.hasBackup) return;
    this.#deps.copier?.expedite();
    this.#broadcast(null, true);
  }

  #record({ lineage, storedIndex }: BackupProgress): void {
    const { applier, keyGuard } = this.#deps;
    const own = applier.state.lineage;
    if (own !== null && sameLineage(own, lineage)) keyGuard.stored(storedIndex);
  }

  #broadcast(progress: BackupProgress | null, isUrgent: boolean): void {
    const { copier, core, links, outbox, owner, peers, starts } = this.#deps;
    if (!starts.participates) return;
    const hasCopier = copier !== null;
    for (const peer of peers.ids()) {
      if ((links.versionOf(peer) ?? 0) < backupPeerVersion) continue;
      outbox.add(peer, { kind: 'backup', term: core.term, hasCopier, isUrgent, progress });
    }
    owner.wake();
  }
}
