// Builds what users install, unless it is up to date: the bundles, their types and the web view in
// dist/lib, and the package `doozer-client` in dist/client. It checks no types.
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import {
  isGlobalInstall,
  isTemporaryClone,
  rejectLinkToTemporaryClone,
} from './build/global-install.mjs';
import { compiler, ensureInstalled, requireCurrentNode } from './lib/ensure.mjs';
import { filesUnder, top } from './lib/files.mjs';

// npm runs `prepare` after it has installed the clone's packages, and again before it packs the clone.
if (isTemporaryClone && existsSync(join(top, 'dist', '.bundled'))) process.exit(0);

const { npm_command, npm_lifecycle_event } = process.env;
requireCurrentNode();
rejectLinkToTemporaryClone();
if (!existsSync(compiler)) {
  // Without the build, a package or a global installation would lack the programs.
  const needsBuild = isGlobalInstall || ['pack', 'publish'].includes(npm_command);
  if (npm_lifecycle_event === 'prepare' && !needsBuild) {
    console.log(
      'skipping the build: development dependencies, including the compiler, are not installed',
    );
    process.exit(0);
  }
  await ensureInstalled();
}

// The bundlers are imported on use, because esbuild may only just have been installed.
await updateDirectory('dist/lib', '.bundled', ['src'], async () => {
  if (process.argv.includes('--progress')) console.log('building the library and the programs');
  return (await import('./build/bundle.mjs')).bundle();
});
await updateDirectory('dist/client', '.client-assembled', ['dist/lib'], async () =>
  (await import('./build/client-package.mjs')).assembleClientPackage(),
);

/** Fills `directory` with the files that `create` returns by name, unless its stamp is current. */
async function updateDirectory(directory, stampName, inputDirectories, create) {
  const stamp = join(top, 'dist', stampName);
  // An edit during the build must leave the stamp out of date.
  const inputs = hashFiles(inputDirectories);
  const hash = () => `${inputs} ${hashFiles([directory])}`;
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === hash()) return;
  const files = await create();
  for (const [name, bytes] of files) writeIfChanged(`${directory}/${name}`, bytes);
  for (const file of filesUnder(directory, ''))
    if (!files.has(file.slice(directory.length + 1))) rmSync(join(top, file));
  writeFileSync(stamp, hash());
}

/** Covers the sizes and modification times of the files in `directories`, and of the build tools. */
function hashFiles(directories) {
  const hash = createHash('sha256');
  for (const file of [
    ...directories.flatMap((directory) => filesUnder(directory, '')),
    'tools/build.mjs',
    ...filesUnder('tools/build', ''),
    'tsconfig.json',
    'tsconfig.build.json',
    'package.json',
    'package-lock.json',
    'node_modules/.package-lock.json',
  ]) {
    const { mtimeMs, size } = statSync(join(top, file), { throwIfNoEntry: false }) ?? {};
    hash.update(`${file} ${size} ${mtimeMs}\n`);
  }
  return hash.digest('hex');
}

/** Unchanged files are left alone, because programs may be starting from them. */
function writeIfChanged(file, bytes) {
  const path = join(top, file);
  if (existsSync(path) && readFileSync(path).equals(bytes)) return;
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, bytes);
}
