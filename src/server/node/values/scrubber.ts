import { ClusterError, limits } from '../../../base/index.ts';
import type { SnapshotStore } from '../../../io/interfaces/index.ts';
import { findDamagedValues, type ValueFiles } from '../../values/index.ts';
import type { BackgroundWork } from './background.ts';
import type { ValueRepair } from './repair.ts';

export type ValueScrubberDeps = {
  readonly snapshotStore: SnapshotStore;
  readonly snapshotWriter: { readonly rewrite: () => void };
  readonly valueRepair: ValueRepair;
  readonly valueWork: BackgroundWork;
};

/** The same rate as that of the log's scrubber. */
const pauseMsPerMib = (limits.scrubPauseMs * 1024 * 1024) / limits.scrubSliceBytes;
/** The reads are scattered, and a network disk allows only a few thousand per second. */
const pauseMsPerRead = 4;

/** Periodically verifies the values of the stored snapshot, while other members still have copies. */
export class ValueScrubber {
  readonly #deps: ValueScrubberDeps;
  /** Infinite during a pass. */
  #dueAtMs: number | null = null;

  constructor(deps: ValueScrubberDeps) {
    this.#deps = deps;
  }

  tick(files: ValueFiles, nowMs: number): void {
    this.#dueAtMs ??= nowMs + files.options.valueScrubIntervalMs;
    if (nowMs < this.#dueAtMs) return;
    this.#dueAtMs = Number.POSITIVE_INFINITY;
    this.#deps.valueWork.start(async () => {
      await this.#scrub(files).catch((error: unknown) => {
        // The log's scrubber reports and repairs a damaged snapshot.
        if (!(error instanceof ClusterError)) throw error;
      });
      this.#dueAtMs = null;
    });
  }

  async #scrub(files: ValueFiles): Promise<void> {
    const { snapshotStore, snapshotWriter, valueRepair, valueWork } = this.#deps;
    const source = (await snapshotStore.openStored?.()) ?? null;
    if (source === null) return;
    const pause = (readCount: number): Promise<boolean> =>
      valueWork.pause(Math.max(pauseMsPerMib, readCount * pauseMsPerRead));
    const found = await findDamagedValues(source, files, { pause }).finally(() => source.close());
    const damaged = [...found.keys()].filter(({ number }) => files.has(number));
    await Promise.all(damaged.map(valueRepair.onDamage));
    // The stored snapshot refers to them even if the state no longer does.
    if (damaged.length > 0) snapshotWriter.rewrite();
  }
}
