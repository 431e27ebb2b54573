// Reads and extends the stored log of one epoch. The copier decides when.
import {
  ClusterError,
  formatEpoch,
  type Lineage,
  limits,
  noIndex,
  noTerm,
} from '../../../base/index.ts';
import type { Clock, Logger } from '../../../io/interfaces/index.ts';
import { unlessArchived } from '../archived.ts';
import { noHash } from '../entries.ts';
import { storeSnapshot } from '../full-copy.ts';
import { ForkError } from '../history/fork.ts';
import type { EpochRefusal } from '../history/grants.ts';
import { StoredHistory, type StoredHistoryDeps } from '../history/stored-history.ts';
import { hasOnlyBookkeeping, storeIncrement } from '../increment.ts';
import { chunkName, continuationName } from '../names.ts';
import type { NodeResponse } from '../node-view.ts';
import { dateAfter } from '../store-clock.ts';
import {
  findLatestIncrement,
  readRestorableEnd,
  readStoredEnd,
  type StoredLogEnd,
  toFullCopyEnd,
} from '../stored-end.ts';

type EpochLogDeps = StoredHistoryDeps & {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly wallMs: () => number;
};

/** The methods that compare with the node's log throw ForkError if it differs. */
export class EpochLog {
  readonly #deps: EpochLogDeps;
  readonly lineage: Lineage;
  readonly history: StoredHistory;
  /** Set if the store does not accept this epoch. */
  readonly refusal: ForkError | null = null;
  /** The store is verified to contain every entry up to this index that a restore needs. */
  storedIndex = 0;
  /** The node's commit index when it last supplied a full copy. The backlog has no ages up to there. */
  #catchUpIndex = 0;
  /** The first index of the latest known increment. Listings start there. */
  #listingStartIndex = 0;
  #uploadedDigestIndex = 0;
  #uploadedAtMs = 0;
  #continuationCheckedAtMs = 0;
  /** The oldest object that a restore of the latest state was last known to need. */
  #baseName: string | null = null;
  /** The last stored index when the end was read. It exceeds `storedIndex` while a gap is being filled. */
  #lastListedIndex = 0;
  /** The index of the end that was last read from the store. A copy's history forks there. */
  #verifiedEndIndex = -1;

  constructor(deps: EpochLogDeps, refusal: EpochRefusal | null) {
    this.#deps = deps;
    this.lineage = deps.lineage;
    this.history = new StoredHistory(deps);
    if (refusal === null) return;
    const reason = `the store does not accept epoch ${formatEpoch(deps.lineage)}: ${refusal.reason}`;
    this.refusal = new ForkError({ index: noIndex, term: noTerm }, reason);
    this.history.markAsDiverged(this.refusal);
    this.history.settledEpochs.openNote = refusal.openNote;
  }

  get isCatchingUp(): boolean {
    return this.storedIndex < this.#catchUpIndex;
  }

  get hasGap(): boolean {
    return this.storedIndex < this.#lastListedIndex;
  }

  /** Returns the last index that any copier has uploaded, or 0 if the listing shows none. */
  async listLastIndex(): Promise<number> {
    const latest = await findLatestIncrement(this.#deps, this.lineage, this.#listingStartIndex);
    if (latest !== null) this.#listingStartIndex = latest.firstIndex;
    return latest?.lastIndex ?? 0;
  }

  /** Returns the stored end if the node's log continues it, or `null` if that cannot be told yet. */
  async verifyEnd(
    nodeState: NodeResponse,
    isStopping: boolean,
    signal: AbortSignal,
  ): Promise<StoredLogEnd | null> {
    const { committed, lineage } = nodeState;
    const last = await readStoredEnd(this.#deps, lineage, committed.index);
    // A stopping node that is behind the store has nothing to copy, and may have no majority to ask.
    if (isStopping && committed.index < last.lastEntry.index) return null;
    if (!(await this.history.isContinuedBy(nodeState, last, this.storedIndex, signal))) return null;
    const { baseName, end } = await readRestorableEnd(this.#deps, lineage, last);
    this.#baseName = baseName;
    this.#lastListedIndex = last.lastEntry.index;
    this.storedIndex = end.lastEntry.index;
    this.#verifiedEndIndex = end.lastEntry.index;
    return end;
  }

  /** Returns true if the last object has disappeared, as after a rollback of the store. */
  async isMissing({ objectName }: StoredLogEnd): Promise<boolean> {
    if (objectName === null || (await this.#exists(objectName))) return false;
    this.history.forgetClaims();
    return true;
  }

  /** Returns true if the start of the log has disappeared, as under a lifecycle rule. */
  async isBaseMissing(): Promise<boolean> {
    return this.#baseName !== null && !(await unlessArchived(this.#exists(this.#baseName)));
  }

  /**
   * Returns true if a periodic check finds that another copier has claimed the log after `end`. This
   * is how an idle cluster notices its copy.
   */
  async pollContinuation(end: StoredLogEnd): Promise<boolean> {
    const nowMs = this.#deps.clock.now();
    if (
      nowMs - Math.max(this.#continuationCheckedAtMs, this.#uploadedAtMs) <
      limits.backupContinuationCheckMs
    )
      return false;
    this.#continuationCheckedAtMs = nowMs;
    return this.#exists(continuationName(this.lineage, end.lastEntry.index + 1));
  }

  /** A rollback during an upload can erase its continuation, which the original of a copy must find. */
  async #isClaimMissing(afterIndex: number): Promise<boolean> {
    return !(await unlessArchived(this.#exists(continuationName(this.lineage, afterIndex + 1))));
  }

  async #exists(name: string): Promise<boolean> {
    return (await this.#deps.store.read(name, { from: 0, bytes: 1 })) !== null;
  }

  /** Returns true if the new entries can wait for a later upload. */
  mayDefer(response: NodeResponse): boolean {
    const isRecent = this.#deps.clock.now() - this.#uploadedAtMs < limits.backupCheckpointsMs;
    return isRecent && !this.hasGap && hasOnlyBookkeeping(response);
  }

  /** Uploads the entries after `end`. Returns the new end, or `null` if another copier is ahead or the store has changed. */
  async upload(
    end: StoredLogEnd,
    own: NodeResponse,
    isStopping: boolean,
    signal: AbortSignal,
  ): Promise<StoredLogEnd | null> {
    const { clock, node, store } = this.#deps;
    const { index } = end.lastEntry;
    const response = await this.history.claimEntries(own, index, isStopping, signal);
    if (response === null) return null;
    const clocks = node.takeClockPairs(response);
    const digests = response.digests.filter((digest) => digest.index > this.#uploadedDigestIndex);
    const uploaded = await storeIncrement(this.#deps, end, { ...response, digests }, clocks);
    // A rollback of the store during the upload leaves a gap before it, which a copy would not fill.
    if (await this.isMissing(end)) {
      await store.remove([uploaded.objectName]).catch((error: unknown) => {
        if (!(error instanceof ClusterError)) throw error;
      });
      return null;
    }
    if (index === this.#verifiedEndIndex && (await this.#isClaimMissing(index)))
      await this.history.claimEntries(response, index, isStopping, signal);
    this.#baseName ??= uploaded.objectName;
    this.#uploadedAtMs = clock.now();
    this.#listingStartIndex = index + 1;
    this.#uploadedDigestIndex = Math.max(
      this.#uploadedDigestIndex,
      ...digests.map((digest) => digest.index),
    );
    return uploaded;
  }

  /**
   * Stores a full copy because the node has compacted the entries after `end`. States in the gap
   * cannot be restored, but all later ones can.
   */
  async uploadSnapshot(
    end: StoredLogEnd,
    nodeState: NodeResponse,
    signal: AbortSignal,
  ): Promise<StoredLogEnd> {
    const { logger, node } = this.#deps;
    this.#catchUpIndex = nodeState.committed.index;
    const { pieces } = await node.openSnapshot(signal);
    const after = end.lastEntry.index;
    const stored = await storeSnapshot(this.#deps, this.lineage, pieces, async (meta) => {
      await this.history.claimFullCopy(nodeState, after, meta, signal);
      return dateAfter(this.#deps.store, end.lastEntryWallMs, await node.dateState(meta, signal));
    });
    if (await this.#isClaimMissing(after))
      await this.history.claimFullCopy(nodeState, after, stored.meta, signal);
    const { index, term } = stored.meta;
    logger.info(
      { after, index },
      'the log after the last upload was compacted; stored a full copy instead',
    );
    this.#baseName = chunkName(stored.name, 0);
    return toFullCopyEnd(stored.name, { index, term, hash: noHash }, stored.wallMs);
  }
}
