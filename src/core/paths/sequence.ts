/**
 * Revisions are safe integers, so 16 digits fit any of them. Zero padding makes the names sort
 * numerically.
 */
const suffixDigits = 16;

/** Returns the path of a sequential file created at `revision`. The result is not validated. */
export const sequencePath = (prefix: string, revision: number): string =>
  `${prefix}${String(revision).padStart(suffixDigits, '0')}`;

/**
 * Returns a placeholder for all sequential paths with this prefix. `#` is invalid in names, so only
 * a wildcard can match the suffix, and a glob that matches the placeholder matches every such path.
 */
export const anySequencePath = (prefix: string): string => `${prefix}${'#'.repeat(suffixDigits)}`;
