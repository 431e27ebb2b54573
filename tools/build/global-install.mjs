// Handles `npm install --global git+URL`. npm passes --global on to the nested install that prepares its temporary
// clone. That install therefore skips the development packages. Without --install-links it also links the clone into
// the global prefix, where the link dangles once npm has deleted the clone, and npm still exits with 0.
import { top } from '../lib/files.mjs';

const { env } = process;

export const isGlobalInstall =
  env.npm_config_global === 'true' || env.npm_config_location === 'global';

/** npm prepares a git dependency in a new clone in its cache. */
export const isTemporaryClone = /[\\/]_cacache[\\/]tmp[\\/]git-clone[^\\/]*[\\/]?$/.test(top);

export function rejectLinkToTemporaryClone() {
  if (!isGlobalInstall || !isTemporaryClone || env.npm_config_install_links === 'true') return;
  console.error(
    'cannot install doozer globally from git: npm would link to a temporary directory. Add --install-links.',
  );
  process.exit(1);
}
