// Measures the age of full copies by cluster time. Unlike a wall clock, it never runs ahead.
import { ClusterError, limits } from '../../../base/index.ts';
import type { SnapshotMeta } from '../../../core/raft/index.ts';
import { type BackupStore, concurrentReadsMax, type StoredFullCopy } from '../catalogue.ts';
import { readFullCopy } from '../full-copy.ts';

/** The time that has at least passed since an epoch's states. */
export type EpochAges = {
  /** Since the last entry of each complete full copy, by its prefix. */
  readonly byPrefix: ReadonlyMap<string, number>;
  /** Since the next epoch started, or 0 for the latest epoch. */
  readonly endMs: number;
};

/** The last entry of a full copy. `meta` is `null` if the copy is unreadable. */
type Moment = {
  readonly epoch: number;
  readonly meta: SnapshotMeta | null;
  readonly wallMs: number;
};

/**
 * An election loses the cluster time since the last entry, so an idle cluster that restarts daily
 * would never expire its copies. The grace period absorbs this allowance twice if a clock was wrong.
 */
const datedMsMax = limits.backupGraceMs / 2;

/** Adds up the intervals between the full copies of a cluster, from its latest epoch to its first. */
export class AgeCounter {
  readonly #backupStore: BackupStore;
  #ageMs: number;
  #endMs = 0;
  #later: Moment | null = null;

  /** @param latestAgeMs  the time that has at least passed since the latest full copy. */
  constructor(backupStore: BackupStore, latestAgeMs: number) {
    this.#backupStore = backupStore;
    this.#ageMs = latestAgeMs;
  }

  async measureEpoch(epoch: number, fullCopies: readonly StoredFullCopy[]): Promise<EpochAges> {
    const ages = { byPrefix: new Map<string, number>(), endMs: this.#endMs };
    const pending = fullCopies.filter(({ isComplete }) => isComplete).reverse();
    while (pending.length > 0) {
      const fulls = pending.splice(0, concurrentReadsMax);
      const moments = await Promise.all(fulls.map((full) => this.#readMoment(epoch, full)));
      for (const [at, { prefix }] of fulls.entries()) {
        this.#stepBackTo(moments[at] as Moment);
        ages.byPrefix.set(prefix, this.#ageMs);
        // Until an epoch has stored its first full copy, a restore needs the previous epoch.
        this.#endMs = this.#ageMs;
      }
    }
    return ages;
  }

  #stepBackTo(from: Moment): void {
    const to = this.#later ?? from;
    // A restore may continue from any cluster time.
    const isComparable = from.epoch === to.epoch && from.meta !== null && to.meta !== null;
    const clusterMs = isComparable ? Math.max(0, to.meta.time - from.meta.time) : 0;
    // Each date bounds the earlier ones, so that the errors of repeated jumps do not add up.
    const datedMs = Math.max(clusterMs, to.wallMs - from.wallMs);
    const isExact = isComparable && from.meta.term === to.meta.term;
    this.#ageMs += isExact ? clusterMs : Math.max(clusterMs, Math.min(datedMs, datedMsMax));
    this.#later = { ...from, wallMs: to.wallMs - datedMs };
  }

  async #readMoment(epoch: number, { prefix, wallMs }: StoredFullCopy): Promise<Moment> {
    try {
      return { epoch, meta: (await readFullCopy(this.#backupStore, prefix)).meta, wallMs };
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      return { epoch, meta: null, wallMs };
    }
  }
}
