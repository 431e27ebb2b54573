// Epoch claims decide which nodes may write under a cluster's name. Each epoch has one claimant and
// takes effect once it has started.
import { type ClusterId, formatShellCommand, type Lineage, noIndex } from '../../base/index.ts';
import type { Logger } from '../../io/interfaces/index.ts';
import {
  decodeEpochClaim,
  type EpochClaim,
  encodeEpochClaim,
  encodeEpochOutcome,
} from '../../protocol/index.ts';
import { type BackupStore, concurrentReadsMax, readEpochState, readObject } from './catalogue.ts';
import { applyNote, type Note, type OpenNote, toNote } from './history/notes.ts';
import { claimName, outcomeName } from './names.ts';
import { recordObjection } from './objections.ts';
import { seal } from './seal.ts';
import type { CopyReport, Successor } from './types.ts';

/** Tries to claim an epoch. @returns the winning claim, which may be another node's. */
export async function claimEpoch(backupStore: BackupStore, claim: EpochClaim): Promise<EpochClaim> {
  const { clusterId, epoch } = claim.lineage;
  const name = claimName(clusterId, epoch);
  const known = await readObject(backupStore, name, decodeEpochClaim);
  if (known !== null) return known;
  await backupStore.store.createIfAbsent(
    name,
    seal(name, encodeEpochClaim(claim), backupStore.key),
  );
  return (await readObject(backupStore, name, decodeEpochClaim)) ?? claim;
}

/**
 * Records that the epoch has started or is abandoned. The first decision wins. @returns the
 * recorded outcome.
 */
export async function recordEpochOutcome(
  backupStore: BackupStore,
  lineage: Lineage,
  hasStarted: boolean,
): Promise<'begun' | 'given up'> {
  const known = await readEpochState(backupStore, lineage);
  if (known !== 'claimed') return known;
  const name = outcomeName(lineage.clusterId, lineage.epoch);
  await backupStore.store.createIfAbsent(
    name,
    seal(name, encodeEpochOutcome(hasStarted), backupStore.key),
  );
  const settled = await readEpochState(backupStore, lineage);
  return settled === 'claimed' ? (hasStarted ? 'begun' : 'given up') : settled;
}

/** Stores `note` under the number of `epoch`. Returns false if something else has that number. */
export async function addNote(
  backupStore: BackupStore,
  note: Note,
  at: Pick<Lineage, 'clusterId' | 'epoch'> & Pick<EpochClaim, 'clusterName' | 'address'>,
): Promise<boolean> {
  const { clusterId, epoch, clusterName, address } = at;
  const lineage = { clusterId, epoch, epochId: note };
  const claim = { clusterName, lineage, index: noIndex, revision: 0, address, isForced: false };
  if (toNote(await claimEpoch(backupStore, claim)) !== note) return false;
  await recordEpochOutcome(backupStore, lineage, false);
  return true;
}

/** Returns the command that continues from a data directory, whatever the store contains. */
export const forceEpochCommand = ({ key, store }: BackupStore, ...options: string[]): string => {
  const words = ['--backup', store.name, ...keyOption(key), ...options, '--force', '--yes', 'DIR'];
  return `\`${formatShellCommand(['doozerd', 'new-epoch', ...words])}\``;
};

export const copyCommand =
  '`doozerd new-epoch --copy --yes DIR`, and remove or change --backup on all nodes';
export const restartSteps =
  'then start that node, and the others with empty data directories, after you have moved their old ones aside';

/** A new epoch would reuse the successor's number and keys, whereas a copy puts its keys on hold. */
export const lostSuccessorRemedy = `start the successor, so that it is stored again, and wait until its backup is up to date before you replace it; only if it is lost too, stop all nodes of this cluster, on one run ${copyCommand}; ${restartSteps}`;

/** Returns the command that replaces the cluster with its backup. */
export const restoreCommand = ({ key, store }: BackupStore, clusterName: string): string => {
  const from = ['--from', store.name, ...keyOption(key), '--cluster', clusterName];
  return formatShellCommand(['doozerd', 'restore', 'DIR', ...from, '--replace']);
};

const keyOption = (key: BackupStore['key']): string[] =>
  key === null ? [] : [key.isText ? '--config' : '--backup-key', 'FILE'];

/**
 * Epochs up to this one are already decided and are not read again, so that a running member can
 * object to a new claim in time.
 */
export type SettledEpochs = { readonly throughEpoch: number; readonly openNote: OpenNote | null };

export const noneSettled = ({ epoch }: Lineage): SettledEpochs => ({
  throughEpoch: epoch,
  openNote: null,
});

/** The claims after a cluster's epoch. */
export type Claims = {
  readonly from: SettledEpochs;
  /** True if a rollback of the store has taken back the last claim of `from`. */
  readonly hasLostClaims: boolean;
  readonly settled: SettledEpochs;
  /** The latest epoch that has started. */
  readonly successor: Successor | null;
};

type SuccessorSearchDeps = BackupStore & { readonly logger: Logger };

/**
 * Reads the claims that follow `from`. The caller is a running member, so this also abandons undecided
 * claims that were not forced: the nodes that made them wrongly assumed that the cluster was dead.
 */
export async function readClaims(
  deps: SuccessorSearchDeps,
  lineage: Lineage,
  from = noneSettled(lineage),
  mayObject = true,
): Promise<Claims> {
  const hasLostClaims = !(await isStillSettled(deps, lineage, from));
  let settled = hasLostClaims ? noneSettled(lineage) : from;
  let epoch = settled.throughEpoch + 1;
  let successor: Successor | null = null;
  // After a restart there may be thousands of abandoned epochs to read, so the batch size doubles.
  for (let batchSize = 1; ; batchSize = Math.min(2 * batchSize, concurrentReadsMax)) {
    const batch = Array.from({ length: batchSize }, (_, i) =>
      readEpoch(deps, lineage.clusterId, epoch + i),
    );
    for (const found of await Promise.all(batch)) {
      if (found === null) return { from, hasLostClaims, settled, successor };
      const { claim } = found;
      // Once a successor cluster is found, any later claims are left for that cluster to decide.
      const isOpen =
        mayObject && successor === null && found.state === 'claimed' && !claim.isForced;
      const state = isOpen ? await objectTo(deps, claim) : found.state;
      if (state === 'begun') successor = { epoch, address: claim.address };
      if (state === 'given up' && epoch === settled.throughEpoch + 1)
        settled = { throughEpoch: epoch, openNote: applyNote(settled.openNote, claim) };
      epoch++;
    }
  }
}

async function isStillSettled(
  backupStore: BackupStore,
  { clusterId, epoch: own }: Lineage,
  { throughEpoch, openNote }: SettledEpochs,
): Promise<boolean> {
  // The refused claimant may have taken that number again.
  const isAbandoned = async (epoch: number) =>
    epoch === own || (await readEpochState(backupStore, { clusterId, epoch })) === 'given up';
  if (!(await isAbandoned(throughEpoch))) return false;
  if (openNote === null || throughEpoch === own) return true;
  // After the rollback, a member may have written the note's outcome again, or a refused copy the whole note.
  const note = await backupStore.store.read(claimName(clusterId, throughEpoch));
  return note !== null && isAbandoned(throughEpoch - 1);
}

async function objectTo(
  deps: SuccessorSearchDeps,
  claim: EpochClaim,
): Promise<'begun' | 'given up'> {
  const { address, lineage } = claim;
  if (toNote(claim) !== null) return recordEpochOutcome(deps, lineage, false);
  // The record comes first, so that a claimant which restarts cannot miss it.
  await recordObjection(deps, lineage);
  const outcome = await recordEpochOutcome(deps, lineage, false);
  if (outcome === 'given up') {
    deps.logger.error(
      { claimant: address, store: deps.store.name },
      'objected to an attempt to restore this running cluster; find the other nodes that use its backup store, and give them their own',
    );
  }
  return outcome;
}

async function readEpoch(backupStore: BackupStore, clusterId: ClusterId, epoch: number) {
  const claim = await readObject(backupStore, claimName(clusterId, epoch), decodeEpochClaim);
  return claim && { claim, state: await readEpochState(backupStore, claim.lineage) };
}

/** Explains a successor to the operator. */
export function describeSuccessor(
  backupStore: BackupStore,
  clusterName: string,
  { address, epoch, isLost }: Successor,
): NonNullable<CopyReport['successor']> {
  // The store may lose the successor before the operator runs the command.
  const command = forceEpochCommand(backupStore, '--after-epoch', String(epoch));
  const advice = isLost
    ? `, which the store has lost; ${lostSuccessorRemedy}`
    : `; to keep this cluster instead, stop the successor and all nodes of this cluster, and on one run ${command}; ${restartSteps}`;
  const why = `cluster "${clusterName}" has a successor, started at ${address}${advice}`;
  return { epoch, address, why };
}
