// Who may write under the name of a cluster: each epoch is claimed by one, and counts once it has begun.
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

/** Claims the epoch. @returns whose it is now. */
export async function claimEpoch(vault: Vault, claim: EpochClaim): Promise<EpochClaim> {
  const { clusterId, epoch } = claim.lineage;
  const name = claimName(clusterId, epoch);
  const known = await readObject(vault, name, decodeEpochClaim);
  if (known !== null) return known;
  await vault.store.claim(name, seal(name, encodeEpochClaim(claim), vault.key));
  return (await readObject(vault, name, decodeEpochClaim)) ?? claim;
}

/** Says that the epoch has begun, or that whoever claimed it is given up. @returns which of the two holds. */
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

/** A running cluster is in `claim.lineage`: the store is to know, if nobody else has that epoch there. */
export async function enterEpoch(vault: Vault, claim: EpochClaim): Promise<void> {
  const { lineage, clusterName } = claim;
  const owner = await claimEpoch(vault, claim);
  if (!sameLineage(owner.lineage, lineage)) {
    throw new ClusterError(
      'ERR_STORE_REFUSED',
      `Cannot copy cluster "${clusterName}": in the store its epoch ${lineage.epoch} is ${epochText(owner.lineage)}, begun at ${owner.address}, and here it is ${epochText(lineage)}; keep one of the two and stop the other, then: ${nextEpochCommand(vault)}`,
    );
  }
  if ((await settleEpoch(vault, lineage, true)) === 'begun') return;
  throw new ClusterError(
    'ERR_STORE_REFUSED',
    `Cannot copy cluster "${clusterName}": its epoch ${epochText(lineage)} was given up before it had begun; begin the next one: ${nextEpochCommand(vault)}`,
  );
}

/** With which the nodes of a folder go on, whatever epochs the store knows. */
export const nextEpochCommand = ({ key, store }: Vault): string =>
  `\`${lineForShell(['doozerd', 'new-epoch', '-backup', store.name, ...keyOption(key), 'DIR'])}\``;

/** That makes the cluster of the store go on from there. */
export const restoreCommand = ({ key, store }: Vault, clusterName: string): string => {
  const from = ['-from', store.name, ...keyOption(key), '-c', clusterName];
  return lineForShell(['doozerd', 'restore', 'DIR', ...from, '-replace']);
};

const keyOption = (key: Vault['key']): string[] => (key === null ? [] : ['-backup-key', 'FILE']);

/** Epochs through this one are over for good, and are not read again: a claim has to be answered in time. */
export type Past = { epoch: number };

/**
 * Who goes on as this cluster after `past`, the last of them; `null`: nobody. Asked by a member that lives: it gives up
 * claims that nobody decided on, since whoever made them took the cluster for dead.
 */
export async function successorOf(
  vault: Vault,
  { clusterId }: Lineage,
  past: Past,
): Promise<EpochClaim | null> {
  let epoch = past.epoch + 1;
  let successor: EpochClaim | null = null;
  // After a start there may be thousands that were given up: the more there are, the more are read together.
  for (let together = 1; ; together = Math.min(2 * together, readTogetherMax)) {
    const wanted = Array.from({ length: together }, (_, i) => epoch + i);
    for (const found of await Promise.all(wanted.map((each) => epochAt(vault, clusterId, each)))) {
      if (found === null) return successor;
      const { claim } = found;
      // What comes after a successor is not this cluster's to judge.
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

/** As `successorOf`, for people. */
export async function replacedBy(
  vault: Vault,
  clusterName: string,
  lineage: Lineage,
  past: Past = { epoch: lineage.epoch },
): Promise<CopyReport['successor']> {
  const successor = await successorOf(vault, lineage, past);
  if (successor === null) return null;
  const { address } = successor;
  const why = `cluster "${clusterName}" has a successor, begun at ${address}; if this one is to go on in its place, stop that one and all nodes of this one, and then: ${nextEpochCommand(vault)}`;
  return { epoch: successor.lineage.epoch, address, why };
}
