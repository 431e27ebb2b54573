import { assert } from './assert.ts';

/** The current bucket counts of a histogram. */
export type HistogramView = {
  /**
   * Upper bounds in ascending order. `counts` is not cumulative and has one extra bucket for larger
   * values.
   */
  readonly bounds: readonly number[];
  readonly counts: readonly number[];
  readonly sum: number;
  readonly count: number;
};

/** Counts values in buckets. Recording a value takes a few comparisons and does not allocate. */
export class Histogram implements HistogramView {
  readonly bounds: readonly number[];
  readonly counts: number[];
  sum = 0;
  count = 0;

  constructor(bounds: readonly number[]) {
    assert(
      bounds.every((bound, i) => bound > (bounds[i - 1] ?? Number.NEGATIVE_INFINITY)),
      'histogram bounds must be ascending',
    );
    this.bounds = bounds;
    this.counts = new Array<number>(bounds.length + 1).fill(0);
  }

  observe(value: number): void {
    let i = 0;
    while (i < this.bounds.length && value > (this.bounds[i] ?? 0)) i++;
    this.counts[i] = (this.counts[i] ?? 0) + 1;
    this.sum += value;
    this.count += 1;
  }
}

/**
 * Bucket bounds in seconds for disk and quorum latency, from half a millisecond up to the request
 * timeout.
 */
export const secondsBounds: readonly number[] = [
  0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5,
];
