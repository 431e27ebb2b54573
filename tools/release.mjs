// `npm run release` builds the files that docs/reference/artefacts.md describes.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { ensureBuilt } from './ensure.mjs';
import { top } from './files.mjs';
import { pack } from './pack.mjs';
import { hashFile, writeTarball } from './release/archive.mjs';
import { writeDeb } from './release/deb.mjs';
import { architectures } from './release/targets.mjs';

const usage = `usage: npm run release -- [--arch ${Object.keys(architectures).join('|')}]... [--out DIRECTORY]`;

function parseOptions() {
  const options = {
    arch: { type: 'string', multiple: true, default: Object.keys(architectures) },
    out: { type: 'string', default: join(top, 'dist', 'release') },
  };
  try {
    const { arch, out } = parseArgs({ options }).values;
    const unknown = arch.find((name) => !Object.hasOwn(architectures, name));
    if (unknown !== undefined) throw new Error(`Unknown architecture "${unknown}"`);
    // npm runs scripts in the root of the project, wherever the user is.
    return { names: new Set(arch), out: resolve(process.env.INIT_CWD ?? '.', out) };
  } catch (error) {
    console.error(`${error.message}\n${usage}`);
    process.exit(2);
  }
}

async function release({ names, out }, scratch) {
  // Imported after the build, which installs the package that the licences need.
  const { assembleTree } = await import('./release/tree.mjs');
  const { writeImage } = await import('./release/image.mjs');
  const { version } = JSON.parse(readFileSync(join(top, 'package.json'), 'utf8'));
  const sums = join(out, 'SHA256SUMS');
  mkdirSync(out, { recursive: true });
  // Only a complete run leaves checksums.
  rmSync(sums, { force: true });
  const npmArchive = pack(scratch);
  const lines = [];
  for (const name of names) {
    const work = join(scratch, name);
    const build = { architecture: architectures[name], version, work, out };
    const tree = assembleTree(build, npmArchive);
    const tarball = join(out, `${basename(tree)}.tar.gz`);
    writeTarball(tarball, work, basename(tree));
    for (const file of [tarball, writeDeb(build, tree), writeImage(build, tree)]) {
      lines.push(`${hashFile(file)}  ${basename(file)}\n`);
      console.log(file);
    }
  }
  writeFileSync(sums, lines.join(''));
  console.log(sums);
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
