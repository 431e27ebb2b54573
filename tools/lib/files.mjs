// Lists project files from the disk rather than from git, so that untracked files are included.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The project root. */
export const top = fileURLToPath(new URL('../..', import.meta.url));

/** Keeps the code cache of the programs that tests and tools start out of the home directory. */
export const codeCacheEnv = { DOOZER_CODE_CACHE: join(top, 'dist', 'code-cache') };

/** Node's cache of stripped and compiled source files, which halves the time to load them. */
export const compileCache = join(top, 'node_modules', '.cache', 'compile');

const skipped = new Set(['node_modules', 'dist', 'coverage', 'tmp', '.git']);

/**
 * Returns the files under `folder` whose names end in one of `endings`, sorted. All paths are
 * relative to the project root and use forward slashes. Returns an empty list if the directory does
 * not exist.
 */
export function filesUnder(folder, ...endings) {
  let entries;
  try {
    entries = readdirSync(join(top, folder), { recursive: false, withFileTypes: true });
  } catch (error) {
    if (error.code === 'ENOENT') return [];
    throw error;
  }
  const found = [];
  for (const entry of entries) {
    const path = folder === '.' ? entry.name : `${folder}/${entry.name}`;
    if (entry.isDirectory() && !skipped.has(entry.name))
      found.push(...filesUnder(path, ...endings));
    else if (entry.isFile() && endings.some((ending) => entry.name.endsWith(ending))) {
      found.push(path);
    }
  }
  return found.sort();
}
