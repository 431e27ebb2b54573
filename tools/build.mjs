// Compiles the source and drills incrementally into dist/, bundles the web view, and removes stale
// output. Also writes the published bundles to dist/lib, and the package `doozer-client` to dist/client,
// unless `--no-bundles` is given. `--progress` names each step.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import {
  isGlobalInstall,
  isTemporaryClone,
  rejectLinkToTemporaryClone,
} from './build/global-install.mjs';
import { compiler, ensureInstalled } from './lib/ensure.mjs';
import { filesUnder, top } from './lib/files.mjs';

// npm runs `prepare` after it has installed the clone's packages, and again before it packs the clone.
if (isTemporaryClone && existsSync(join(top, 'dist', '.bundled'))) process.exit(0);

const compiled = ['src', 'sim', 'firedrills'];
const outputs = ['.js', '.js.map', '.d.ts'];
const webSource = 'src/web';
const webOutput = 'dist/src/server/api/web/ui';

const expectedFiles = new Set();
for (const folder of compiled) {
  for (const file of filesUnder(folder, '.ts')) {
    if (file.endsWith('.d.ts') || file.startsWith(`${webSource}/`)) continue;
    for (const ending of outputs)
      expectedFiles.add(`dist/${file.slice(0, -'.ts'.length)}${ending}`);
  }
}
expectedFiles.add('dist/package.json');

// The incremental build info does not notice deleted output files.
if ([...expectedFiles].some((file) => !existsSync(join(top, file)))) {
  rmSync(join(top, 'dist', '.tsbuildinfo'), { force: true });
}

const { npm_command, npm_lifecycle_event } = process.env;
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
const announce = (step) => process.argv.includes('--progress') && console.log(`building: ${step}`);
announce('compiling the source; the first build takes up to a minute');
const isTerminal = String(process.stdout.isTTY === true);
const args = [compiler, '-p', 'tsconfig.build.json', '--pretty', isTerminal];
const { status } = spawnSync(process.execPath, args, { cwd: top, stdio: 'inherit' });
if (status !== 0) process.exit(status ?? 1);

// `filesUnder` skips nested directories named dist, but accepts one in its argument.
for (const file of compiled.flatMap((folder) => filesUnder(`dist/${folder}`, ''))) {
  if (!expectedFiles.has(file) && !file.startsWith(`${webOutput}/`)) rmSync(join(top, file));
}

writeIfChanged('dist/package.json', readFileSync(join(top, 'package.json')));

announce('bundling the web view, the library and the programs');
// The bundlers are imported on use, because esbuild may only just have been installed.
await updateDirectory(webOutput, '.web-bundled', [webSource, 'src/base', 'src/core'], async () =>
  (await import('./build/bundle-web.mjs')).bundleWeb(),
);
if (!process.argv.includes('--no-bundles')) {
  await updateDirectory('dist/lib', '.bundled', ['dist/src'], bundlePackage);
  await updateDirectory('dist/client', '.client-assembled', ['dist/lib'], async () =>
    (await import('./build/client-package.mjs')).assembleClientPackage(),
  );
}

async function bundlePackage() {
  const read = (file) => [basename(file), readFileSync(join(top, file))];
  return (await import('./build/bundle.mjs')).bundle(new Map(filesUnder(webOutput, '').map(read)));
}

/** Fills `directory` with the files that `create` returns by name, unless its stamp is current. */
async function updateDirectory(directory, stampName, inputDirectories, create) {
  const stamp = join(top, 'dist', stampName);
  const hash = () => hashFiles([directory, ...inputDirectories]);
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
    ...filesUnder('tools/build', '.mjs'),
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
