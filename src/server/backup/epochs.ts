// Epoch claims decide which nodes may write under a cluster's name. Each epoch has one claimant and
// takes effect once it has started.
import {
  ClusterError,
  type ClusterId,
  epochText,
  type Lineage,
  lineForShell,
  sameLineage,
} from '../../base/index.ts';
import {
  decodeEpochClaim,
  type EpochClaim,
  encodeEpochClaim,
  encodeEpochOutcome,
} from '../../protocol/index.ts';
import { readObject, readTogetherMax, stateOf, type Vault } from './catalogue.ts';
import { claimName, outcomeName } from './names.ts';
import { seal } from './seal.ts';
import type { CopyReport } from './types.ts';

/** Tries to claim an epoch. @returns the winning claim, which may be another node's. */
export async function claimEpoch(vault: Vault, claim: EpochClaim): Promise<EpochClaim> {
  const { clusterId, epoch } = claim.lineage;
  const name = claimName(clusterId, epoch);
  const known = await readObject(vault, name, decodeEpochClaim);
  if (known !== null) return known;
  await vault.store.claim(name, seal(name, encodeEpochClaim(claim), vault.key));
  return (await readObject(vault, name, decodeEpochClaim)) ?? claim;
}

/**
 * Records that the epoch has started or is abandoned. The first decision wins. @returns the
 * recorded outcome.
 */
export async function settleEpoch(
  vault: Vault,
  lineage: Lineage,
  hasBegun: boolean,
): Promise<'begun' | 'given up'> {
  const known = await stateOf(vault, lineage);
  if (known !== 'claimed') return known;
  const name = outcomeName(lineage.clusterId, lineage.epoch);
  await vault.store.claim(name, seal(name, encodeEpochOutcome(hasBegun), vault.key));
  const settled = await stateOf(vault, lineage);
  return settled === 'claimed' ? (hasBegun ? 'begun' : 'given up') : settled;
}

/**
 * Registers the epoch of a running cluster. @throws ERR_STORE_REFUSED if another claim owns that
 * epoch or it was abandoned.
 */
export async function enterEpoch(vault: Vault, claim: EpochClaim): Promise<void> {
  const { lineage, clusterName } = claim;
  const owner = await claimEpoch(vault, claim);
  if (!sameLineage(owner.lineage, lineage)) {
    throw new ClusterError(
      'ERR_STORE_REFUSED',
      `Cannot back up cluster "${clusterName}": the store's epoch ${lineage.epoch} is ${epochText(owner.lineage)}, started at ${owner.address}, but this node's is ${epochText(lineage)}; keep one of the two clusters and stop the other, then run ${nextEpochCommand(vault)}`,
    );
  }
  if ((await settleEpoch(vault, lineage, true)) === 'begun') return;
  throw new ClusterError(
    'ERR_STORE_REFUSED',
    `Cannot back up cluster "${clusterName}": its epoch ${epochText(lineage)} was abandoned in the store before it started; start a new epoch with ${nextEpochCommand(vault)}`,
  );
}

/**
 * Returns the command that continues from a data directory, in an epoch later than all in the
 * store.
 */
export const nextEpochCommand = ({ key, store }: Vault): string =>
  `\`${lineForShell(['doozerd', 'new-epoch', '-backup', store.name, ...keyOption(key), 'DIR'])}\``;

/** Returns the command that replaces the cluster with its backup. */
export const restoreCommand = ({ key, store }: Vault, clusterName: string): string => {
  const from = ['-from', store.name, ...keyOption(key), '-c', clusterName];
  return lineForShell(['doozerd', 'restore', 'DIR', ...from, '-replace']);
};

const keyOption = (key: Vault['key']): string[] => (key === null ? [] : ['-backup-key', 'FILE']);

/**
 * Epochs up to this one are settled and are not read again, so that a new claim can be answered in
 * time.
 */
export type Past = { epoch: number };

/**
 * Returns the claim of the latest started epoch after `past`, or `null` if there is none. The
 * caller is a running member, so this also abandons undecided, unforced claims: their authors
 * wrongly assumed that the cluster was dead.
 */
export async function successorOf(
  vault: Vault,
  { clusterId }: Lineage,
  past: Past,
): Promise<EpochClaim | null> {
  let epoch = past.epoch + 1;
  let successor: EpochClaim | null = null;
  // After a restart there may be thousands of abandoned epochs to read, so the batch size doubles.
  for (let together = 1; ; together = Math.min(2 * together, readTogetherMax)) {
    const wanted = Array.from({ length: together }, (_, i) => epoch + i);
    for (const found of await Promise.all(wanted.map((each) => epochAt(vault, clusterId, each)))) {
      if (found === null) return successor;
      const { claim } = found;
      // Claims after a successor are for that successor to decide.
      const isOpen = successor === null && found.state === 'claimed' && !claim.isForced;
      const state = isOpen ? await settleEpoch(vault, claim.lineage, false) : found.state;
      if (state === 'begun') successor = claim;
      if (state === 'given up' && epoch === past.epoch + 1) past.epoch = epoch;
      epoch++;
    }
  }
}

async function epochAt(vault: Vault, clusterId: ClusterId, epoch: number) {
  const claim = await readObject(vault, claimName(clusterId, epoch), decodeEpochClaim);
  return claim && { claim, state: await stateOf(vault, claim.lineage) };
}

/** Like `findSuccessor`, with an explanation for the operator. */
export async function replacedBy(
  vault: Vault,
  clusterName: string,
  lineage: Lineage,
  past: Past = { epoch: lineage.epoch },
): Promise<CopyReport['successor']> {
  const successor = await successorOf(vault, lineage, past);
  if (successor === null) return null;
  const { address } = successor;
  const why = `cluster "${clusterName}" has a successor, started at ${address}; to keep this cluster instead, stop the successor and all nodes of this cluster, then run ${nextEpochCommand(vault)}`;
  return { epoch: successor.lineage.epoch, address, why };
}
