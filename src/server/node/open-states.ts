import { ClusterError, limits } from '../../base/index.ts';
import type { SnapshotSource, SnapshotStore } from '../../io/interfaces/index.ts';
import type { Common } from './common.ts';
import type { SnapshotWriter } from './snapshot-writer.ts';

export type OpenStatesParts = Common & {
  readonly snapshotStore: SnapshotStore;
  readonly snapshotWriter: SnapshotWriter;
};

/** How often is looked whether a snapshot was written. */
const lookMs = 50;

/** Snapshots that readers outside the cluster have open. */
export class OpenStates {
  readonly #parts: OpenStatesParts;
  #open = 0;

  constructor(parts: OpenStatesParts) {
    this.#parts = parts;
  }

  /**
   * The newest snapshot, held open until it is closed. Where there is none yet one is written first, as long as the
   * reader `isWaiting`.
   *
   * @throws ERR_OVERLOADED when as many are open as may be; ERR_TIMEOUT when none could be written.
   */
  async open(isWaiting: () => boolean): Promise<SnapshotSource> {
    const { feedStatesMax: most } = limits;
    if (this.#open >= most) {
      throw new ClusterError('ERR_OVERLOADED', `${most} readers have a snapshot open already`);
    }
    this.#open += 1;
    try {
      const source = await this.#newest(isWaiting);
      let isOpen = true;
      const close = async () => {
        if (isOpen) this.#open -= 1;
        isOpen = false;
        await source.close();
      };
      const { meta, bytes } = source;
      return { meta, bytes, read: (position, length) => source.read(position, length), close };
    } catch (error) {
      this.#open -= 1;
      throw error;
    }
  }

  async #newest(isWaiting: () => boolean): Promise<SnapshotSource> {
    const { clock, snapshotStore, snapshotWriter } = this.#parts;
    const endMs = clock.now() + limits.feedStateMs;
    for (;;) {
      let cause: unknown;
      try {
        const source = await snapshotStore.newest();
        if (source !== null) return source;
        snapshotWriter.writeFresh();
      } catch (error) {
        cause = error;
        snapshotWriter.writeAgain();
      }
      if (!isWaiting() || clock.now() >= endMs) {
        throw new ClusterError('ERR_TIMEOUT', 'This node has no snapshot to give', { cause });
      }
      await new Promise<void>((resolve) => clock.after(lookMs, resolve));
    }
  }
}
