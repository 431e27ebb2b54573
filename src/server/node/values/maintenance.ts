import { isDiskFull } from '../../../base/index.ts';
import { eventFiles, StoredFile, type TreeState } from '../../../core/tree/index.ts';
import {
  type ValueCensus,
  ValueCleaner,
  type ValueFile,
  type ValueFiles,
  type Values,
} from '../../values/index.ts';
import type { Applier } from '../applier.ts';
import type { CommonDeps } from '../common.ts';
import { ValueScrubber, type ValueScrubberDeps } from './scrubber.ts';

type ValueMaintenanceDeps = CommonDeps &
  ValueScrubberDeps & {
    readonly applier: Applier;
    readonly diskSpace: { readonly isFull: boolean; readonly isShort: boolean };
    readonly snapshotReceiver: { readonly isReceivingOrAwaitingInstall: boolean };
    readonly snapshotWriter: { readonly isBusy: boolean };
    readonly values: Values;
  };

/** A snapshot is written early if this share of the value files has died since the last one. */
const diedShareMax = 1 / 8;
/** The cleaner leaves at least this share of the value files alive. */
const liveShareMin = 2 / 3;

const countLargeValueBytes = ({ largeValueBytes, etcd }: TreeState): number =>
  largeValueBytes + (etcd?.history.largeValueBytes ?? 0);

/** Frees the space of dead values after each snapshot, and requests one when many have died. */
export class ValueMaintenance {
  readonly #deps: ValueMaintenanceDeps;
  readonly #scrubber: ValueScrubber;
  #isMoving = false;
  #isSealing = false;
  #wasFull = false;
  /** The largest size of the data and history since the last snapshot. */
  #peakLiveBytes = 0;
  #hasCleanedSinceStartup = false;
  /** True if any part of the value files that exceeds the live data may be freeable. */
  #isCensusDue = false;
  /** What the next snapshot can free, apart from the values that have died since the last one. */
  #freeableBytes = 0;

  constructor(deps: ValueMaintenanceDeps) {
    this.#deps = deps;
    this.#scrubber = new ValueScrubber(deps);
  }

  /** Call once a second. */
  tick(nowMs: number): void {
    const { applier, diskSpace, snapshotWriter, values, valueWork } = this.#deps;
    const { files } = values;
    if (!diskSpace.isFull) values.resumeAdoption();
    if (files === null || !values.hasValueFiles) return;
    files.holds.limitTo(applier.state.revision);
    valueWork.start(async () => {
      const freedBytes = await files.closeDeleted(nowMs, diskSpace.isShort);
      // The cleaner may have stopped for lack of this space.
      if (diskSpace.isFull) this.#freeableBytes += freedBytes;
    });
    this.#scrubber.tick(files, nowMs);
    const liveBytes = this.#estimateLiveBytes(applier.state);
    this.#peakLiveBytes = Math.max(this.#peakLiveBytes, liveBytes);
    // An earlier process may have left any amount of garbage.
    if (!this.#hasCleanedSinceStartup)
      this.#freeableBytes = Math.max(0, liveShareMin * files.bytes - this.#peakLiveBytes);
    // The cleaner now tolerates less garbage, and only a snapshot tells it where that is.
    if (diskSpace.isFull && !this.#wasFull) this.#isCensusDue = true;
    this.#wasFull = diskSpace.isFull;
    if (this.#isMoving || this.#isSealing || snapshotWriter.isBusy) return;
    // The incoming values are not part of the state yet, and would count as dead.
    if (this.#deps.snapshotReceiver.isReceivingOrAwaitingInstall) return;
    const diedBytes = this.#freeableBytes + this.#peakLiveBytes - liveBytes;
    const excessBytes = this.#isCensusDue ? files.bytes - countLargeValueBytes(applier.state) : 0;
    if (Math.max(diedBytes, excessBytes) >= this.#getGainBytesMin(files))
      valueWork.start(() => this.#requestSnapshot());
  }

  /** Call when another node's snapshot has arrived, which makes all earlier value files dead. */
  onSnapshotReceived(): void {
    this.#isCensusDue = true;
  }

  /** Call when the snapshot of `state` is durable. */
  onSnapshotWritten(state: TreeState, census: ValueCensus): void {
    const { snapshotStore, valueWork } = this.#deps;
    // The previous snapshot remains until the log is known to contain this one.
    if (snapshotStore.hasOnly?.(state.appliedIndex) !== true) return;
    this.#peakLiveBytes = this.#estimateLiveBytes(state);
    this.#freeableBytes = 0;
    this.#hasCleanedSinceStartup = true;
    this.#isCensusDue = false;
    if (census.size > 0) valueWork.start(() => this.#clean(state.revision, census));
  }

  #estimateLiveBytes({ fileBytes, etcd }: TreeState): number {
    const { applier, diskSpace } = this.#deps;
    return fileBytes + (etcd?.history.bytes ?? 0) + (diskSpace.isFull ? 0 : applier.history.bytes);
  }

  /** Returns the space that is worth an extra snapshot. */
  #getGainBytesMin({ bytes, options }: ValueFiles): number {
    const { diskSpace, values } = this.#deps;
    if (diskSpace.isFull) return options.valueFileBytesMin / 32;
    return Math.max(options.valueFileBytesMin, diedShareMax * bytes, values.snapshotBytes);
  }

  async #requestSnapshot(): Promise<void> {
    const { snapshotWriter, values } = this.#deps;
    this.#isSealing = true;
    await values.sealFiles().catch((error: unknown) => {
      if (!isDiskFull(error)) throw error;
    });
    this.#isSealing = false;
    if (!snapshotWriter.isBusy) snapshotWriter.rewrite();
  }

  async #clean(revision: number, census: ValueCensus): Promise<void> {
    const { clock, diskSpace, values, valueWork } = this.#deps;
    if (!(await this.#addRecentValues(revision, census))) return;
    const cleaner = new ValueCleaner(values, () => valueWork.pause());
    await cleaner.deleteDeadFiles(census, clock.now());
    if (this.#isMoving) return;
    this.#isMoving = true;
    const emptiedBytes = await cleaner.moveLiveValues(census, diskSpace.isFull);
    this.#freeableBytes += emptiedBytes;
    this.#isMoving = false;
  }

  /**
   * Adds the values that were replaced up to `revision` but are still in this node's history, which
   * is not part of a snapshot. Returns false if the node has stopped.
   */
  async #addRecentValues(revision: number, census: ValueCensus): Promise<boolean> {
    const { applier, valueWork } = this.#deps;
    const recent = new Set<StoredFile>();
    // On a full disk, deleting data must free its space before the history expires.
    const events = this.#deps.diskSpace.isFull
      ? [applier.history.findEvent(revision)]
      : applier.history.listEventsThrough(revision);
    for (const event of events) {
      for (const file of event === null ? [] : eventFiles(event, true))
        if (file instanceof StoredFile && file.source !== null) recent.add(file);
      if (valueWork.isSliceOver && !(await valueWork.pause())) return false;
    }
    for (const file of this.#deps.diskSpace.isFull ? [] : applier.history.scanPinnedFiles()) {
      if (file instanceof StoredFile && file.source !== null) recent.add(file);
      if (valueWork.isSliceOver && !(await valueWork.pause())) return false;
    }
    for (const live of census.values()) {
      for (const file of live) {
        recent.delete(file);
        if (valueWork.isSliceOver && !(await valueWork.pause())) return false;
      }
    }
    for (const file of recent) census.get(file.source as ValueFile)?.push(file);
    return true;
  }
}
