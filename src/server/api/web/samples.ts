import { type HistogramView, limits } from '../../../base/index.ts';
import type { Sample } from './messages.ts';

/** Monotonic counters. A sample is the difference between two readings. */
export type SampleCounters = {
  readonly revision: number;
  readonly commitSeconds: HistogramView;
  /** `null` if it is not measured. */
  readonly saveSeconds: HistogramView | null;
};

type HistogramSnapshot = {
  readonly counts: readonly number[];
  readonly sum: number;
  readonly count: number;
};

const snapshotHistogram = (view: HistogramView | null): HistogramSnapshot =>
  view === null
    ? { counts: [], sum: 0, count: 0 }
    : { counts: [...view.counts], sum: view.sum, count: view.count };

/** One sample per second for the last two minutes. */
export class SampleRing {
  readonly #samples: Sample[] = [];
  #lastRevision: number | null = null;
  #lastCommitHistogram = snapshotHistogram(null);
  #lastSaveHistogram = snapshotHistogram(null);
  #sampledAtMs = 0;

  get all(): readonly Sample[] {
    return this.#samples;
  }

  /** Adds a sample for the time since the previous call. Returns `null` on the first call. */
  takeSample(
    { revision, commitSeconds, saveSeconds }: SampleCounters,
    nowMs: number,
  ): Sample | null {
    const [before, commit, save] = [
      this.#lastRevision,
      this.#lastCommitHistogram,
      this.#lastSaveHistogram,
    ];
    const seconds = Math.max(0.001, (nowMs - this.#sampledAtMs) / 1000);
    this.#lastRevision = revision;
    this.#lastCommitHistogram = snapshotHistogram(commitSeconds);
    this.#lastSaveHistogram = snapshotHistogram(saveSeconds);
    this.#sampledAtMs = nowMs;
    if (before === null) return null;
    const commitNow = summarizeSince(commitSeconds, commit);
    const saveNow = saveSeconds === null ? noLatency : summarizeSince(saveSeconds, save);
    const sample: Sample = {
      writes: Math.round(Math.max(0, revision - before) / seconds),
      commitMs: commitNow.meanMs,
      commitP99Ms: commitNow.p99Ms,
      saveMs: saveNow.meanMs,
      saveP99Ms: saveNow.p99Ms,
    };
    this.#samples.push(sample);
    if (this.#samples.length > limits.webSamplesMax) this.#samples.shift();
    return sample;
  }
}

type LatencySummary = { readonly meanMs: number | null; readonly p99Ms: number | null };

const noLatency: LatencySummary = { meanMs: null, p99Ms: null };

const toHundredths = (ms: number): number => Math.round(ms * 100) / 100;

/**
 * Summarises the observations added to a histogram. `p99Ms` is the upper bound of the bucket that
 * contains the 99th percentile.
 */
function summarizeSince(now: HistogramView, before: HistogramSnapshot): LatencySummary {
  const count = now.count - before.count;
  if (count <= 0) return noLatency;
  const meanMs = toHundredths(((now.sum - before.sum) / count) * 1000);
  let cumulative = 0;
  for (const [i, total] of now.counts.entries()) {
    cumulative += total - (before.counts[i] ?? 0);
    const bound = now.bounds[i];
    if (cumulative >= count * 0.99) {
      const highest = now.bounds.at(-1) ?? 0;
      return { meanMs, p99Ms: toHundredths((bound ?? highest) * 1000) };
    }
  }
  return { meanMs, p99Ms: null };
}
