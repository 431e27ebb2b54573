import { editDistance } from '../base/index.ts';

/** The one of `names` that `text` was probably meant to be: at most a slip for every three letters. `null`: none is near. */
export function nearest(text: string, names: readonly string[]): string | null {
  // Longer ones are no slips, and would take long to compare.
  if (text.length > 32) return null;
  let best: string | null = null;
  let least = Math.floor(text.length / 3) + 1;
  for (const name of names) {
    const count = editDistance(text.toLowerCase(), name);
    if (count < least) [best, least] = [name, count];
  }
  return best;
}
