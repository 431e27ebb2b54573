// Fake storage for one node that retains exactly the saved data across restarts.
import {
  assert,
  bootNumber,
  emptyMembership,
  logIndex,
  noIndex,
  noTerm,
  noTime,
} from '../../src/base/index.ts';
import type { Entry, HardState, PersistRequest, SnapshotMeta } from '../../src/core/raft/index.ts';
import { createSnapshotDecoder, emptyTree, type TreeState } from '../../src/core/tree/index.ts';
import type {
  Clock,
  LogStore,
  RecoveredState,
  SnapshotStore,
} from '../../src/io/interfaces/index.ts';
import { decodeEntry, encodeEntry } from '../../src/protocol/index.ts';

const noSnapshot: SnapshotMeta = {
  index: noIndex,
  term: noTerm,
  time: noTime,
  membership: emptyMembership,
  membershipAt: { index: noIndex, term: noTerm },
};

type SavedSnapshot = { readonly meta: SnapshotMeta; readonly parts: readonly Uint8Array[] };

export class FakeNodeStore {
  readonly #clock: Clock;
  #hardState: HardState = { term: noTerm, votedFor: null };
  #boot = 0;
  #entries: Entry[] = [];
  #snapshot: SavedSnapshot | null = null;
  #writing = false;
  #saving = false;
  readonly clockStore = {
    originMs: null as number | null,
    async save(originMs: number) {
      this.originMs = originMs;
    },
  };
  /** Makes saves fail. */
  failNext = false;
  failSnapshots = false;
  /** Makes the latest snapshot unreadable until a new one is written. */
  isSnapshotGone = false;
  /** Corrupts the tree that the next start loads from the latest snapshot. */
  rot: ((state: TreeState) => TreeState) | null = null;
  /** The diverged states that were saved for diagnosis. */
  readonly evidence: { readonly meta: SnapshotMeta; readonly parts: readonly Uint8Array[] }[] = [];
  /** Blocks saves while true, like a stalled disk. */
  isStuck = false;
  saveMs = 0;
  saves = 0;
  snapshotsWritten = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  readonly log: LogStore = {
    save: async (batch) => {
      assert(!this.#saving, 'saves must not overlap');
      this.#saving = true;
      await this.#wait();
      if (this.saveMs > 0)
        await new Promise<void>((resolve) => this.#clock.after(this.saveMs, resolve));
      while (this.isStuck) await new Promise<void>((resolve) => this.#clock.after(10, resolve));
      this.#saving = false;
      if (this.failNext) throw new Error('the disk refused');
      this.saves++;
      this.#save(batch);
    },
    compact: async (through) => {
      await this.#wait();
      assert(
        through <= (this.#snapshot?.meta.index ?? 0),
        'compaction must not go beyond the snapshot',
      );
    },
    stop: async () => {},
    // Compaction removes nothing, so all saved entries stay readable.
    read: async (after, through, bytesMax) => {
      await this.#wait();
      const at = this.#entries.find(({ index }) => index === after.index);
      if (after.index > 0 && at === undefined) return { kind: 'compacted' };
      if (at !== undefined && at.term !== after.term) return { kind: 'diverged' };
      const found = this.#entries.filter(({ index }) => index > after.index && index <= through);
      let bytes = 0;
      const upto = found.findIndex((entry) => {
        bytes += encodeEntry(entry).length;
        return bytes > bytesMax;
      });
      const fits = upto < 0 ? found : found.slice(0, Math.max(1, upto));
      return { kind: 'entries', entries: fits.map(encodeEntry) };
    },
  };

  readonly snapshots: SnapshotStore = {
    begin: async (meta) => {
      assert(!this.#writing, 'only one snapshot may be written at a time');
      this.#writing = true;
      const parts: Uint8Array[] = [];
      return {
        write: async (bytes) => {
          parts.push(bytes.slice());
          await this.#wait();
          if (this.failSnapshots) throw new Error('the disk refused');
        },
        finish: async () => {
          await this.#wait();
          this.#writing = false;
          this.snapshotsWritten++;
          this.isSnapshotGone = false;
          if ((this.#snapshot?.meta.index ?? 0) <= meta.index) this.#snapshot = { meta, parts };
        },
        abort: async () => {
          await this.#wait();
          this.#writing = false;
        },
      };
    },
    beginDivergedDump: async (meta) => {
      const parts: Uint8Array[] = [];
      return {
        write: async (bytes) => {
          parts.push(bytes.slice());
          await this.#wait();
        },
        finish: async () => {
          this.evidence.push({ meta, parts });
        },
        abort: async () => {},
      };
    },
    openLatest: async () => {
      if (this.#snapshot === null) return null;
      if (this.isSnapshotGone) throw new Error('it is gone');
      const { meta, parts } = this.#snapshot;
      const whole = joined(parts);
      return {
        meta,
        sizeBytes: whole.length,
        read: async (position, length) => whole.slice(position, position + length),
        close: async () => {},
      };
    },
  };

  /** Sets the initial log of a bootstrapping node. Call before the first start. */
  fill(entries: readonly Entry[], hardState: HardState): void {
    this.#entries = [...entries];
    this.#hardState = hardState;
  }

  /** Returns the recovered state, which shares no entries or tree with earlier starts. */
  recover(): { readonly recovered: RecoveredState; readonly state: TreeState } {
    this.#boot++;
    this.#writing = false;
    this.#saving = false;
    const meta = this.#snapshot?.meta ?? noSnapshot;
    const entries = this.#entriesAfter(meta).map((entry) =>
      decodeEntry(encodeEntry(entry).slice()),
    );
    const boot = bootNumber(this.#boot);
    return {
      recovered: {
        hardState: this.#hardState,
        bootNumber: boot,
        snapshot: meta,
        entries,
        suspect: null,
      },
      state: this.#state(),
    };
  }

  /**
   * Returns the log entries after a snapshot. A complete snapshot is used even if the log was not
   * yet reset to start from it, and entries that conflict with it are dropped.
   */
  #entriesAfter(meta: SnapshotMeta): Entry[] {
    const agrees =
      meta.index === 0 ||
      this.#entries.some(({ index, term }) => index === meta.index && term === meta.term) ||
      this.#entries[0]?.index === meta.index + 1;
    if (!agrees) this.#entries = [];
    return this.#entries.filter(({ index }) => index > meta.index);
  }

  #state(): TreeState {
    const { rot } = this;
    this.rot = null;
    const state = this.#decodeSnapshot();
    return rot === null ? state : rot(state);
  }

  #decodeSnapshot(): TreeState {
    if (this.#snapshot === null) return emptyTree();
    const decoder = createSnapshotDecoder();
    for (const part of this.#snapshot.parts) decoder.push(part);
    return decoder.finish();
  }

  #save({ snapshot, hardState, truncateFrom, entries, lastPosition }: PersistRequest): void {
    if (snapshot !== null) {
      assert(
        snapshot.index === this.#snapshot?.meta.index,
        'the snapshot must be durable before the save',
      );
      this.#entries = [];
    }
    if (hardState !== null) this.#hardState = hardState;
    if (truncateFrom !== null) {
      this.#entries = this.#entries.filter(({ index }) => index < truncateFrom);
    }
    for (const entry of entries) {
      const last = this.#entries.at(-1)?.index ?? logIndex(entry.index - 1);
      assert(entry.index === last + 1, 'appended entries must be consecutive');
      this.#entries.push(entry);
    }
    const last = this.#entries.at(-1);
    assert(
      last === undefined || last.index === lastPosition.index,
      'the whole batch must be stored',
    );
  }

  /** Yields for one loop iteration, so that other work can interleave with disk operations. */
  #wait(): Promise<void> {
    return new Promise((resolve) => this.#clock.soon(resolve));
  }
}

/** Concatenates buffers. */
export function joined(parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}
