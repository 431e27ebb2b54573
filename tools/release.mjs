// `npm run release` builds the files that docs/reference/artefacts.md describes.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { ensureBuilt, runNode } from './lib/ensure.mjs';
import { top } from './lib/files.mjs';
import { pack } from './lib/pack.mjs';
import { hashFile, writeTarball } from './release/archive.mjs';
import { architectures, nodeSite } from './release/targets.mjs';

const usage = `usage: npm run release -- [--arch ${Object.keys(architectures).join('|')}]... [--npm-only] [--out DIRECTORY] [--offline | --test-site URL]`;

function parseOptions() {
  const options = {
    arch: { type: 'string', multiple: true, default: Object.keys(architectures) },
    'npm-only': { type: 'boolean', default: false },
    out: { type: 'string' },
    offline: { type: 'boolean', default: false },
    'test-site': { type: 'string' },
  };
  try {
    const {
      arch,
      offline,
      out,
      'npm-only': isNpmOnly,
      'test-site': url,
    } = parseArgs({ options }).values;
    const unknown = arch.find((name) => !Object.hasOwn(architectures, name));
    if (unknown !== undefined) throw new Error(`Unknown architecture "${unknown}"`);
    if (url !== undefined && offline)
      throw new Error('--offline and --test-site exclude each other');
    if (url !== undefined && !/^https?:\/\/./.test(url))
      throw new Error(`"${url}" is not an HTTP URL`);
    const isTest = offline || url !== undefined;
    const site = url === undefined ? nodeSite : { distUrl: url, keyringUrl: `${url}/pubring.kbx` };
    const defaultOut = join(top, 'dist', isTest ? 'test-release' : 'release');
    // npm runs scripts in the root of the project, wherever the user is.
    const directory = resolve(process.env.INIT_CWD ?? '.', out ?? defaultOut);
    return {
      names: new Set(isNpmOnly ? [] : arch),
      out: directory,
      isTest,
      nodeSite: offline ? null : site,
    };
  } catch (error) {
    console.error(`${error.message}\n${usage}`);
    process.exit(2);
  }
}

/** Every release must open the stored data of all earlier ones, of which CI opens only a part. */
async function checkStoredData() {
  // With CI, a sample whose program is missing fails instead of being skipped.
  process.env.CI = '1';
  delete process.env.RELEASE_TURN;
  if ((await runNode(join(top, 'tools', 'test.mjs'), '--nightly', 'test/released/data')) === 0)
    return;
  throw new Error(
    'the stored data of an earlier release does not open; see the failures above, and test/released/README.md for the programs that they need',
  );
}

async function release({ names, ...options }, scratch) {
  // Imported after the build, which installs the package that the licences need.
  const { assembleTree } = await import('./release/tree.mjs');
  const { writeDeb } = await import('./release/deb.mjs');
  const { writeImage } = await import('./release/image.mjs');
  const { isTest, out } = options;
  const manifest = JSON.parse(readFileSync(join(top, 'package.json'), 'utf8'));
  // The suffix is in the names of the files, the package's version and the image's tag.
  const version = `${manifest.version}${isTest ? '-test' : ''}`;
  const sums = join(out, 'SHA256SUMS');
  mkdirSync(out, { recursive: true });
  // Only a complete run leaves checksums.
  rmSync(sums, { force: true });
  if (!isTest) await checkStoredData();
  const lines = [];
  const record = (file) => {
    lines.push(`${hashFile(file)}  ${basename(file)}\n`);
    console.log(file);
  };
  const npmArchive = pack(out);
  record(npmArchive);
  record(pack(out, join(top, 'dist', 'client')));
  for (const name of names) {
    const work = join(scratch, name);
    const build = { ...options, architecture: architectures[name], version, work };
    const tree = await assembleTree(build, npmArchive);
    const tarball = join(out, `${basename(tree)}.tar.gz`);
    writeTarball(tarball, work, basename(tree));
    for (const file of [tarball, writeDeb(build, tree), writeImage(build, tree)]) record(file);
  }
  writeFileSync(sums, lines.join(''));
  console.log(sums);
  if (isTest)
    console.log("These files lack Node's own verified build, so use them only for tests.");
}

const options = parseOptions();
await ensureBuilt();
process.umask(0o022);
const scratch = mkdtempSync(join(tmpdir(), 'doozer-release-'));
try {
  await release(options, scratch);
} catch (error) {
  console.error(`Cannot build the release: ${error.message}`);
  process.exitCode = 1;
} finally {
  rmSync(scratch, { recursive: true, force: true });
}
