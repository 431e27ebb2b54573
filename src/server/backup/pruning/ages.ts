// Measures the age of full copies by cluster time. Unlike a wall clock, it never runs ahead.
import { limits } from '../../../base/index.ts';
import { isArchived } from '../archived.ts';
import { type BackupStore, concurrentReadsMax, type StoredFullCopy } from '../catalogue.ts';
import { readFullCopy } from '../full-copy.ts';
import { isCorrupt } from '../seal.ts';

/** The time that has at least passed since an epoch's states. */
export type EpochAges = {
  /** Since the last entry of each complete full copy, by its prefix. */
  readonly byPrefix: ReadonlyMap<string, number>;
  /** Since the next epoch started, or 0 for the latest epoch. */
  readonly endMs: number;
};

/** The last entry of a full copy. */
type Moment = {
  readonly epoch: number;
  readonly term: number;
  readonly clusterMs: number;
  readonly wallMs: number;
};

/**
 * An election loses the cluster time since the last entry, so an idle cluster that restarts daily
 * would never expire its copies. The grace period absorbs this allowance twice if a clock was wrong.
 */
const wallMsMax = limits.backupGraceMs / 2;

function measureInterval(from: Moment, to: Moment): number {
  // A restore may continue from any cluster time.
  const isSameEpoch = from.epoch === to.epoch;
  const clusterMs = isSameEpoch ? Math.max(0, to.clusterMs - from.clusterMs) : 0;
  if (isSameEpoch && from.term === to.term) return clusterMs;
  return Math.max(clusterMs, Math.min(to.wallMs - from.wallMs, wallMsMax));
}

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
        const moment = moments[at];
        if (moment && this.#later) this.#ageMs += measureInterval(moment, this.#later);
        this.#later = moment ?? this.#later;
        ages.byPrefix.set(prefix, this.#ageMs);
        // Until an epoch has stored its first full copy, a restore needs the previous epoch.
        this.#endMs = this.#ageMs;
      }
    }
    return ages;
  }

  async #readMoment(epoch: number, { prefix, wallMs }: StoredFullCopy): Promise<Moment | null> {
    try {
      const { term, time } = (await readFullCopy(this.#backupStore, prefix)).meta;
      return { epoch, term, clusterMs: time, wallMs };
    } catch (error) {
      if (isCorrupt(error) || isArchived(error)) return null;
      throw error;
    }
  }
}
