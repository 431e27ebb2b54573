import { limits } from '../../base/index.ts';
import { commonPrefixLength } from '../../core/paths/index.ts';
import {
  type ApplyResult,
  beginApply,
  type Change,
  type File,
  runSteps,
  type Steps,
  type TreeState,
} from '../../core/tree/index.ts';
import type { CommonDeps } from './common.ts';

type EntryRunnerDeps = Pick<CommonDeps, 'clock' | 'options' | 'owner'>;

export type EntryResult = ApplyResult & {
  /** Set if the events exceed `limits.entryEventsMax`: the text that starts all of their paths. */
  readonly skippedEventsPrefix?: string;
};

type PausedEntry = {
  readonly change: Change;
  readonly steps: Steps<EntryResult>;
  readonly startMs: number;
};

/** Computes the result of one entry at a time, and pauses within a large one. */
export class EntryRunner {
  readonly #deps: EntryRunnerDeps;
  readonly #stepsPerRun: number;
  #paused: PausedEntry | null = null;
  #filesNeededToResume: readonly File[] = [];
  #isInSimulatedStepDelay = false;
  #longEntryGraceUntilMs = Number.NEGATIVE_INFINITY;
  /** When the first and the latest of the long entries with overlapping grace periods started. */
  readonly #longEntrySeries = { firstStartMs: 0, latestStartMs: 0 };

  constructor(deps: EntryRunnerDeps) {
    this.#deps = deps;
    this.#stepsPerRun = deps.options.applyStepDelayMs === undefined ? limits.applySteps : 1;
  }

  get pausedChange(): Change | null {
    return this.#paused?.change ?? null;
  }

  get filesNeededToResume(): readonly File[] {
    return this.#filesNeededToResume;
  }

  /** See `NodeOptions.applyStepDelayMs`. */
  get isInSimulatedStepDelay(): boolean {
    return this.#isInSimulatedStepDelay;
  }

  /** See `limits.longEntryMs`. */
  isLargeEntryDelayingRequests(nowMs: number): boolean {
    const { firstStartMs, latestStartMs } = this.#longEntrySeries;
    if (nowMs < this.#longEntryGraceUntilMs)
      return latestStartMs - firstStartMs <= limits.longEntrySeriesMsMax;
    const pausedMs = nowMs - (this.#paused?.startMs ?? nowMs);
    return pausedMs >= limits.longEntryMs;
  }

  /** Returns `null` if the entry is not complete. The next call must then have the same arguments. */
  run(state: TreeState, change: Change): EntryResult | null {
    const begun = this.#paused?.steps ?? beginApply(state, change);
    if ('state' in begun) return begun;
    const result = runSteps(begun, this.#stepsPerRun, state);
    if ('state' in result) {
      this.#paused = null;
      return result;
    }
    this.#filesNeededToResume = result.neededFiles;
    this.#pause(change, begun);
    return null;
  }

  /** Call when the state is replaced. */
  discardPaused(): void {
    this.#paused = null;
  }

  #pause(change: Change, steps: Steps<ApplyResult>): void {
    const { clock, options, owner } = this.#deps;
    const nowMs = clock.now();
    this.#paused ??= { change, steps: summariseEventsAfter(steps), startMs: nowMs };
    const { startMs } = this.#paused;
    if (nowMs - startMs >= limits.longEntryMs) {
      if (startMs >= this.#longEntryGraceUntilMs) this.#longEntrySeries.firstStartMs = startMs;
      this.#longEntrySeries.latestStartMs = startMs;
      this.#longEntryGraceUntilMs = nowMs + limits.longEntryGraceMs;
    }
    if (options.applyStepDelayMs === undefined) return;
    this.#isInSimulatedStepDelay = true;
    clock.after(options.applyStepDelayMs, () => {
      this.#isInSimulatedStepDelay = false;
      owner.wakeLoop();
    });
  }
}

function* summariseEventsAfter(steps: Steps<ApplyResult>): Steps<EntryResult> {
  const result = yield* steps;
  if (result.events.length <= limits.entryEventsMax) return result;
  let prefix: string = result.events[0]?.path ?? '';
  for (const { path } of result.events) {
    if (!path.startsWith(prefix)) prefix = prefix.slice(0, commonPrefixLength(prefix, path));
    yield;
  }
  return { ...result, skippedEventsPrefix: prefix };
}
