// Copies the build under test (dist and bin, plus a link to its packages), so that a rebuild cannot
// affect a running benchmark.
import { cpSync, existsSync, mkdirSync, symlinkSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const top = fileURLToPath(new URL('../..', import.meta.url));

/**
 * @param folder A built checkout or its dist directory. The `bin` and `node_modules` that belong to
 * it are used if they exist, and this checkout's otherwise.
 * @returns The build's name and the paths of the copied dist and doozerd.
 */
export function copyBuild(scratch, folder, name) {
  const given = resolve(folder);
  const dist = existsSync(join(given, 'dist', 'src')) ? join(given, 'dist') : given;
  if (!existsSync(join(dist, 'src', 'cli', 'index.js'))) {
    throw new Error(
      `"${folder}" is not a build: src/cli/index.js is missing from it and from its dist`,
    );
  }
  const home =
    basename(dist) === 'dist' && existsSync(join(dirname(dist), 'bin')) ? dirname(dist) : top;
  const stand = join(scratch, `stand-${name}`);
  mkdirSync(stand);
  for (const part of ['src', 'lib', 'package.json'].filter((name) =>
    existsSync(join(dist, name)),
  )) {
    cpSync(join(dist, part), join(stand, 'dist', part), { recursive: true });
  }
  cpSync(join(home, 'bin'), join(stand, 'bin'), { recursive: true });
  cpSync(join(home, 'package.json'), join(stand, 'package.json'));
  symlinkSync(findNodeModules(dist) ?? join(top, 'node_modules'), join(stand, 'node_modules'));
  return {
    name,
    dist: join(stand, 'dist'),
    doozerd: join(stand, 'bin', 'doozerd.js'),
  };
}

function findNodeModules(folder) {
  const own = join(folder, 'node_modules');
  if (existsSync(own)) return own;
  return dirname(folder) === folder ? null : findNodeModules(dirname(folder));
}
