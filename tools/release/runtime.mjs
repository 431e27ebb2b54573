// Copies Node and the libraries that it links to.
import { cpSync, existsSync, readFileSync, realpathSync } from 'node:fs';
import { basename, join, relative } from 'node:path';
import { installCondaPackages } from './conda.mjs';
import { describeCondaPackage, describeNode } from './descriptions.mjs';
import { downloadNode } from './node-site.mjs';
import { run } from './run.mjs';
import {
  gccLibraries,
  glibcVersionMin,
  imageGlibcVersion,
  offlineNodeVersion,
} from './targets.mjs';

const glibcLibraries = ['libc.so.6', 'libdl.so.2', 'libm.so.6', 'libpthread.so.0', 'librt.so.1'];

/** Fills `directory` with bin/node, and returns the descriptions of its packages. */
export async function copyNode({ architecture, nodeSite, work }, directory) {
  if (nodeSite === null) return copyOfflineNode(architecture, work, directory);
  const unpacked = join(work, 'node');
  const origin = await downloadNode(nodeSite, architecture, unpacked);
  cpSync(join(unpacked, 'bin', 'node'), join(directory, 'bin', 'node'));
  return [describeNode(origin, readFileSync(join(unpacked, 'LICENSE'), 'utf8'))];
}

/** conda-forge's build finds all libraries except glibc in `lib` beside its `bin`. */
function copyOfflineNode(architecture, work, directory) {
  const prefix = join(work, 'conda-node');
  const specs = [`nodejs==${offlineNodeVersion}`];
  const records = installCondaPackages(prefix, architecture, specs, glibcVersionMin);
  return copyWithLibraries({ architecture, prefix, records }, ['bin/node'], (file) =>
    join(directory, file),
  );
}

/** Returns the libraries besides glibc that the Node in `tree` needs from the system. */
export function listSystemLibraries(architecture, tree) {
  const runtime = join(tree, 'runtime');
  const names = listNeededLibraries(architecture, join(runtime, 'bin', 'node')).filter(
    (name) => !existsSync(join(runtime, 'lib', name)),
  );
  const unknown = names.find((name) => !Object.hasOwn(gccLibraries, name));
  if (unknown === undefined) return names;
  throw new Error(`Node needs the unknown library ${unknown}; add it to tools/release/targets.mjs`);
}

/** Adds the libraries that `tree` needs to the root directory of an image, and returns their descriptions. */
export function copySystemLibraries({ architecture, work }, tree, root) {
  const { condaPlatform, loader, triple } = architecture;
  const prefix = join(work, 'conda-system');
  const sysroot = `sysroot_${condaPlatform}`;
  const names = listSystemLibraries(architecture, tree);
  const specs = [
    `${sysroot}=${imageGlibcVersion}`,
    ...names.map((name) => gccLibraries[name].conda),
  ];
  const records = installCondaPackages(prefix, architecture, specs, imageGlibcVersion);
  for (const path of [loader, ...glibcLibraries.map((library) => `/lib64/${library}`)])
    cpSync(realpathSync(join(prefix, triple, 'sysroot', path)), join(root, path));
  const files = names.map((name) => `lib/${name}`);
  return [
    describeCondaPackage(records.find(({ name }) => name === sysroot)),
    ...copyWithLibraries({ architecture, prefix, records }, files, (file) =>
      join(root, 'lib64', basename(file)),
    ),
  ];
}

/** Copies files of a conda environment and their libraries, and returns the descriptions of their packages. */
function copyWithLibraries({ architecture, prefix, records }, firstFiles, toTarget) {
  const files = new Set(firstFiles);
  const used = new Set();
  for (const file of files) {
    if (!existsSync(join(prefix, file))) {
      throw new Error(
        `no package has ${file}; if it is part of glibc, add it to tools/release/runtime.mjs`,
      );
    }
    const source = realpathSync(join(prefix, file));
    cpSync(source, toTarget(file));
    used.add(findOwner(records, relative(realpathSync(prefix), source)));
    for (const name of listNeededLibraries(architecture, source)) files.add(`lib/${name}`);
  }
  return [...used].map(describeCondaPackage);
}

function findOwner(records, path) {
  const record = records.find(({ files }) => files.includes(path));
  if (record) return record;
  throw new Error(`no package lists ${path}, so its licence is unknown; update micromamba`);
}

/** Omits glibc. */
const listNeededLibraries = ({ loader }, path) =>
  Array.from(
    run('readelf', ['--dynamic', path]).matchAll(/\(NEEDED\).*\[(.+)\]/g),
    ([, name]) => name,
  ).filter((name) => ![...glibcLibraries, basename(loader)].includes(name));
