// Compiles the source and drills incrementally into dist/, and removes stale output. Also writes
// the published bundles to dist/lib, unless they are current or `--no-bundles` is given.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { compiler, ensureInstalled } from './ensure.mjs';
import { filesUnder, top } from './files.mjs';
import { isGlobalInstall, rejectLinkToTemporaryClone } from './global-install.mjs';

const compiled = ['src', 'firedrills'];
const outputs = ['.js', '.js.map', '.d.ts'];
const web = 'src/server/api/web/ui';
const webEndings = ['.html', '.css', '.js', '.json', '.svg', '.ico', '.png'];

const expectedFiles = new Set();
for (const folder of compiled) {
  for (const file of filesUnder(folder, '.ts')) {
    if (file.endsWith('.d.ts')) continue;
    for (const ending of outputs)
      expectedFiles.add(`dist/${file.slice(0, -'.ts'.length)}${ending}`);
  }
}
// Data files that the code reads at run time keep their relative paths in dist.
const dataFiles = ['package.json', ...filesUnder(web, ...webEndings)];
for (const file of dataFiles) expectedFiles.add(`dist/${file}`);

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
const isTerminal = String(process.stdout.isTTY === true);
const args = [compiler, '-p', 'tsconfig.build.json', '--pretty', isTerminal];
const { status } = spawnSync(process.execPath, args, { cwd: top, stdio: 'inherit' });
if (status !== 0) process.exit(status ?? 1);

// `filesUnder` skips nested directories named dist, but accepts one in its argument.
for (const file of compiled.flatMap((folder) => filesUnder(`dist/${folder}`, ''))) {
  if (!expectedFiles.has(file)) rmSync(join(top, file));
}

for (const file of dataFiles) writeIfChanged(`dist/${file}`, readFileSync(join(top, file)));

const stamp = join(top, 'dist', '.bundled');
const isBundled = existsSync(stamp) && readFileSync(stamp, 'utf8') === hashBundleFiles();
if (!isBundled && !process.argv.includes('--no-bundles')) {
  await writePackage();
  writeFileSync(stamp, hashBundleFiles());
}

/** Covers the sizes and modification times of the bundles and of everything that they are made from. */
function hashBundleFiles() {
  const hash = createHash('sha256');
  for (const file of [
    ...filesUnder('dist/src', ''),
    ...filesUnder('dist/lib', ''),
    ...filesUnder('tools', '.mjs').filter((name) => /^tools\/(build|bundle)/.test(name)),
    'package.json',
    'node_modules/.package-lock.json',
  ]) {
    const { mtimeMs, size } = statSync(join(top, file), { throwIfNoEntry: false }) ?? {};
    hash.update(`${file} ${size} ${mtimeMs}\n`);
  }
  return hash.digest('hex');
}

async function writePackage() {
  // Imported here, because esbuild may only just have been installed.
  const { bundle } = await import('./bundle.mjs');
  const files = await bundle();
  const copy = (file, to) => files.set(`dist/lib/${to}`, readFileSync(join(top, file)));
  for (const file of filesUnder(web, ...webEndings)) copy(file, `ui${file.slice(web.length)}`);
  for (const [file, bytes] of files) writeIfChanged(file, bytes);
  for (const file of filesUnder('dist/lib', '')) if (!files.has(file)) rmSync(join(top, file));
}

/** Unchanged files are left alone, because programs may be starting from them. */
function writeIfChanged(file, bytes) {
  const path = join(top, file);
  if (existsSync(path) && readFileSync(path).equals(bytes)) return;
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, bytes);
}
