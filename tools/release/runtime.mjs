// Copies conda-forge's build of Node, with the libraries that it links to.
import { cpSync, existsSync, realpathSync } from 'node:fs';
import { basename, join, relative } from 'node:path';
import { installCondaPackage } from './conda.mjs';
import { run } from './run.mjs';
import { glibcVersionMin, imageGlibcVersion, nodeVersion } from './targets.mjs';

/** With the loader, these are all that Node and the addons need from the system. */
const glibcLibraries = ['libc.so.6', 'libdl.so.2', 'libm.so.6', 'libpthread.so.0', 'librt.so.1'];

/** Fills `directory` with bin/node and lib, and returns the records of the packages that it used. */
export function copyNode({ architecture, work }, directory) {
  const { loader, nodeBuild } = architecture;
  const prefix = join(work, 'conda-node');
  const spec = `nodejs==${nodeVersion}${nodeBuild ? `=${nodeBuild.name}` : ''}`;
  const records = installCondaPackage(prefix, architecture, spec, glibcVersionMin);
  const { sha256 } = records.find(({ name }) => name === 'nodejs');
  if (nodeBuild && sha256 !== nodeBuild.sha256) {
    throw new Error(
      `${spec} has the SHA-256 ${sha256}, not ${nodeBuild.sha256}; check the channel, and the pin in tools/release/targets.mjs`,
    );
  }

  const system = [...glibcLibraries, basename(loader)];
  const files = new Set(['bin/node']);
  const used = new Set();
  for (const file of files) {
    const source = realpathSync(join(prefix, file));
    cpSync(source, join(directory, file));
    used.add(findOwner(records, relative(realpathSync(prefix), source)));
    for (const name of listNeededLibraries(source).filter((one) => !system.includes(one))) {
      if (!existsSync(join(prefix, 'lib', name))) {
        throw new Error(
          `${file} needs ${name}, which no package has; if it is part of glibc, add it to tools/release/runtime.mjs`,
        );
      }
      files.add(`lib/${name}`);
    }
  }
  return [...used];
}

/** Adds the C library to the root directory of an image, and returns the record of its package. */
export function copyGlibc({ architecture, work }, root) {
  const { condaPlatform, loader, triple } = architecture;
  const prefix = join(work, 'conda-glibc');
  const name = `sysroot_${condaPlatform}`;
  const spec = `${name}=${imageGlibcVersion}`;
  const records = installCondaPackage(prefix, architecture, spec, imageGlibcVersion);
  for (const path of [loader, ...glibcLibraries.map((library) => `/lib64/${library}`)])
    cpSync(realpathSync(join(prefix, triple, 'sysroot', path)), join(root, path));
  return records.find((record) => record.name === name);
}

function findOwner(records, path) {
  const record = records.find(({ files }) => files.includes(path));
  if (record) return record;
  throw new Error(`no package lists ${path}, so its licence is unknown; update micromamba`);
}

const listNeededLibraries = (path) =>
  Array.from(
    run('readelf', ['--dynamic', path]).matchAll(/\(NEEDED\).*\[(.+)\]/g),
    ([, name]) => name,
  );
