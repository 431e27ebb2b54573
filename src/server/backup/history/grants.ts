// Decides whether an epoch that starts from a data directory may follow those in the store. The
// directory may be a disk image, so it must have all stored writes, and no member may object.
import { formatEpoch, type Lineage, limits, noIndex, sameLineage } from '../../../base/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import { decodeEpochClaim, type EpochClaim } from '../../../protocol/index.ts';
import { type BackupStore, readEpochState, readObject, type StoredEpoch } from '../catalogue.ts';
import { readTail } from '../clusters.ts';
import { claimEpoch, recordEpochOutcome } from '../epochs.ts';
import { claimName } from '../names.ts';
import { listEpochs } from '../stored-epochs.ts';
import { findOpenNote, type OpenNote } from './notes.ts';

type GrantDeps = BackupStore & { readonly clock: Pick<Clock, 'after'> };

/** Why the store does not accept an epoch, and the note that is open at its number. */
export type EpochRefusal = { readonly reason: string; readonly openNote: OpenNote | null };

export const isBegun = ({ state }: StoredEpoch): boolean => state === 'begun';

export const waitForMembers = ({ clock }: GrantDeps): Promise<void> =>
  new Promise((resolve) => clock.after(limits.backupObjectionWaitMs, resolve));

/**
 * Describes the writes of another epoch that `own` lacks, or returns `null` if the store shows none.
 *
 * @param startIndex  the index at which `own` starts, or 0 if that is unknown.
 */
export async function describeMissedEpoch(
  backupStore: BackupStore,
  epochs: readonly StoredEpoch[],
  own: Lineage,
  startIndex: number,
): Promise<string | null> {
  for (const epoch of epochs.filter(isBegun).toReversed()) {
    const { lineage } = epoch.claim;
    if (sameLineage(lineage, own)) return null;
    const extent = await readTail(backupStore, epoch);
    if (extent === null) continue;
    const stored = `epoch ${formatEpoch(lineage)}`;
    if (lineage.epoch >= own.epoch) return `the backup continues in ${stored}`;
    // Each epoch in between has added one jump to the index at which the earlier log ended.
    const distance = startIndex - extent.lastIndex;
    const jumps = Math.max(1, Math.round(distance / limits.epochJump));
    const isBehind = startIndex > 0 && distance < jumps * limits.epochJump;
    return isBehind ? `the backup has later writes of ${stored}` : null;
  }
  return null;
}

/**
 * Claims an epoch after `epochs`, and waits for objections unless the claim is forced. Returns the
 * reason if it has lost.
 */
export async function claimAfter(
  deps: GrantDeps,
  epochs: readonly StoredEpoch[],
  claim: EpochClaim,
): Promise<string | null> {
  const { lineage } = claim;
  const rival = await abandonEpochsBefore(deps, epochs, claim);
  const owner = rival ?? (await claimEpoch(deps, claim));
  if (!sameLineage(owner.lineage, lineage))
    return `epoch ${owner.lineage.epoch} is already taken in the store${owner.address && `, by ${owner.address}`}`;
  let state = await readEpochState(deps, lineage);
  if (!owner.isForced && state === 'claimed') {
    await waitForMembers(deps);
    // A rollback of the store that erased the claim may have erased an objection too.
    if ((await deps.store.read(claimName(lineage.clusterId, lineage.epoch))) === null) {
      if (sameLineage((await claimEpoch(deps, claim)).lineage, lineage))
        await recordEpochOutcome(deps, lineage, false);
      return 'the store has lost the claim, and with it any objection of a running member';
    }
    state = await readEpochState(deps, lineage);
  }
  return state === 'given up' ? abandonedReason : null;
}

const abandonedReason =
  'a running member of an earlier epoch has objected, or another node has replaced the claim';

/**
 * Abandons an undecided last claim, and the unused numbers up to `claim`, because members read claims
 * only up to the first gap. Returns a claim that has started meanwhile.
 */
async function abandonEpochsBefore(
  backupStore: BackupStore,
  epochs: readonly StoredEpoch[],
  claim: EpochClaim,
): Promise<EpochClaim | null> {
  const last = epochs.at(-1);
  if (last === undefined) return null;
  const first = last.claim.lineage.epoch + (last.state === 'claimed' ? 0 : 1);
  for (let epoch = first; epoch < claim.lineage.epoch; epoch++) {
    const lineage = { ...claim.lineage, epoch };
    const owner = await claimEpoch(backupStore, { ...claim, lineage, isForced: true });
    if ((await recordEpochOutcome(backupStore, lineage, false)) === 'begun') return owner;
  }
  return null;
}

type EpochEvidence = {
  readonly readStartIndex: () => Promise<number>;
  /** Resolves to true if the store of another member has accepted the epoch. */
  readonly isStoredByPeer: () => Promise<boolean>;
};

/**
 * Registers the epoch of a running cluster. If the store has not granted it, it faces the checks of
 * `doozerd new-epoch`. A refused epoch stays abandoned.
 */
export async function enterEpoch(
  deps: GrantDeps,
  about: Pick<EpochClaim, 'address' | 'clusterName' | 'lineage'>,
  { isStoredByPeer, readStartIndex }: EpochEvidence,
): Promise<EpochRefusal | null> {
  const { lineage } = about;
  const stored = await readObject(
    deps,
    claimName(lineage.clusterId, lineage.epoch),
    decodeEpochClaim,
  );
  if (stored !== null && sameLineage(stored.lineage, lineage)) {
    // Only a command records an index, and it has already waited for objections.
    const isGranted = stored.isForced || stored.index > 0;
    const state = await (isGranted
      ? recordEpochOutcome(deps, lineage, true)
      : readEpochState(deps, lineage));
    if (state === 'begun') return null;
  }
  const epochs = await listEpochs(deps, lineage.clusterId);
  const own = epochs.find(({ claim }) => sameLineage(claim.lineage, lineage));
  // A lifecycle rule may have deleted the claim of an epoch that has data.
  const hasRun = own !== undefined && (isBegun(own) || own.claim.isForced);
  const isForced = hasRun || !epochs.some(isBegun);
  // Index and revision are left out, because the epoch's objects show how far it gets.
  const claim = { ...about, index: noIndex, revision: 0, isForced };
  const missed = isForced
    ? null
    : await describeMissedEpoch(deps, epochs, lineage, await readStartIndex());
  // A refused epoch takes its number too, so that the note after it leaves no gap.
  const lost = await claimAfter(deps, epochs, claim);
  if (lost === null) {
    // If each server has its own store, a restore knows only one, and the others may end later.
    const isAccepted = missed === null || (await isStoredByPeer());
    if ((await recordEpochOutcome(deps, lineage, isAccepted)) === 'begun') return null;
  }
  const earlier = epochs.filter(({ claim }) => claim.lineage.epoch <= lineage.epoch);
  const reason = `the store does not accept epoch ${formatEpoch(lineage)}: ${missed ?? lost ?? abandonedReason}`;
  return { reason, openNote: findOpenNote(earlier) };
}
