// Installs the packed package next to the test runners, compilers and runtimes that its users have,
// and runs the programs in test/package/runtimes with each of them. Needs the npm registry and a build.
import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { startCluster } from 'doozer/node';
import { top } from '../lib/files.mjs';
import { createNpmEnv } from '../lib/npm-env.mjs';
import { pack } from '../lib/pack.mjs';

const jest = 'jest --testTimeout 60000 jest.spec';
const vitest = 'vitest run --testTimeout 60000 vitest.spec';
const tsc = (module) =>
  `tsc --strict --target es2025 --types node --module ${module} --outDir ${module} typed.ts && node ${module}/typed.js`;
// The bundle runs outside the project, where it cannot find any package.
const esbuild = (format, file, flags = '') =>
  `esbuild program.mjs --bundle --platform=node --format=${format} ${flags} --outfile=../${file} && node ../${file} "$URI"`;

const checks = {
  node: 'node program.mjs "$URI"',
  jest,
  'jest with jsdom and global fake timers': `${jest} --config '{"testEnvironment":"jsdom","fakeTimers":{"enableGlobally":true}}'`,
  vitest,
  'vitest with jsdom': `${vitest} --environment jsdom`,
  'TypeScript with commonjs': tsc('commonjs'),
  'TypeScript with node16': tsc('node16'),
  'esbuild to ESM': esbuild('esm', 'bundle.mjs'),
  'esbuild with a condition': esbuild('esm', 'development.mjs', '--conditions=development'),
  'esbuild to CommonJS': esbuild('cjs', 'bundle.cjs'),
  Bun: 'bun program.mjs "$URI"',
  'startNode under Bun': 'bun embedded.mjs 2>&1 | grep "Bun cannot run an embedded node"',
};

const scratch = mkdtempSync(join(tmpdir(), 'doozer-runtimes-'));
const project = join(scratch, 'project');
const cluster = await startCluster(1);
const PATH = `${join(project, 'node_modules', '.bin')}${delimiter}${process.env.PATH}`;
const env = { ...createNpmEnv(), PATH, URI: cluster.uri, DO_NOT_TRACK: '1', NO_COLOR: '1' };
const run = (command) =>
  promisify(execFile)('sh', ['-c', command], { cwd: project, env, timeout: 300_000 });
try {
  cpSync(join(top, 'test', 'package', 'runtimes'), project, { recursive: true });
  await run(`npm install --prefer-offline --no-audit --no-fund "${pack(scratch)}"`);
  for (const [name, command] of Object.entries(checks)) {
    const failure = await run(command).then(
      () => null,
      (error) => error,
    );
    console.log(
      failure === null ? `ok: ${name}` : `FAILED: ${name}\n${failure.stdout}${failure.stderr}`,
    );
    if (failure !== null) process.exitCode = 1;
  }
} finally {
  await cluster.stop();
  rmSync(scratch, { recursive: true, force: true });
}
