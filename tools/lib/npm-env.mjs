/**
 * Returns the environment for an npm that an npm script starts. The outer npm exports the user's
 * `allow-scripts`, which the inner one rejects as a variable. It still reads that setting from .npmrc.
 *
 * @returns {NodeJS.ProcessEnv}
 */
export const createNpmEnv = () =>
  Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^npm_config_allow[_-]scripts$/i.test(name)),
  );
