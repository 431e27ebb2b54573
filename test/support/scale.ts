export const isNightly = process.env['TEST_TIER'] === 'nightly';

/** Returns the number of random cases or seeds to run: `full` in the nightly tier, otherwise `quick`. */
export const scale = (full: number, quick = Math.ceil(full / 5)): number =>
  isNightly ? full : quick;
