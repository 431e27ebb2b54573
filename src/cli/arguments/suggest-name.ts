import { editDistance } from '../../base/index.ts';

/**
 * Returns the name that `text` is probably a typo of, allowing one edit per three letters, or
 * `null` if none is close.
 */
export function suggestName(text: string, names: readonly string[]): string | null {
  // Longer text is not a typo, and would be slow to compare.
  if (text.length > 32) return null;
  let best: string | null = null;
  let bestDistance = Math.floor(text.length / 3) + 1;
  for (const name of names) {
    const count = editDistance(text.toLowerCase(), name);
    if (count < bestDistance) [best, bestDistance] = [name, count];
  }
  return best;
}
