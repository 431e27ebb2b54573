import { assert, bootNumber, concatBytes, noTerm } from '../../base/index.ts';
import type { SnapshotMeta } from '../../core/raft/index.ts';
import type {
  LogStore,
  RecoveredState,
  SnapshotSink,
  SnapshotSource,
  SnapshotStore,
} from '../../io/interfaces/index.ts';
import { noSnapshot } from './recovery/recovery.ts';

/**
 * The log of a node without a disk. Nothing survives the process, so the node uses a new id on
 * every start.
 */
export type MemoryLog = {
  /** The empty initial state. */
  readonly recovered: RecoveredState;
  readonly log: LogStore;
  readonly snapshots: SnapshotStore;
};

export const createMemoryLog = (): MemoryLog => ({
  recovered: {
    hardState: { term: noTerm, votedFor: null },
    bootNumber: bootNumber(1),
    snapshot: noSnapshot,
    entries: [],
    suspect: null,
  },
  // Nothing needs to be stored, because Raft already keeps the entries in memory.
  log: { save: async () => {}, compact: async () => {}, stop: async () => {} },
  snapshots: new MemorySnapshots(),
});

class MemorySnapshots implements SnapshotStore {
  #latest: SnapshotSource | null = null;
  #isWriting = false;

  async begin(meta: SnapshotMeta): Promise<SnapshotSink> {
    assert(!this.#isWriting, 'only one snapshot may be written at a time');
    this.#isWriting = true;
    const parts: Uint8Array[] = [];
    return {
      write: async (bytes) => {
        parts.push(bytes.slice());
      },
      finish: async () => {
        assert(this.#isWriting, 'a snapshot must be finished only once');
        this.#isWriting = false;
        if (this.#latest !== null && this.#latest.meta.index > meta.index) return;
        this.#latest = createSource(meta, parts);
      },
      abort: async () => {
        this.#isWriting = false;
      },
    };
  }

  async openLatest(): Promise<SnapshotSource | null> {
    return this.#latest;
  }
}

/** Reads from the chunks as they were written: joining them would briefly need the memory twice. */
function createSource(meta: SnapshotMeta, chunks: readonly Uint8Array[]): SnapshotSource {
  let sizeBytes = 0;
  const ends = chunks.map((chunk) => (sizeBytes += chunk.length));
  const read = async (position: number, length: number): Promise<Uint8Array> => {
    const first = ends.findIndex((end) => end > position);
    const slices: Uint8Array[] = [];
    for (let i = first, at = position; first >= 0 && at < position + length; i++) {
      const [chunk, end] = [chunks[i], ends[i]];
      if (chunk === undefined || end === undefined) break;
      const start = end - chunk.length;
      slices.push(chunk.slice(at - start, position + length - start));
      at = end;
    }
    return concatBytes(slices);
  };
  return { meta, sizeBytes, read, close: async () => {} };
}
