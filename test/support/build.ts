import { spawnSync } from 'node:child_process';

/**
 * Rebuilds `dist/` before the tests, unless `npm test` has just done so. Compiler errors are
 * printed.
 */
export const setup = () => {
  if (process.env['BUILT'] !== undefined) return;
  spawnSync(process.execPath, ['tools/build.mjs'], { stdio: 'inherit' });
  // Each project of the configuration runs this set-up.
  process.env['BUILT'] = '1';
};
