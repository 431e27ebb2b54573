// The next epoch of a cluster that is gone, begun from its backup.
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

/** Who wants to go on as the cluster. */
export type Heir = {
  readonly epochId: string;
  readonly address: string;
  /** Ends the claim of somebody else who has not begun yet. */
  readonly isForced: boolean;
  /** What a clock on the wall shows, by which moments are asked for; without it the store's counts. */
  readonly wallMs?: number;
};

/** An epoch that nobody else begins, and what is known of the keys that were given before it. */
export type Succession = {
  readonly claim: EpochClaim;
  /** `null`: not enough. */
  readonly keys: readonly KeysKnown[] | null;
};

/**
 * Claims the epoch after all that the store knows: one that reads a single name finds out who goes on.
 *
 * @throws ERR_BAD_ARGUMENT while somebody else restores, or when that one was quicker.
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

/** What any epoch came to, as far as the store knows: the next one begins a jump beyond, whatever state it goes on from. */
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
      // Nothing was written in it, and there may be thousands.
      index = Math.max(index, claim.index);
      revision = Math.max(revision, claim.revision);
      continue;
    }
    index = Math.max(index, claim.index, (await extentOf(vault, epoch))?.lastIndex ?? 0);
    // What was written since its newest full copy takes less than a jump.
    const fulls = (await fullsOf(vault.store, claim.lineage)).toReversed();
    const stored = await revisionOf(vault, fulls, hasLater);
    revision = Math.max(revision, claim.revision, stored);
    hasLater ||= state === 'begun' && stored > 0;
  }
  return { index, revision };
}

/**
 * One that was claimed and never begun is in the way until it is given up. `isGone`: whoever claimed it is not there any
 * more, as another process at the same address is not.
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
    `Cannot go on as cluster "${clusterName || lineage.clusterId}": at ${address || 'an unknown address'} its epoch ${epochText(lineage)} is being restored; wait for that node, or, if it is gone, add -force`,
  );

/**
 * Begins the cluster's next epoch with the state that `firstState` makes for it. It counts from then on, and nothing was
 * written in it yet. If members live after all, they have their say first.
 *
 * @throws ERR_BAD_ARGUMENT when somebody else restores it, or it lives.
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
  // Of a claim that was given up nothing large stays in the store.
  if ((await stateOf(vault, lineage)) !== 'given up') {
    const state = firstState(succession);
    // What came after the restored moment is still that of the epoch before.
    const startMs = Math.max(wallMs, heir.wallMs ?? (await vault.store.nowMs()));
    const origin = { wallMs: startMs, entryHash: noHash, isRestored: false };
    await storeFull(vault, lineage, state, origin);
    if ((await settleEpoch(vault, lineage, true)) === 'begun') return state;
  }
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot go on as cluster "${cluster.clusterName}": it lives, and a copier of it objected; if it is to end all the same, add -force`,
  );
}
