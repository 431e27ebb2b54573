// Runs `npm pack` on an existing build, without rebuilding. `node tools/lib/pack.mjs DIRECTORY [SOURCE]`
// prints the path of the archive.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { top } from './files.mjs';

/** Writes the archive to `folder` and returns its path. */
export function pack(folder, source = top) {
  const args = ['pack', '--ignore-scripts', '--json', '--pack-destination', folder];
  const stdout = execFileSync('npm', args, { cwd: source, encoding: 'utf8', stdio: 'pipe' });
  // npm 12 prints an object by package name, and earlier versions print an array.
  const [{ filename }] = Object.values(JSON.parse(stdout));
  return join(folder, filename);
}

if (import.meta.url === pathToFileURL(process.argv[1]).href)
  console.log(pack(...process.argv.slice(2)));
