// The directory that all artefacts contain: the npm package, its dependencies, Node and launchers.
import { copyFileSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { top } from '../files.mjs';
import { describeCondaPackage, describeNpmPackages, noticesName } from './notices.mjs';
import { run } from './run.mjs';
import { copyNode } from './runtime.mjs';
import { nodeOptions, programs } from './targets.mjs';

const noticesHeading = `doozer's own licence is in LICENSE. This file has the licences of the packages beside it.
The packages inside its bundles are in dist/lib/LICENSES.txt and dist/lib/ui/LICENSES.txt.
`;

/** Returns the path of the new directory. */
export function assembleTree(build, npmArchive) {
  const { architecture, version, work } = build;
  const tree = join(work, `doozer-${version}-linux-${architecture.name}`);
  mkdirSync(tree, { recursive: true });
  run('tar', ['--extract', '--strip-components=1', `--file=${npmArchive}`, `--directory=${tree}`]);
  const condaRecords = copyNode(build, join(tree, 'runtime'));
  installDependencies(tree, architecture);
  for (const name of programs)
    writeFileSync(join(tree, 'bin', name), launcher(name), { mode: 0o755 });
  const notices = [...condaRecords.map(describeCondaPackage), ...describeNpmPackages(tree)];
  writeFileSync(join(tree, noticesName), [noticesHeading, ...notices].join('\n'));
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
