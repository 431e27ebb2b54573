export const isNightly = process.env['TEST_TIER'] === 'nightly';
/** True in a plain `npm test`, which runs only the main cases of each area. */
export const isQuick = process.env['TEST_TIER'] === 'quick';

/** Returns the number of random cases or seeds to run: all at night, fewer in CI, and fewest in `npm test`. */
export const scale = (
  nightly: number,
  ci = Math.ceil(nightly / 5),
  quick = Math.ceil(ci / 4),
): number => (isNightly ? nightly : isQuick ? quick : ci);

/** `.ci/run` derives it from the commit, so that successive commits run all cases. */
const seed = Number(process.env['SAMPLE_SEED'] ?? 1);
if (!Number.isSafeInteger(seed) || seed < 1)
  throw new Error(`SAMPLE_SEED is "${process.env['SAMPLE_SEED']}"; give a whole number from 1`);

/**
 * Returns the columns to run in one row of a table of cases: all in the nightly tier, otherwise one.
 * Successive rows get successive columns, and `SAMPLE_SEED` shifts them.
 */
export const pickColumns = <T>(columns: readonly T[], row: number): readonly T[] =>
  isNightly ? columns : columns.filter((_, i) => i === (row + seed - 1) % columns.length);

/** Returns all cases in the nightly tier, otherwise one in `step` of them. `SAMPLE_SEED` shifts them. */
export const pickShare = <T>(cases: readonly T[], step: number): readonly T[] =>
  isNightly
    ? cases
    : cases.filter((_, i) => i % step === (seed - 1) % Math.min(step, cases.length));
