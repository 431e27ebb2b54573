// Compiles the source and drills incrementally into dist/, and removes stale output. Also bundles
// the published programs and library into a few files in dist/lib, because loading hundreds of
// files doubles the startup time.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { compiler, ensureInstalled } from './ensure.mjs';
import { filesUnder, top } from './files.mjs';
import { isGlobalInstall, rejectLinkToTemporaryClone } from './global-install.mjs';

const compiled = ['src', 'firedrills'];
/** Files of src/server/embed that `startNode` starts as a thread or a process. */
const startedByName = ['node-worker', 'node-copier'];
const outputs = ['.js', '.js.map', '.d.ts'];
const web = 'src/server/api/web/ui';
const webEndings = ['.html', '.css', '.js', '.svg', '.ico', '.png'];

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

await writePackage();

/** Writes dist/lib. Unchanged files are left alone, because programs may be starting from them. */
async function writePackage() {
  const { build } = await import('esbuild');
  const from = (name) => join(top, 'dist', 'src', name, 'index.js');
  const { outputFiles } = await build({
    entryPoints: {
      cli: from('cli'),
      'guard-main': join(top, 'dist', 'src', 'cli', 'guard-main.js'),
      doozer: from('client/connect'),
      node: from('server/embed'),
      ...Object.fromEntries(
        startedByName.map((name) => [name, join(top, 'dist', 'src/server/embed', `${name}.js`)]),
      ),
    },
    outdir: join(top, 'dist', 'lib'),
    write: false,
    bundle: true,
    splitting: true,
    platform: 'node',
    format: 'esm',
    packages: 'external',
  });
  const files = new Map(outputFiles.map(({ path, contents }) => [relative(top, path), contents]));
  for (const file of dataFiles) files.set(`dist/${file}`, readFileSync(join(top, file)));
  const copy = (file, to) => files.set(`dist/lib/${to}`, readFileSync(join(top, file)));
  for (const file of filesUnder(web, ...webEndings)) copy(file, `ui${file.slice(web.length)}`);
  const types = new Set();
  for (const name of ['client/connect', 'server/embed'])
    collectDeclarations(`dist/src/${name}/index.d.ts`, types);
  for (const file of types) copy(file, `types${file.slice('dist/src'.length)}`);
  for (const [file, bytes] of files) {
    const path = join(top, file);
    if (existsSync(path) && readFileSync(path).equals(bytes)) continue;
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, bytes);
  }
  for (const file of filesUnder('dist/lib', '')) if (!files.has(file)) rmSync(join(top, file));
}

/** Collects `file` and the declaration files that it imports, transitively. */
function collectDeclarations(file, found = new Set()) {
  if (found.has(file)) return found;
  found.add(file);
  const text = readFileSync(join(top, file), 'utf8');
  for (const [, name] of text.matchAll(/(?:from |import\()['"](\.[^'"]+)['"]/g)) {
    collectDeclarations(join(dirname(file), name.replace(/\.[jt]s$/, '.d.ts')), found);
  }
  return found;
}
