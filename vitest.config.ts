import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { codeCacheEnv, filesUnder } from './tools/lib/files.mjs';

const tier = process.env['TEST_TIER'];
/** `npm run sim:mutants` points this at a copy of the build with a known bug. */
const build = process.env['TEST_BUILD'] ?? `${import.meta.dirname}/dist`;

const inDirectories = (pattern: string) => `test/${pattern}/**/*.test.ts`;
/** Tests whose point is their size. */
const nightlyTests = 'test/**/*.nightly.test.ts';
/** Expensive tests that a plain `npm test` omits. `.ci/run` runs them, with `TEST_TIER=full`. */
const slowTests = [
  'server/api/*/estimates',
  'server/daemon/{backup,catch-up,disk-values,lost-values}',
  'server/lifecycle/interrupted',
  'server/node/waiting-writes',
  'browser/{data,editing,locks,services}',
  'agent/supervisor/{diagnosis,keep/memory-maps,streams,without-proc}',
  'cli/{doozer-etcd/node,doozer-etcd/peer-port,doozer-etcd/recovery,etcd-mirror/follow,files/bulk-changes}',
  'cli/{process/hold-descendants,undo/interleaving,undo/kubernetes}',
  'legacy-protocol/conformance',
  'docs/tutorial',
  'server/data-directory/damaged-files',
  'released/{backup-versions,mixed-store}',
  'sim/{disk-rot,old-copies,run,total-loss}',
  'architecture/imports',
].map((name) => `test/${name}.test.ts`);
const omittedTests = [
  ...(tier === 'nightly' ? [] : [nightlyTests]),
  ...(tier === 'quick' ? slowTests : []),
  // `.ci/run` runs these directories on another version of Node.
  ...(process.env['TEST_OMIT']?.split(' ') ?? []).map((directory) => `${directory}**`),
];
/**
 * Each of these needs a process without the remains of other tests, which would count in a measurement
 * of the heap or of system calls, or schedule their work on a fake clock.
 */
const isolatedTests = filesUnder('test', '.test.ts').filter(
  (file) =>
    /\/(estimates|range-reader)\.test\.ts$/.test(file) ||
    readFileSync(`${import.meta.dirname}/${file}`, 'utf8').includes('useFakeTimers'),
);
/** These start no processes or real clusters, and do not need the bundles. */
const unitTests = [
  inDirectories('{base,core}'),
  'test/{client,protocol,protocol/etcd}/*.test.ts',
  inDirectories('server/{autopilot,node,values,wal,api/rpc}'),
];
/** These run whole nodes on simulated time. */
const simulatedTests = [
  inDirectories('{sim,server/backup,server/lifecycle}'),
  'test/**/damaged-files.test.ts',
];

const cores = availableParallelism();

// Test files share their worker's modules, which cuts 40 small files from 4.7 s to 0.5 s. Tests must
// undo any changes to their process.
const createProject = (name: string, include: string[], others: string[], test: object) => ({
  extends: true as const,
  test: {
    name,
    include,
    exclude: ['**/node_modules/**', ...others, ...omittedTests],
    isolate: false,
    ...test,
  },
});

// Most tests are too short to repay the optimiser's work.
const quickOptimiser = '--no-turbo-inlining';
const logicTests = tier === 'unit' ? unitTests : [...unitTests, ...simulatedTests];
const logic = createProject('logic', logicTests, isolatedTests, {
  execArgv: [quickOptimiser, '--min-semi-space-size=32', '--max-semi-space-size=64'],
});
// These have their own workers, because starting a process from a large heap is slow.
const integration = createProject(
  'integration',
  ['test/**/*.test.ts'],
  [...logicTests, ...isolatedTests],
  {
    execArgv: [quickOptimiser],
  },
);
const alone = createProject('alone', isolatedTests, [], { isolate: true });

export default defineConfig({
  // Tests load the build from dist, because transforming the source again takes seconds per file
  // and runs slower. The web view is only built as a bundle, so its modules load from the source.
  resolve: {
    alias: [
      {
        find: /^(?:\.\.\/)+(src|firedrills)\/(?!web\/)(.+)\.ts$/,
        replacement: `${build}/$1/$2.js`,
      },
      {
        find: /^(?:\.\.\/)+(base|core\/[\w-]+)\/index\.ts$/,
        replacement: `${build}/src/$1/index.js`,
      },
    ],
  },
  test: {
    // Projects run in the order of their names, so the short logic tests keep all workers busy at the end.
    projects: tier === 'unit' ? [logic] : [alone, integration, logic],
    server: { deps: { external: [/\/dist\/(src|firedrills)\//] } },
    // Tests trust only their own CAs, and loading others can triple the start-up time of Node.
    env: { ...codeCacheEnv, NODE_EXTRA_CA_CERTS: '' },
    globalSetup: ['test/support/build.ts', 'test/support/programs.ts'],
    setupFiles: ['test/support/setup.ts'],
    pool: 'forks',
    // Tests with real nodes spend much of their time waiting, though less at their full size.
    maxWorkers: tier === 'unit' ? cores : 2 * cores + (tier === 'nightly' ? 0 : 2),
    // The timeouts only catch hangs. They are generous because a busy machine can be slow.
    testTimeout: 300_000,
    hookTimeout: 300_000,
    expect: { poll: { timeout: 90_000 } },
    allowOnly: false,
  },
});
