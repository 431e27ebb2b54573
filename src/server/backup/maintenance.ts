// One maintenance run on a backup store: prunes old objects, merges increments, and verifies the
// backup with a test restore.
import {
  ClusterError,
  formatWallTime,
  type Lineage,
  limits,
  sameLineage,
} from '../../base/index.ts';
import type { Clock, Logger, StoredObject } from '../../io/interfaces/index.ts';
import {
  type BackupStore,
  type EpochObjects,
  listAllFullCopies,
  listIncrements,
  type StoredEpoch,
} from './catalogue.ts';
import { findChainBase, findGap } from './chain.ts';
import { pruneContinuations } from './history/continuations.ts';
import { findOpenNote } from './history/notes.ts';
import { listRecentIncrements } from './log-listing.ts';
import { checkStore } from './marker.ts';
import { findUnmerged, mergeIncrements } from './merge.ts';
import { logPrefix } from './names.ts';
import { NodeView } from './node-view.ts';
import { AgeCounter, type EpochAges } from './pruning/ages.ts';
import { prune } from './pruning/prune.ts';
import { combinePolicies, type RetentionPolicy } from './pruning/retention.ts';
import { isCorrupt } from './seal.ts';
import { findFirstUploadMs, unlessFuture } from './store-clock.ts';
import { listEpochs } from './stored-epochs.ts';
import type { NodeLog, VerificationReport } from './types.ts';
import {
  checkSpaceForRestore,
  findObsoleteVerifications,
  findTestedMs,
  findVerifiedFullCopy,
  listVerifications,
  storeNodeState,
  verificationDueMs,
  verifyBackup,
} from './verify.ts';

export type MaintenanceRequest = {
  /** False to only read the verification status. */
  readonly mayWork: boolean;
  /**
   * True if this node's copier is the active one. The node then waits an extra hour so that another
   * node does the maintenance.
   */
  readonly isCopying: boolean;
  /** The previous verification report. */
  readonly proof: VerificationReport;
  /** How long ago a report first named `proof.latestCopy`, by a monotonic clock. */
  readonly latestCopyAgeMs: number;
};

export type MaintenanceNode = NodeLog & {
  /** Returns the current policies of the members, including those that are down. */
  readonly readRetentionPolicies: () => Promise<readonly RetentionPolicy[]>;
};

export type MaintenanceDeps = BackupStore & {
  readonly node: MaintenanceNode;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the wall time in ms since 1970. */
  readonly wallMs: () => number;
  readonly retentionPolicy: RetentionPolicy;
};

/**
 * @returns the updated verification report, or `null` if there was nothing to maintain or the store
 * or node was unreachable.
 */
export async function runMaintenance(
  deps: MaintenanceDeps,
  request: MaintenanceRequest,
): Promise<VerificationReport | null> {
  const maintenance = new MaintenanceRun(deps, request.proof.isDeletionDenied);
  return maintenance.tryStep(() =>
    maintenance.run(request).catch((error: unknown) => {
      if (!isCorrupt(error)) throw error;
      // Even the store's metadata is unreadable.
      return { ...request.proof, trouble: error.message };
    }),
  );
}

/** The stored objects of a cluster at the start of a run. */
type StoreInventory = {
  readonly storeNowMs: number;
  readonly lineage: Lineage;
  readonly epochs: readonly StoredEpoch[];
  /** Has all increments only if the run may prune them. */
  readonly epochObjects: EpochObjects;
  readonly mayPrune: boolean;
  readonly verifications: readonly StoredObject[];
};

const findLatestPrefix = ({ fullCopies }: EpochObjects): string | undefined =>
  fullCopies.findLast(({ isComplete }) => isComplete)?.prefix;

class MaintenanceRun {
  readonly #deps: MaintenanceDeps;
  readonly #node: NodeView;
  /** Never aborted. A run is cancelled by killing its process. */
  readonly #neverAbortedSignal = new AbortController().signal;
  #isDeletionDenied: boolean | undefined;

  constructor(deps: MaintenanceDeps, isDeletionDenied: boolean | undefined) {
    this.#isDeletionDenied = isDeletionDenied;
    this.#deps = deps;
    this.#node = new NodeView(deps);
  }

  /**
   * Runs one step. On failure it logs the error and returns `null`, so that later steps still run.
   */
  async tryStep<T>(run: () => Promise<T>): Promise<T | null> {
    try {
      return await run();
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.#deps.logger.info({ why: error.message }, 'backup maintenance failed');
      return null;
    }
  }

  async run(request: MaintenanceRequest): Promise<VerificationReport | null> {
    const { mayWork, isCopying, proof } = request;
    const inventory = await this.#readInventory(mayWork);
    if (inventory === null) return null;
    if (!mayWork) return this.#buildReport(inventory, proof);
    const { epochObjects, mayPrune, storeNowMs: nowMs } = inventory;
    const extraDelayMs = isCopying ? limits.backupMaintenanceMs : 0;
    const isDue = (sinceMs: number | null) => sinceMs !== null && sinceMs + extraDelayMs <= nowMs;
    // Prune first, because the store may be full.
    if (mayPrune && (await this.#tryDeletion(this.#prune(inventory, request))))
      this.#isDeletionDenied = false;
    // A partial listing may omit the merged increments before the latest full copy.
    const full = mayPrune ? undefined : epochObjects.fullCopies.findLast((it) => it.isComplete);
    const small = findUnmerged(epochObjects.increments).filter(
      ({ lastIndex }) => lastIndex > (full?.index ?? 0),
    );
    if (isDue(findFirstUploadMs(small) + limits.backupMaintenanceMs)) {
      await this.tryStep(() => mergeIncrements(this.#deps, inventory.lineage, small));
    }
    const dueMs = verificationDueMs(epochObjects, inventory.verifications, nowMs);
    const gap = findGap(findChainBase(epochObjects.fullCopies), epochObjects.increments);
    if (gap === null && !isDue(dueMs)) return this.#buildReport(inventory, proof);
    const result = await this.tryStep(() => this.#testRestoreOrStoreFullCopy(inventory));
    const fullCopies = await listAllFullCopies(this.#deps.store, inventory.lineage);
    const verifications = await listVerifications(this.#deps, inventory.lineage);
    const after = { ...inventory, epochObjects: { ...epochObjects, fullCopies }, verifications };
    const storeNowMs = await this.#deps.store.nowMs();
    return this.#buildReport({ ...after, storeNowMs }, { ...proof, ...result });
  }

  async #readInventory(mayWork: boolean): Promise<StoreInventory | null> {
    const summary = await this.#node.readStatus(this.#neverAbortedSignal);
    if (summary === null) return null;
    const { lineage } = summary;
    await checkStore(this.#deps);
    const epochs = await listEpochs(this.#deps, lineage.clusterId);
    const newest = epochs.findLast(({ state }) => state === 'begun');
    // The copier has not registered its epoch yet, or the cluster has a successor that now owns the
    // data.
    if (newest === undefined || !sameLineage(newest.claim.lineage, lineage)) return null;
    const nowMs = await this.#deps.store.nowMs();
    const verifications = await listVerifications(this.#deps, lineage);
    const mayPrune = mayWork && (await this.#mayDelete(lineage));
    return {
      mayPrune,
      storeNowMs: nowMs,
      lineage,
      epochs,
      epochObjects: await this.#listObjects(
        lineage,
        mayPrune ? listIncrements : listRecentIncrements,
      ),
      verifications,
    };
  }

  async #listObjects(lineage: Lineage, list = listIncrements): Promise<EpochObjects> {
    const { store } = this.#deps;
    return {
      increments: await list(store, lineage),
      fullCopies: await listAllFullCopies(store, lineage),
    };
  }

  /**
   * Verifies the backup with a test restore. If that fails, stores a full copy of the node's state
   * instead.
   */
  async #testRestoreOrStoreFullCopy({
    epochs,
    lineage,
    storeNowMs: nowMs,
  }: StoreInventory): Promise<Partial<VerificationReport>> {
    const { clock, logger } = this.#deps;
    const startMs = clock.now();
    try {
      const { damageWarnings, index } = await verifyBackup(this.#deps, lineage);
      const tookMs = Math.round(clock.now() - startMs);
      for (const what of damageWarnings)
        logger.error({ what }, 'worked around damage in the backup');
      logger.info({ index, tookMs }, 'the backup was verified by a test restore');
      return { atMs: null, tookMs };
    } catch (error) {
      if (error instanceof ClusterError && error.code === 'ERR_DISK_FAILED') {
        logger.error({ error: error.message }, 'cannot verify the backup');
        return { failedMs: nowMs, trouble: error.message };
      }
      if (!isCorrupt(error)) throw error;
      const problem = error.message;
      // This node may have the other history.
      if (findOpenNote(epochs) !== null) return { failedMs: nowMs, trouble: problem };
      logger.error(
        { error: problem },
        'the backup cannot be restored; storing a new full copy from the node',
      );
      await this.tryStep(() => storeNodeState(this.#deps, this.#node, this.#neverAbortedSignal));
      return { failedMs: nowMs, trouble: problem };
    }
  }

  /**
   * Builds the report from the store's records too, because another node may have verified the
   * backup.
   */
  async #buildReport(
    { epochObjects, storeNowMs: nowMs, verifications }: StoreInventory,
    known: VerificationReport,
  ): Promise<VerificationReport> {
    const { fullCopies, increments } = epochObjects;
    const verified = await findVerifiedFullCopy(this.#deps, fullCopies);
    const proofTimes = [verified, ...verifications].map((it) => it?.storedAtMs ?? 0);
    const atMs = Math.max(...proofTimes.map((ms) => unlessFuture(ms, nowMs))) || null;
    const isOwn = known.atMs === null || known.atMs === atMs;
    const tookMs = isOwn ? known.tookMs : null;
    const isDeletionDenied = this.#isDeletionDenied;
    const latestCopy = findLatestPrefix(epochObjects);
    const summary = {
      atMs,
      tookMs,
      ...(latestCopy !== undefined && { latestCopy }),
      ...(isDeletionDenied !== undefined && { isDeletionDenied }),
      ...(await checkSpaceForRestore(this.#deps, epochObjects)),
    };
    const { failedMs, trouble } = known;
    if (failedMs !== null && unlessFuture(failedMs, nowMs) >= (atMs ?? 0))
      return { ...summary, failedMs, trouble };
    const testedMs = findTestedMs(verified, epochObjects, verifications, nowMs);
    const firstMs = (increments[0] ?? fullCopies[0])?.storedAtMs ?? nowMs;
    const sinceMs = verified && testedMs ? testedMs : Math.max(testedMs, firstMs);
    const isLate = nowMs - sinceMs >= limits.backupUnverifiedMs;
    const problem = isLate
      ? `no test restore has succeeded since ${formatWallTime(sinceMs)}`
      : null;
    return { ...summary, failedMs: null, trouble: problem };
  }

  /** Does not repeat a successful test, because each leaves a delete marker in a versioned bucket. */
  async #mayDelete(lineage: Lineage): Promise<boolean> {
    if (this.#isDeletionDenied === false) return true;
    return this.#tryDeletion(this.#deps.store.remove([`${logPrefix(lineage)}/none`]));
  }

  /** Returns true on success. A denial is no error, because some operators make their backup undeletable. */
  async #tryDeletion(deletion: Promise<void>): Promise<boolean> {
    const onError = (error: unknown): false => {
      if (!(error instanceof ClusterError) || error.code !== 'ERR_STORE_REFUSED') throw error;
      if (this.#isDeletionDenied !== true) {
        this.#deps.logger.info(
          { why: error.message },
          'warning: the store denies deletion, so the backup grows without limit; to apply --backup-keep, permit deletion (s3:DeleteObject in a bucket)',
        );
      }
      this.#isDeletionDenied = true;
      return false;
    };
    return (await this.tryStep(() => deletion.then(() => true, onError))) ?? false;
  }

  async #prune(
    { epochs, epochObjects, lineage, storeNowMs: nowMs, verifications }: StoreInventory,
    { latestCopyAgeMs, proof }: MaintenanceRequest,
  ): Promise<void> {
    const { logger, node, retentionPolicy: own, wallMs } = this.#deps;
    const retentionPolicy = combinePolicies([own, ...(await node.readRetentionPolicies())]);
    const isSeen =
      proof.latestCopy !== undefined && proof.latestCopy === findLatestPrefix(epochObjects);
    const counter = new AgeCounter(this.#deps, isSeen ? latestCopyAgeMs : 0);
    let isVerified = false;
    let removed = 0;
    for (const { claim, state, storedAtMs } of epochs.toReversed()) {
      // Skip an epoch that was abandoned long ago, because its objects have already been pruned.
      if (state === 'given up' && nowMs - storedAtMs > 2 * limits.backupGraceMs) continue;
      const isNewest = sameLineage(claim.lineage, lineage);
      const objects = isNewest ? epochObjects : await this.#listObjects(claim.lineage);
      // An abandoned epoch is never restored, and an undecided one has no age yet.
      let ages: EpochAges = { byPrefix: new Map(), endMs: state === 'given up' ? Infinity : 0 };
      if (state === 'begun')
        ages = await counter.measureEpoch(claim.lineage.epoch, objects.fullCopies);
      const when = { nowMs: Math.min(nowMs, wallMs()), ages };
      const done = await prune(this.#deps, objects, retentionPolicy, when, isVerified);
      isVerified ||= done.hasVerifiedCopy;
      removed += done.removedCount;
      if (done.removedCount > 0) {
        const { increments, fullCopies } = await this.#listObjects(claim.lineage);
        const ends = [
          ...increments.map(({ lastIndex }) => lastIndex),
          ...fullCopies.map(({ index }) => index),
        ];
        await pruneContinuations(this.#deps, claim.lineage, new Set(ends));
      }
    }
    const obsolete = findObsoleteVerifications(verifications, nowMs);
    await this.#deps.store.remove(obsolete.map(({ name }) => name));
    if (removed > 0) logger.debug({ removed }, 'pruned old objects from the backup');
  }
}
