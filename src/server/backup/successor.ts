// Starts the next epoch of a lost cluster from its backup.
import { ClusterError, epochText, type Lineage, type LogIndex, limits } from '../../base/index.ts';
import type { KeysKnown, TreeState } from '../../core/tree/index.ts';
import type { EpochClaim } from '../../protocol/index.ts';
import { fullsOf, type StoredEpoch, stateOf, type Vault } from './catalogue.ts';
import { extentOf, revisionOf, type StoredCluster } from './clusters.ts';
import { noHash } from './entries.ts';
import { claimEpoch, settleEpoch } from './epochs.ts';
import { storeFull } from './full-copy.ts';
import { keysGiven } from './keys-given.ts';
import type { Restored, RestoreParts } from './restore.ts';

/** The node that wants to continue the cluster. */
export type Heir = {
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

/** An exclusively claimed epoch, and the unique keys known to have been issued before it. */
export type Succession = {
  readonly claim: EpochClaim;
  /** `null` if the information is incomplete. */
  readonly keys: readonly KeysKnown[] | null;
};

/**
 * Claims the epoch after the last one in the store. Epochs are consecutive, so reading a single
 * object reveals a successor.
 *
 * @throws ERR_BAD_ARGUMENT if another node is restoring the cluster or claimed the epoch first.
 */
async function claimNextEpoch(
  parts: RestoreParts,
  { clusterName, epochs }: StoredCluster,
  state: TreeState,
  { epochId, address, isForced }: Heir,
): Promise<Succession> {
  const last = epochs.at(-1) as StoredEpoch;
  await endClaim(parts, last, isForced || last.claim.address === address);
  const { clusterId, epoch } = last.claim.lineage;
  const known = await heightOf(parts, epochs);
  const keys = await keysGiven(parts, epochs, state);
  const lineage: Lineage = { clusterId, epoch: epoch + 1, epochId };
  const claim: EpochClaim = {
    clusterName,
    lineage,
    index: Math.max(state.appliedIndex, known.index) as LogIndex,
    revision: Math.max(state.revision, known.revision),
    address,
    isForced,
  };
  const owner = await claimEpoch(parts, claim);
  if (owner.lineage.epochId === epochId) return { claim, keys };
  throw elsewhere(owner);
}

/**
 * Returns the highest index and revision of any epoch in the store. The next epoch starts one jump
 * beyond them, whichever state it restores.
 */
export async function heightOf(
  vault: Vault,
  epochs: readonly StoredEpoch[],
): Promise<{ readonly index: number; readonly revision: number }> {
  let [index, revision] = [0, 0];
  // An epoch starts beyond all before it, so once a later one is known, archived earlier ones are not needed.
  let hasLater = false;
  for (const epoch of epochs.toReversed()) {
    const { claim, state } = epoch;
    if (state === 'given up') {
      // An abandoned epoch has no writes, and there may be thousands, so skip the listings.
      index = Math.max(index, claim.index);
      revision = Math.max(revision, claim.revision);
      continue;
    }
    index = Math.max(index, claim.index, (await extentOf(vault, epoch))?.lastIndex ?? 0);
    // The revisions written since the latest full copy amount to less than one jump.
    const fulls = (await fullsOf(vault.store, claim.lineage)).toReversed();
    const stored = await revisionOf(vault, fulls, hasLater);
    revision = Math.max(revision, claim.revision, stored);
    hasLater ||= state === 'begun' && stored > 0;
  }
  return { index, revision };
}

/**
 * Abandons an undecided claim, which would block the next epoch. A recent claim is respected unless
 * `isGone` says that its author is dead, as when this process now has its address.
 */
async function endClaim(vault: Vault, last: StoredEpoch, isGone: boolean): Promise<void> {
  if (last.state !== 'claimed') return;
  const ageMs = (await vault.store.nowMs()) - last.storedMs;
  if (ageMs < limits.backupClaimMs && !isGone) throw elsewhere(last.claim);
  if ((await settleEpoch(vault, last.claim.lineage, false)) === 'begun')
    throw elsewhere(last.claim);
}

const elsewhere = ({ clusterName, lineage, address }: EpochClaim): ClusterError =>
  new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot replace cluster "${clusterName || lineage.clusterId}": its epoch ${epochText(lineage)} is being restored at ${address || 'an unknown address'}; wait for that node, or add -force if it is gone`,
  );

/**
 * Starts the cluster's next epoch with the state that `firstState` creates. On return the epoch is
 * in effect and has no writes yet. Unless forced, this first waits for objections from members that
 * are still running.
 *
 * @throws ERR_BAD_ARGUMENT if another node is restoring the cluster, or the cluster is still
 * running.
 */
export async function beginNextEpoch(
  parts: RestoreParts,
  cluster: StoredCluster,
  { state: before, wallMs }: Pick<Restored, 'state' | 'wallMs'>,
  heir: Heir,
  firstState: (succession: Succession) => TreeState,
): Promise<TreeState> {
  const { clock, ...vault } = parts;
  const succession = await claimNextEpoch(parts, cluster, before, heir);
  const { lineage } = succession.claim;
  if (!heir.isForced)
    await new Promise<void>((resolve) => clock.after(limits.backupWordMs, resolve));
  // Do not upload a full copy for an abandoned claim.
  if ((await stateOf(vault, lineage)) !== 'given up') {
    const state = firstState(succession);
    // Date the new epoch from now, so that times after the restored state still select the previous
    // epoch.
    const startMs = Math.max(wallMs, heir.wallMs ?? (await vault.store.nowMs()));
    const origin = { wallMs: startMs, entryHash: noHash, isRestored: false };
    await storeFull(vault, lineage, state, origin);
    if ((await settleEpoch(vault, lineage, true)) === 'begun') return state;
  }
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot replace cluster "${cluster.clusterName}": it is still running, and one of its copiers objected; add -force to replace it anyway`,
  );
}
