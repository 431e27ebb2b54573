// The disk of a simulated machine.
//
// - At a power cut, each unsynced sector is kept, lost, torn or filled with garbage. Unsynced sizes
//   and directory changes may be lost too. Synced data is unaffected.
// - A killed process leaves its completed writes. Its operations in flight may complete fully,
//   partly or not at all.
// - Reads, writes and syncs fail on demand. A failed sync drops the dirty data, although reads may
//   still return it. A full disk rejects writes, and a copy-on-write disk also overwrites.
// - Durable data is lost on demand (damage.ts).
import { assert, ClusterError, type Prng } from '../../src/base/index.ts';
import type { SimProcess } from '../process.ts';
import { createTally } from '../tally.ts';
import type { World } from '../world.ts';
import type { CopyOnWriteSpace } from './copy-on-write.ts';
import { DirectoryTree, forEachFile } from './directory-tree.ts';
import { createDiskError } from './failure.ts';
import { diskCountNames, type PowerCutMode } from './image.ts';

export type DiskSpeed = {
  /** The mean duration of a sync or a directory change, which varies by ±50 %. 0 means instant. */
  readonly slowMs: number;
  /** One operation in fifty takes up to this long. */
  readonly tailMs: number;
};

/** The kinds of operation that can be made to fail. `sync` covers files and directories. */
export type FailingOperation = 'read' | 'write' | 'sync';

/** A disk operation that a process has requested. */
export type DiskRequest<T> = {
  /** Performs the operation, and returns or throws its result. */
  readonly apply: () => T;
  /** True for read-only operations. */
  readonly isReadOnly?: boolean;
  /** Performs part of the operation, if it is not atomic. */
  readonly applyPart?: () => void;
  readonly onCompleted?: () => void;
};

/**
 * The state of a disk: its files, timing, PRNG and operations in flight. A process accesses it
 * through `MountedDisk`.
 */
export class SimDisk {
  readonly name: string;
  readonly world: World;
  readonly prng: Prng;
  readonly directoryTree = new DirectoryTree();
  /** Counts the faults that occurred. */
  readonly counts = createTally(diskCountNames);
  speed: DiskSpeed;
  /** True once a fault may have changed durable data. */
  wasCorrupted = false;
  /** Called when a snapshot is about to be published, after which values are cleaned. */
  onSnapshotRenamed: (() => void) | null = null;
  /** `null` means unlimited. Lowering the capacity does not truncate existing files. */
  capacityBytes: number | null = null;
  /** Set this before the first process starts. */
  copyOnWrite: CopyOnWriteSpace | null = null;
  /** The number of upcoming operations of each kind that will fail with EIO. */
  readonly #pendingFailureCounts = createTally(['read', 'write', 'sync']);
  /** The path of a failed read that has not been retried yet. */
  #failedReadPath: string | null = null;
  /** The number of upcoming writes that will be misdirected. */
  #pendingMisdirectCount = 0;
  /** The process that holds the lock on the data directory. */
  #lockHolder: SimProcess | null = null;
  /** The operations in flight, oldest first. */
  readonly #inFlight = new Set<DiskRequest<unknown>>();
  /** Incremented when a process ends, which invalidates its open files. */
  processGeneration = 0;

  constructor(world: World, name: string, speed: DiskSpeed) {
    this.world = world;
    this.name = name;
    this.prng = world.createPrng(`disk ${name}`);
    this.speed = speed;
  }

  // Faults

  /**
   * Simulates kill -9: written data stays in the page cache, and open files and the lock are
   * released. Each operation in flight completes fully, partly or not at all.
   */
  onProcessEnded(): void {
    this.processGeneration++;
    this.#lockHolder = null;
    for (const { apply, applyPart = apply } of this.#inFlight) {
      this.counts.inFlight++;
      const outcome = this.prng.below(3);
      if (outcome === 0) continue;
      try {
        if (outcome === 1) applyPart();
        else apply();
      } catch (error) {
        // The process is gone, so there is no caller to report the failure to.
        if (!(error instanceof ClusterError)) throw error;
      }
    }
    this.#inFlight.clear();
  }

  /** Simulates a power cut: the process ends, and only data that reached the disk survives. */
  powerCut(): void {
    const { prng, counts, directoryTree, world } = this;
    this.onProcessEnded();
    counts.powerCuts++;
    const draw = prng.below(8);
    const mode: PowerCutMode =
      draw === 0 ? 'all lost' : draw === 1 ? 'all kept' : 'each for itself';
    directoryTree.powerCut(prng, mode, counts);
    forEachFile(directoryTree.root, (_, file) => file.powerCut(prng, mode, counts));
    world.mixIntoFingerprint(counts.sectorsLost * 31 + counts.sectorsKept);
    this.trace(() => `loses power, ${mode}`);
  }

  /** Cancels pending faults and removes the capacity limit. Lost data stays lost. */
  heal(): void {
    Object.assign(this.#pendingFailureCounts, createTally(['read', 'write', 'sync']));
    this.#pendingMisdirectCount = 0;
    this.capacityBytes = null;
  }

  /**
   * Makes the next operation of this kind fail. Calls accumulate except for reads, because a read
   * that fails twice counts as corruption.
   */
  failNext(kind: FailingOperation): void {
    if (kind === 'read') this.#pendingFailureCounts.read = 1;
    else this.#pendingFailureCounts[kind]++;
  }

  misdirectNext(): void {
    this.#pendingMisdirectCount++;
  }

  // Operations

  /** Draws the duration of an operation in ms. `share` is its cost relative to a sync. */
  drawDurationMs(share: number): number {
    const { slowMs, tailMs } = this.speed;
    if (slowMs === 0 && tailMs === 0) return 0;
    const { prng } = this;
    const usualMs = slowMs * share * (0.5 + prng.below(1024) / 1024);
    if (prng.below(50) > 0) return usualMs;
    return Math.max(usualMs, (tailMs * prng.below(1024)) / 1024);
  }

  /**
   * Starts an operation. It takes effect on completion, even if the process is paused by then, and
   * `after` is called at that moment. The process receives the result when it next runs.
   */
  startOperation<T>(process: SimProcess, ms: number, request: DiskRequest<T>): Promise<T> {
    const { processGeneration } = this;
    if (request.isReadOnly !== true) this.#inFlight.add(request);
    return new Promise((resolve, reject) => {
      this.world.after(ms, () => {
        // The process has ended, and `onProcessEnded` has already decided the outcome.
        if (processGeneration !== this.processGeneration) return;
        this.#inFlight.delete(request);
        try {
          const value = request.apply();
          process.run('disk', () => resolve(value));
        } catch (error) {
          process.run('disk', () => reject(error));
        }
        request.onCompleted?.();
      });
    });
  }

  /**
   * Fails the operation if a fault is pending. Call it once per operation. `applyPartially` applies the
   * partial effect of the failed operation.
   *
   * @throws ERR_DISK_FAILED  if this operation must fail.
   */
  failIfInjected(
    kind: FailingOperation,
    operation: string,
    path: string,
    applyPartially?: () => void,
  ): void {
    if (kind === 'read' && this.#failedReadPath === path) {
      // Let the retry succeed: this fault is transient, and a second failure would count as
      // corruption.
      this.#failedReadPath = null;
      return;
    }
    if (this.#pendingFailureCounts[kind] === 0) return;
    if (kind === 'read') this.#failedReadPath = path;
    this.#pendingFailureCounts[kind]--;
    this.counts[`${kind}sFailed`]++;
    this.trace(() => `fails a ${kind}`);
    applyPartially?.();
    throw createDiskError(operation, path, 'EIO');
  }

  /** Returns true if this write must be misdirected. Call it once per write. */
  takePendingMisdirect(): boolean {
    if (this.#pendingMisdirectCount === 0) return false;
    this.#pendingMisdirectCount--;
    return true;
  }

  get usedBytes(): number {
    let used = this.copyOnWrite?.snapshotBytes ?? 0;
    forEachFile(this.directoryTree.root, (_, file) => {
      used += this.copyOnWrite?.getUnsharedBytes(file) ?? file.size;
    });
    return used;
  }

  /**
   * Returns the free space in bytes, or `null` if it is unlimited. Open but unlinked files use no
   * space.
   */
  freeBytes(): number | null {
    return this.capacityBytes === null ? null : Math.max(0, this.capacityBytes - this.usedBytes);
  }

  /** Counts and returns an ENOSPC error. */
  createDiskFullError(operation: string, path: string): ClusterError {
    this.counts.full++;
    return createDiskError(operation, path, 'ENOSPC');
  }

  /**
   * Locks the data directory.
   *
   * @throws ERR_LOCKED  if a live process holds the lock.
   */
  lock(process: SimProcess): void {
    const holder = this.#lockHolder;
    if (holder !== null && holder.state !== 'ended') {
      throw new ClusterError(
        'ERR_LOCKED',
        `Cannot use data directory "${this.name}": process ${this.processGeneration} holds it; stop that process or choose another directory`,
      );
    }
    assert(process.state !== 'ended', 'an ended process must not take the lock');
    this.#lockHolder = process;
  }

  unlock(process: SimProcess): void {
    if (this.#lockHolder === process) this.#lockHolder = null;
  }

  trace(text: () => string): void {
    this.world.trace(() => `disk ${this.name} ${text()}`);
  }
}
