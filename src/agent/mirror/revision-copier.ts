import { grpcCodes } from '../../protocol/etcd/index.ts';
import { Diverged } from './continuity.ts';
import { GrpcError, SnapshotNeeded } from './errors.ts';
import type { RevisionFeed } from './revision-feed.ts';
import type { Revision } from './revision-queue.ts';
import type { MirrorTarget } from './target.ts';

const revisionsInFlightMax = 256;
/** A watch that delivers nothing for this long, although etcd is ahead, is started again. */
const stalledWatchMs = 15_000;

/** Applies the revisions that one connection to etcd reports. After a failure of etcd, start a new one. */
export class RevisionCopier {
  /** The mirror's revision. */
  revision: number;
  readonly #feed: RevisionFeed;
  readonly #target: MirrorTarget;
  readonly #prepare: (leaseIds: bigint[]) => Promise<void>;
  /** The revisions that were taken from the feed, until they are applied. */
  #taken: readonly Revision[] = [];

  /**
   * @param feed  may start before `revision`. The copier closes it.
   * @param prepare  runs before each batch, with the leases of its keys.
   */
  constructor(
    feed: RevisionFeed,
    target: MirrorTarget,
    revision: number,
    prepare: (leaseIds: bigint[]) => Promise<void>,
  ) {
    this.revision = revision;
    this.#feed = feed;
    this.#target = target;
    this.#prepare = prepare;
  }

  async copyThrough(revision: number): Promise<void> {
    let deadlineMs = performance.now() + stalledWatchMs;
    while (this.revision < revision) {
      if (await this.copyNext(stalledWatchMs)) deadlineMs = performance.now() + stalledWatchMs;
      if (performance.now() >= deadlineMs)
        throw new GrpcError(
          grpcCodes.unavailable,
          `etcd has not sent revision ${this.revision + 1}`,
        );
    }
  }

  /** Returns false if no revision arrived in time. */
  async copyNext(waitMs: number): Promise<boolean> {
    if (this.#taken.length === 0) this.#taken = await this.#feed.take(waitMs);
    if (this.#taken.length === 0) return false;
    const revisions = this.#taken.filter(({ number }) => number > this.revision);
    if (revisions.length > 0) {
      await this.#prepare(revisions.flatMap(({ keys }) => keys.map(({ lease }) => lease)));
      await this.#apply(revisions);
    }
    this.#taken = [];
    return true;
  }

  interrupt(): void {
    this.#feed.interrupt();
  }

  close(): void {
    this.#feed.close();
  }

  /** A revision that overtakes its predecessor, after a retry, is rejected and sent again. */
  async #apply(revisions: readonly Revision[]): Promise<void> {
    const first = revisions[0]?.number ?? 0;
    while (this.revision < (revisions.at(-1)?.number ?? 0)) {
      const at = this.revision + 1 - first;
      const results = await Promise.all(
        revisions
          .slice(at, at + revisionsInFlightMax)
          .map(({ keys }) => this.#target.tryApply({ kind: 'mirrorChanges', keys })),
      );
      this.revision = Math.max(...results.map(({ revision }) => revision));
      const reason = results[0]?.reason ?? null;
      const next = this.revision + 1;
      if (reason === 'keyTooLong' || reason === 'requestTooLarge')
        throw new SnapshotNeeded(`a key of revision ${next} exceeds a limit`);
      if (reason !== null)
        throw new Diverged(`revision ${next} of etcd does not follow from the mirror (${reason})`);
    }
  }
}
