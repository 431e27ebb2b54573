// Starts the next epoch of a lost cluster from its backup.
import {
  ClusterError,
  formatEpoch,
  type Lineage,
  type LogIndex,
  limits,
} from '../../base/index.ts';
import type { TreeState } from '../../core/tree/index.ts';
import type { EpochClaim } from '../../protocol/index.ts';
import { type BackupStore, listFullCopies, readEpochState, type StoredEpoch } from './catalogue.ts';
import { readExtent, readFullCopyRevision, type StoredCluster } from './clusters.ts';
import { noHash } from './entries.ts';
import { type EpochEnds, readEpochEnds } from './epoch-ends.ts';
import { claimEpoch, settleEpoch } from './epochs.ts';
import { storeFullCopy } from './full-copy.ts';
import type { RestoreDeps, RestoredState } from './restore.ts';

/** The node that wants to continue the cluster. */
export type Claimant = {
  readonly epochId: string;
  readonly address: string;
  /** Overrides another node's claim that has not started yet, and does not wait for objections. */
  readonly isForced: boolean;
  /**
   * The wall time at which the new epoch starts, as used by restores by time. Defaults to the
   * store's clock.
   */
  readonly wallMs?: number;
};

/** An exclusively claimed epoch, and what was issued before it. */
export type Succession = EpochEnds & { readonly claim: EpochClaim };

/**
 * Claims the epoch after the last one in the store. Epochs are consecutive, so reading a single
 * object reveals a successor.
 *
 * @throws ERR_BAD_ARGUMENT if another node is restoring the cluster or claimed the epoch first.
 */
async function claimNextEpoch(
  deps: RestoreDeps,
  { clusterName, epochs }: StoredCluster,
  state: TreeState,
  { epochId, address, isForced }: Claimant,
): Promise<Succession> {
  const last = epochs.at(-1) as StoredEpoch;
  await abandonOpenClaim(deps, last, isForced || last.claim.address === address);
  const { clusterId, epoch } = last.claim.lineage;
  const known = await readHighWaterMark(deps, epochs);
  const ends = await readEpochEnds(deps, epochs, state);
  const lineage: Lineage = { clusterId, epoch: epoch + 1, epochId };
  const claim: EpochClaim = {
    clusterName,
    lineage,
    index: Math.max(state.appliedIndex, known.index) as LogIndex,
    revision: Math.max(state.revision, known.revision),
    address,
    isForced,
  };
  const owner = await claimEpoch(deps, claim);
  if (owner.lineage.epochId === epochId) return { ...ends, claim };
  throw restoreInProgressError(owner);
}

/**
 * Returns the highest index and revision of any epoch in the store. The next epoch starts
 * `limits.epochJump` beyond them, whichever state it restores.
 */
export async function readHighWaterMark(
  backupStore: BackupStore,
  epochs: readonly StoredEpoch[],
): Promise<{ readonly index: number; readonly revision: number }> {
  let [index, revision] = [0, 0];
  // Each epoch starts at a higher index and revision than all earlier ones, so archived epochs can
  // be skipped once a later one is known.
  let hasLater = false;
  for (const epoch of epochs.toReversed()) {
    const { claim, state } = epoch;
    if (state === 'given up') {
      // An abandoned epoch has no writes, and there may be thousands, so skip the listings.
      index = Math.max(index, claim.index);
      revision = Math.max(revision, claim.revision);
      continue;
    }
    index = Math.max(index, claim.index, (await readExtent(backupStore, epoch))?.lastIndex ?? 0);
    // The latest full copy is precise enough, because fewer than `limits.epochJump` revisions were
    // written after it.
    const fulls = (await listFullCopies(backupStore.store, claim.lineage)).toReversed();
    const stored = await readFullCopyRevision(backupStore, fulls, hasLater);
    revision = Math.max(revision, claim.revision, stored);
    hasLater ||= state === 'begun' && stored > 0;
  }
  return { index, revision };
}

/**
 * Abandons an undecided claim, which would block the next epoch. A recent claim is respected unless
 * `isGone` says that its author is dead, as when this process now has its address.
 */
async function abandonOpenClaim(
  backupStore: BackupStore,
  last: StoredEpoch,
  isGone: boolean,
): Promise<void> {
  if (last.state !== 'claimed') return;
  const ageMs = (await backupStore.store.nowMs()) - last.storedMs;
  if (ageMs < limits.backupClaimMs && !isGone) throw restoreInProgressError(last.claim);
  if ((await settleEpoch(backupStore, last.claim.lineage, false)) === 'begun')
    throw restoreInProgressError(last.claim);
}

const restoreInProgressError = ({ clusterName, lineage, address }: EpochClaim): ClusterError =>
  new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot replace cluster "${clusterName || lineage.clusterId}": its epoch ${formatEpoch(lineage)} is being restored at ${address || 'an unknown address'}; wait for that node, or add --force if it is gone`,
  );

/**
 * Starts the cluster's next epoch with the state that `firstState` creates. On return the epoch is
 * in effect and has no writes yet. Unless forced, this first waits for objections from members that
 * are still running.
 *
 * @throws ERR_BAD_ARGUMENT if another node is restoring the cluster, or the cluster is still
 * running.
 */
export async function startNextEpoch(
  deps: RestoreDeps,
  cluster: StoredCluster,
  { state: before, wallMs }: Pick<RestoredState, 'state' | 'wallMs'>,
  claimant: Claimant,
  firstState: (succession: Succession) => TreeState,
): Promise<TreeState> {
  const { clock, ...backupStore } = deps;
  const succession = await claimNextEpoch(deps, cluster, before, claimant);
  const { lineage } = succession.claim;
  if (!claimant.isForced)
    await new Promise<void>((resolve) => clock.after(limits.backupObjectionWaitMs, resolve));
  // Do not upload a full copy for an abandoned claim.
  if ((await readEpochState(backupStore, lineage)) !== 'given up') {
    const state = firstState(succession);
    // Date the new epoch from now, so that times after the restored state still select the previous
    // epoch.
    const startMs = Math.max(wallMs, claimant.wallMs ?? (await backupStore.store.nowMs()));
    const origin = { wallMs: startMs, entryHash: noHash, isRestored: false };
    await storeFullCopy(backupStore, lineage, state, origin);
    if ((await settleEpoch(backupStore, lineage, true)) === 'begun') return state;
  }
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot replace cluster "${cluster.clusterName}": it is still running, and one of its copiers objected; add --force to replace it anyway`,
  );
}
