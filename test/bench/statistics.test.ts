import { describe, expect, it } from 'vitest';
import {
  formatNumber,
  median,
  pairedRatio,
  quantile,
  summary,
} from '../../tools/bench/statistics.mjs';

describe('benchmark statistics', () => {
  it('computes the median of odd, even and empty lists', () => {
    expect(median([9, 1, 10])).toBe(9);
    expect(median([4, 1, 2, 100])).toBe(3);
    expect(median([])).toBeNaN();
  });

  it('does not reorder its input', () => {
    const figures = [3, 1, 2];
    median(figures);
    expect(figures).toEqual([3, 1, 2]);
  });

  it('summarises the median and range', () => {
    expect(summary([5, 1, 3])).toEqual({ median: 3, min: 1, max: 5, rounds: 3 });
  });

  it('compares builds round by round', () => {
    // The ratio of the medians would be 1, because both are 200.
    expect(pairedRatio([100, 200, 400], [120, 240, 200])).toMatchObject({ median: 1.2, min: 0.5 });
  });

  it('compares only rounds that have both values', () => {
    expect(pairedRatio([100, 200], [150])).toMatchObject({ median: 1.5, rounds: 1 });
    expect(pairedRatio([], [1])).toBeNull();
    expect(pairedRatio([0], [1])).toBeNull();
  });

  it('computes quantiles', () => {
    const hundred = Array.from({ length: 100 }, (_, i) => i);
    expect(quantile(hundred, 0.5)).toBe(50);
    expect(quantile(hundred, 0.99)).toBe(99);
    expect(quantile(hundred, 1)).toBe(99);
    expect(quantile([], 0.5)).toBe(0);
  });

  it('formats numbers to about three significant digits', () => {
    expect([123_456, 12.34, 1.234, 0.1234, Number.NaN].map(formatNumber)).toEqual([
      '123,456',
      '12.3',
      '1.23',
      '0.123',
      '-',
    ]);
  });
});
