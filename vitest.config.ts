import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { SlowestFirst, timesReporter } from './test/support/file-times.ts';
import { codeCacheEnv, filesUnder } from './tools/lib/files.mjs';

const root = RegExp.escape(import.meta.dirname.replaceAll('\\', '/'));
const tier = process.env['TEST_TIER'] ?? 'full';
/** Set by `npm run sim:mutants`. */
const mutantSetup = process.env['MUTANT_FILE'] === undefined ? [] : ['tools/sim/inject-mutant.ts'];

const inDirectories = (pattern: string) => `test/${pattern}/**/*.test.ts`;
/** Tests whose point is their size. */
const nightlyTests = 'test/**/*.nightly.test.ts';
const findTests = (matches: (source: string, file: string) => boolean): string[] =>
  filesUnder('test', '.test.ts').filter((file) =>
    matches(readFileSync(`${import.meta.dirname}/${file}`, 'utf8'), file),
  );
/** A plain `npm test` omits these files, and skips the tests with `@slow` in their titles. */
const slowTests = findTests((source) => /^\/\/ @slow\r?$/m.test(source));
const omittedTests = [
  ...(tier === 'nightly' ? [] : [nightlyTests]),
  ...(tier === 'quick' ? slowTests : []),
];
/**
 * Each of these needs a process without the remains of other tests, which would count in a measurement
 * of the heap or of calls, or schedule their work on a fake clock.
 */
const isolatedTests = findTests(
  (source, file) =>
    /\/(estimates|range-reader|put-calls|ageing\/table|forgotten-views)\.test\.ts$/.test(file) ||
    source.includes('useFakeTimers'),
);
/** These start no processes or real clusters, and do not need the bundles. */
const unitTests = [
  inDirectories('{base,core}'),
  'test/{client,client/jobs/queue,client/locks,protocol,protocol/etcd}/*.test.ts',
  inDirectories('server/{autopilot,node,values,wal,api/rpc}'),
];
/** These run whole nodes on simulated time. */
const simulatedTests = [
  inDirectories('{sim,server/backup,server/lifecycle}'),
  'test/**/damaged-files.test.ts',
];

/** Each worker claims one of the 45 ranges of `freePorts`, so a larger machine starts no more workers. */
const cores = Math.min(availableParallelism(), 16);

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
const logicOptions = {
  execArgv: [quickOptimiser, '--min-semi-space-size=32', '--max-semi-space-size=64'],
};
const logic = createProject('logic', logicTests, isolatedTests, logicOptions);
// These have their own workers, because starting a process from a large heap is slow.
const integration = createProject(
  'integration',
  ['test/**/*.test.ts'],
  [...logicTests, ...isolatedTests],
  {
    execArgv: [quickOptimiser],
  },
);
// A compilation in the background retains the objects that it has seen, which a busy machine can delay
// beyond a measurement of the heap.
const aloneOptions = { isolate: true, execArgv: ['--no-concurrent-recompilation'] };
const alone = createProject('alone', isolatedTests, [], aloneOptions);

// Projects run in the order of their names, so the short logic tests keep all workers busy at the end.
// Tests with real nodes spend much of their time waiting, though less at their full size.
const layoutsByTier = {
  unit: { projects: [logic], maxWorkers: cores },
  // Each worker spends seconds on loading and optimising the code, so a short run starts few of them.
  quick: {
    projects: [alone, createProject('main', ['test/**/*.test.ts'], isolatedTests, logicOptions)],
    maxWorkers: Math.min(cores + 1, 8),
    testNamePattern: /^(?!.*@slow)/s,
  },
  full: { projects: [alone, integration, logic], maxWorkers: 2 * cores + 2 },
  nightly: { projects: [alone, integration, logic], maxWorkers: 2 * cores },
};
if (!Object.hasOwn(layoutsByTier, tier))
  throw new Error(`TEST_TIER is "${tier}"; use one of ${Object.keys(layoutsByTier).join(', ')}`);

export default defineConfig({
  test: {
    ...layoutsByTier[tier as keyof typeof layoutsByTier],
    // Node loads these itself, because vitest's transform takes seconds per file and runs slower.
    server: { deps: { external: [new RegExp(`^${root}/(src|sim|firedrills|dist/lib)/`)] } },
    forceRerunTriggers: [`${import.meta.dirname}/{src,sim,firedrills}/**`],
    provide: { unitTests },
    // Tests trust only their own CAs, and loading others can triple the start-up time of Node.
    env: { ...codeCacheEnv, NODE_EXTRA_CA_CERTS: '' },
    globalSetup: ['test/support/build.ts', 'test/support/programs.ts'],
    setupFiles: [...mutantSetup, 'test/support/setup.ts'],
    pool: 'forks',
    sequence: { sequencer: SlowestFirst },
    // The times come first, so that the failures end the output.
    ...(process.env['CI'] !== undefined && { reporters: [timesReporter, 'default'] }),
    // The timeouts only catch hangs. They are generous because a busy machine can be slow.
    testTimeout: 300_000,
    hookTimeout: 300_000,
    expect: { poll: { timeout: 90_000 } },
    allowOnly: false,
  },
});
