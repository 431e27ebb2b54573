// The directory that all artefacts contain: the npm package, its dependencies, Node and launchers.
import { copyFileSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { top } from '../lib/files.mjs';
import { describeNpmPackages } from './descriptions.mjs';
import { addToInventory, createInventory } from './inventory.mjs';
import { run } from './run.mjs';
import { copyNode } from './runtime.mjs';
import { nodeOptions, programs } from './targets.mjs';

/** msgpackr's native decoder and its loader, which doozer never loads. */
const unusedPackages = [
  'msgpackr-extract',
  '@msgpackr-extract',
  'node-gyp-build-optional-packages',
  'detect-libc',
];
/** Debian's policy forbids pages that load remote scripts, and Git's own files. */
const unwantedFiles = ['pino/index.html', 'process-warning/.gitattributes'];

/** Returns the path of the new directory. */
export async function assembleTree(build, npmArchive) {
  const { architecture, version, work } = build;
  const tree = join(work, `doozer-${version}-linux-${architecture.name}`);
  mkdirSync(tree, { recursive: true });
  run('tar', ['--extract', '--strip-components=1', `--file=${npmArchive}`, `--directory=${tree}`]);
  const nodePackages = await copyNode(build, join(tree, 'runtime'));
  installDependencies(tree, architecture);
  for (const name of programs)
    writeFileSync(join(tree, 'bin', name), launcher(name), { mode: 0o755 });
  createInventory(tree);
  addToInventory(tree, [...nodePackages, ...describeNpmPackages(tree)]);
  run('chmod', ['-R', 'u+w,go=u,go-w', tree]);
  return tree;
}

function installDependencies(tree, { npmCpu }) {
  const lock = join(tree, 'package-lock.json');
  copyFileSync(join(top, 'package-lock.json'), lock);
  const platform = ['--os=linux', `--cpu=${npmCpu}`, '--libc=glibc'];
  const options = ['--omit=dev', '--ignore-scripts', '--no-bin-links', '--no-audit', '--no-fund'];
  run('npm', ['ci', `--prefix=${tree}`, ...platform, ...options], { cwd: tree });
  rmSync(lock);
  for (const name of unusedPackages) rmSync(join(tree, 'node_modules', name), { recursive: true });
  for (const file of unwantedFiles) rmSync(join(tree, 'node_modules', file), { force: true });
  // These packages contain add-ons for other platforms too.
  for (const [directory, ownName] of [
    ['bufferutil/prebuilds', `linux-${npmCpu}`],
    [`@koromix/koffi-linux-${npmCpu}`, `linux_${npmCpu}`],
  ]) {
    const path = join(tree, 'node_modules', directory);
    for (const entry of readdirSync(path, { withFileTypes: true }))
      if (entry.isDirectory() && entry.name !== ownName)
        rmSync(join(path, entry.name), { recursive: true });
  }
}

/** The script works through symbolic links, and wherever the tree is. */
function launcher(name) {
  // The user's own options come last, so that they take precedence.
  const tuning = name === 'doozer' ? '' : `export NODE_OPTIONS="${nodeOptions} $NODE_OPTIONS"\n`;
  return `#!/bin/sh
self=$(readlink -f -- "$0") || exit
tree=\${self%/bin/*}
${tuning}exec "$tree/runtime/bin/node" "$tree/bin/${name}.js" "$@"
`;
}
