// Statistics over the rounds of a case.

/** Returns NaN for an empty list. */
export function median(numbers) {
  const sorted = [...numbers].sort((a, b) => a - b);
  const half = Math.floor(sorted.length / 2);
  if (sorted.length === 0) return Number.NaN;
  return sorted.length % 2 === 1 ? sorted[half] : (sorted[half - 1] + sorted[half]) / 2;
}

/** `numbers` must not be empty. */
export function summary(numbers) {
  return {
    median: median(numbers),
    min: Math.min(...numbers),
    max: Math.max(...numbers),
    rounds: numbers.length,
  };
}

/**
 * Summarises `b / a` over the rounds in which both were measured. Returns `null` if there are none.
 */
export function pairedRatio(a, b) {
  const ratios = [];
  for (let i = 0; i < Math.min(a.length, b.length); i++) {
    if (Number.isFinite(a[i]) && Number.isFinite(b[i]) && a[i] !== 0) ratios.push(b[i] / a[i]);
  }
  return ratios.length === 0 ? null : summary(ratios);
}

/** Returns the quantile `part` (0 to 1) of a sorted list, or 0 if the list is empty. */
export const quantile = (sorted, part) =>
  sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * part))] ?? 0;

/** Formats a number with about three significant digits, and thousands separators. */
export function formatNumber(n) {
  if (!Number.isFinite(n)) return '-';
  const size = Math.abs(n);
  if (size >= 100) return String(Math.round(n)).replace(/\B(?=(\d{3})+$)/g, ',');
  return n.toFixed(size >= 10 ? 1 : size >= 1 ? 2 : 3);
}
