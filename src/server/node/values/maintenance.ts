import { ClusterError, limits, must } from '../../../base/index.ts';
import { eventFiles, StoredFile, type TreeState } from '../../../core/tree/index.ts';
import type { SnapshotStore } from '../../../io/interfaces/index.ts';
import {
  findDamagedValues,
  type ValueCensus,
  ValueCleaner,
  type ValueFile,
  type Values,
} from '../../values/index.ts';
import type { Applier } from '../applier.ts';
import type { CommonDeps } from '../common.ts';
import type { BackgroundWork } from './background.ts';
import type { ValueRepair } from './repair.ts';

type ValueMaintenanceDeps = CommonDeps & {
  readonly applier: Applier;
  readonly snapshotStore: SnapshotStore;
  readonly snapshotWriter: { readonly isBusy: boolean; readonly rewrite: () => void };
  readonly valueRepair: ValueRepair;
  readonly values: Values;
  readonly valueWork: BackgroundWork;
};

/** Value files of this many times the size of the data and history call for a snapshot. */
const garbageFactor = 1.7;
/** The delay between such snapshots. It doubles while they free nothing. */
const collectDelayMsMin = 5000;
const collectDelayMsMax = 600_000;
/** The scrubber reads about 1 MiB at a time, at the same rate as that of the log. */
const scrubPauseMs = (limits.scrubPauseMs * 1024 * 1024) / limits.scrubSliceBytes;

/** Frees the space of dead values after each snapshot, and verifies the live ones periodically. */
export class ValueMaintenance {
  readonly #deps: ValueMaintenanceDeps;
  #isMoving = false;
  #isScrubbing = false;
  #scrubAtMs: number | null = null;
  #collectAtMs = 0;
  #collectDelayMs = collectDelayMsMin;

  constructor(deps: ValueMaintenanceDeps) {
    this.#deps = deps;
  }

  /** Call once a second. */
  tick(nowMs: number): void {
    const { snapshotWriter, valueRepair, values, valueWork } = this.#deps;
    const { files } = values;
    if (files === null || !values.isInUse) return;
    valueWork.start(() => files.closeDeleted(nowMs));
    valueRepair.tick(nowMs);
    this.#scrubAtMs ??= nowMs + limits.scrubPassIntervalMs;
    if (nowMs >= this.#scrubAtMs && !this.#isScrubbing) valueWork.start(() => this.#scrub());
    if (nowMs < this.#collectAtMs || this.#isMoving || snapshotWriter.isBusy) return;
    if (files.bytes <= garbageFactor * this.#liveBytesMax + 2 * files.fileBytesMax) return;
    this.#collectAtMs = nowMs + this.#collectDelayMs;
    this.#collectDelayMs = Math.min(2 * this.#collectDelayMs, collectDelayMsMax);
    snapshotWriter.rewrite();
  }

  /** Call when the snapshot of `state` is durable. */
  onSnapshotWritten(state: TreeState, census: ValueCensus): void {
    const { snapshotStore, valueWork } = this.#deps;
    // The previous snapshot remains until the log is known to contain this one.
    if (census.size > 0 && snapshotStore.hasOnly?.(state.appliedIndex) === true)
      valueWork.start(() => this.#clean(state.revision, census));
  }

  get #liveBytesMax(): number {
    const { history, state } = this.#deps.applier;
    return state.fileBytes + Math.max(state.etcd?.history.bytes ?? 0, history.bytes);
  }

  async #clean(revision: number, census: ValueCensus): Promise<void> {
    const { clock, values, valueWork } = this.#deps;
    if (!(await this.#addRecentValues(revision, census))) return;
    const cleaner = new ValueCleaner(values, () => valueWork.pause());
    const fileCount = census.size;
    await cleaner.deleteDeadFiles(census, clock.now());
    if (census.size < fileCount) this.#collectDelayMs = collectDelayMsMin;
    if (this.#isMoving) return;
    this.#isMoving = true;
    await cleaner.moveLiveValues(census);
    this.#isMoving = false;
  }

  /**
   * Adds the values that were replaced up to `revision` but are still in this node's history, which
   * is not part of a snapshot. Returns false if the node has stopped.
   */
  async #addRecentValues(revision: number, census: ValueCensus): Promise<boolean> {
    const { applier, valueWork } = this.#deps;
    const recent = new Set<StoredFile>();
    for (let at = applier.history.oldestEventRevision as number; at <= revision; at++) {
      const event = applier.history.eventAt(at);
      for (const file of typeof event === 'string' ? [] : eventFiles(event, true))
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

  async #scrub(): Promise<void> {
    const { clock, snapshotStore, snapshotWriter, valueRepair, values, valueWork } = this.#deps;
    this.#isScrubbing = true;
    try {
      const source = (await snapshotStore.openStored?.()) ?? null;
      if (source === null) return;
      const files = must(values.files, 'only a node with value files scrubs them');
      const damaged = await findDamagedValues(source, files, () =>
        valueWork.pause(scrubPauseMs),
      ).finally(() => source.close());
      for (const file of damaged.keys()) if (file.deletedAtMs !== null) damaged.delete(file);
      await Promise.all([...damaged.keys()].map((file) => valueRepair.onDamage(file)));
      // The stored snapshot refers to them even if the state no longer does.
      if (damaged.size > 0) snapshotWriter.rewrite();
    } catch (error) {
      // The log's scrubber reports and repairs a damaged snapshot.
      if (!(error instanceof ClusterError)) throw error;
    } finally {
      this.#isScrubbing = false;
      this.#scrubAtMs = clock.now() + limits.scrubPassIntervalMs;
    }
  }
}
