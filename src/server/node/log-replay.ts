import { ClusterError, isDiskFull, type LogIndex, limits } from '../../base/index.ts';
import { detachCommand, type Entry } from '../../core/raft/index.ts';
import { decodeEntry } from '../../protocol/index.ts';
import type { Values } from '../values/index.ts';
import type { Applier } from './applier.ts';
import type { CommonDeps } from './common.ts';

type LogReplayDeps = Pick<CommonDeps, 'log' | 'options' | 'owner'> & {
  readonly applier: Pick<Applier, 'applied' | 'enqueue' | 'isFrozen' | 'lastQueuedIndex'>;
  readonly snapshotWriter: { readonly onCommitted: (entries: readonly Entry[]) => void };
  readonly values: Pick<Values, 'waitIfBacklogged'>;
};

/**
 * Passes committed entries to the applier in order: first those that recovery left on disk, a chunk
 * at a time, and then those of the Raft core.
 */
export class LogReplay {
  readonly #deps: LogReplayDeps;
  /** The last entry to read, or `null` once the replay is over. */
  #throughIndex: LogIndex | null;
  /** The entries that the core has committed meanwhile. They are shared with its log. */
  #laterBatches: (readonly Entry[])[] = [];
  /** The next read starts once this is applied, so that at most two chunks are in memory. */
  #previousChunkEndIndex = 0;
  #runningRead: Promise<void> | null = null;

  constructor(deps: LogReplayDeps, throughIndex: LogIndex) {
    this.#deps = deps;
    this.#throughIndex = throughIndex > deps.applier.lastQueuedIndex ? throughIndex : null;
  }

  get isRunning(): boolean {
    return this.#throughIndex !== null;
  }

  enqueue(committed: readonly Entry[]): void {
    if (committed.length === 0) return;
    if (this.isRunning) this.#laterBatches.push(committed);
    else this.#passOn(committed);
  }

  /** Starts to read the next chunk, if the applier needs one. */
  readAhead(): void {
    if (this.#throughIndex === null || this.#runningRead !== null) return;
    const { applier, owner } = this.#deps;
    // A diverged state is replaced only once the queue has reached the index of the replacement.
    if (applier.applied.index < this.#previousChunkEndIndex && !applier.isFrozen) return;
    this.#runningRead = this.#readChunk(this.#throughIndex).then(() => {
      this.#runningRead = null;
      owner.wakeLoop();
    }, owner.onFatalError);
  }

  /** Call before a snapshot replaces the whole log. */
  cancel(): void {
    this.#throughIndex = null;
    this.#laterBatches = [];
  }

  async stop(): Promise<void> {
    this.cancel();
    await this.#runningRead;
  }

  async #readChunk(throughIndex: LogIndex): Promise<void> {
    const { applier, log, options, values } = this.#deps;
    // Unlike new writes, a replay is not slowed by the disk, so its values could pile up in memory.
    await values.waitIfBacklogged().catch((error: unknown) => {
      if (!isDiskFull(error)) throw error;
    });
    const index = applier.lastQueuedIndex;
    const bytesMax = Math.min(limits.replayChunkBytes, options.catchUpLogBytes);
    const found = await log.read?.({ index, term: null }, throughIndex, bytesMax, true);
    if (!this.isRunning) return;
    if (found?.kind !== 'entries' || found.entries.length === 0) throw unreadableError(index);
    this.#previousChunkEndIndex = index;
    this.#passOn(found.entries.map((bytes) => detachCommand(decodeEntry(bytes))));
    if (applier.lastQueuedIndex < throughIndex) return;
    for (const batch of this.#laterBatches) this.#passOn(batch);
    this.cancel();
  }

  #passOn(entries: readonly Entry[]): void {
    this.#deps.applier.enqueue(entries);
    this.#deps.snapshotWriter.onCommitted(entries);
  }
}

const unreadableError = (after: LogIndex): ClusterError =>
  new ClusterError(
    'ERR_DISK_CORRUPT',
    `Cannot read the log after entry ${after}, although it was intact when the node started; check the disk, and start the node again`,
  );
