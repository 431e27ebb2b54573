import type { SnapshotSource } from '../../io/interfaces/index.ts';
import { createSnapshotExpiredError } from '../values/index.ts';
import type { StoredSnapshot } from './snapshot-list.ts';

/** Tracks the readers of snapshots, because a replaced file takes up space until they close it. */
export class OpenSnapshots {
  readonly #snapshotByReader = new Map<SnapshotSource, StoredSnapshot>();
  readonly #isCurrent: (snapshot: StoredSnapshot) => boolean;

  constructor(isCurrent: (snapshot: StoredSnapshot) => boolean) {
    this.#isCurrent = isCurrent;
  }

  /** Returns a source whose reads fail after `closeReplaced` has closed it. */
  track(snapshot: StoredSnapshot, source: SnapshotSource): SnapshotSource {
    let reading: Promise<unknown> = Promise.resolve();
    let closing: Promise<void> | null = null;
    const reader: SnapshotSource = {
      ...source,
      read: (position, length) => {
        if (closing !== null) return Promise.reject(createSnapshotExpiredError());
        const result = source.read(position, length);
        reading = Promise.allSettled([reading, result]).then(() => {});
        return result;
      },
      close: () => {
        this.#snapshotByReader.delete(reader);
        closing ??= reading.then(source.close);
        return closing;
      },
    };
    this.#snapshotByReader.set(reader, snapshot);
    return reader;
  }

  /** The size of the replaced snapshots that are still open. */
  get heldBytes(): number {
    const sizes = new Map(this.#listReplaced().map(([reader, file]) => [file, reader.sizeBytes]));
    return [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0);
  }

  async closeReplaced(): Promise<void> {
    for (const [reader] of this.#listReplaced()) await reader.close();
  }

  #listReplaced(): [SnapshotSource, StoredSnapshot][] {
    return [...this.#snapshotByReader].filter(([, snapshot]) => !this.#isCurrent(snapshot));
  }
}
