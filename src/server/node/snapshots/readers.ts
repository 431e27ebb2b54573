import { ClusterError, limits } from '../../../base/index.ts';
import type { SnapshotSource, SnapshotStore } from '../../../io/interfaces/index.ts';
import type { CommonDeps } from '../common.ts';
import type { SnapshotWriter } from './writer.ts';

export type SnapshotReadersDeps = CommonDeps & {
  readonly snapshotStore: SnapshotStore;
  readonly snapshotWriter: SnapshotWriter;
};

/** The interval for polling whether the snapshot has been written. */
const pollMs = 50;

/** Opens snapshots for readers outside the cluster, and limits how many are open. */
export class SnapshotReaders {
  readonly #deps: SnapshotReadersDeps;
  #openCount = 0;

  constructor(deps: SnapshotReadersDeps) {
    this.#deps = deps;
  }

  /**
   * Opens the latest snapshot; the caller must close it. If there is none, or the tree has since
   * shrunk, writes one first and waits while `isWaiting` returns true.
   *
   * @throws ERR_OVERLOADED if too many snapshots are open; ERR_TIMEOUT if none could be written in
   * time.
   */
  async open(isWaiting: () => boolean): Promise<SnapshotSource> {
    const { feedSnapshotsMax: max } = limits;
    if (this.#openCount >= max) {
      throw new ClusterError(
        'ERR_OVERLOADED',
        `${max} readers already have a snapshot open; retry later`,
      );
    }
    this.#openCount += 1;
    try {
      const source = await this.#openLatest(isWaiting);
      let isOpen = true;
      const close = async () => {
        if (isOpen) this.#openCount -= 1;
        isOpen = false;
        await source.close();
      };
      const { meta, sizeBytes } = source;
      return { meta, sizeBytes, read: (position, length) => source.read(position, length), close };
    } catch (error) {
      this.#openCount -= 1;
      throw error;
    }
  }

  async #openLatest(isWaiting: () => boolean): Promise<SnapshotSource> {
    const { clock, snapshotStore, snapshotWriter } = this.#deps;
    const endMs = clock.now() + limits.feedSnapshotTimeoutMs;
    for (;;) {
      let cause: unknown;
      try {
        // A replica reloads when the data has shrunk, and the old snapshot would not fit.
        const source = snapshotWriter.replaceIfShrunk() ? null : await snapshotStore.openLatest();
        if (source !== null) return source;
        snapshotWriter.writeFresh();
      } catch (error) {
        cause = error;
        snapshotWriter.rewriteUnreadable();
      }
      if (!isWaiting() || clock.now() >= endMs) {
        throw new ClusterError('ERR_TIMEOUT', 'This node could not write a snapshot in time', {
          cause,
        });
      }
      await new Promise<void>((resolve) => clock.after(pollMs, resolve));
    }
  }
}
