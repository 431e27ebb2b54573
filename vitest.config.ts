import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { codeCacheEnv } from './tools/files.mjs';

/** Tests whose point is their size. `npm run test:nightly` runs only these. */
const nightlyTests = 'test/**/*.nightly.test.ts';
/** These measure the heap, so each needs a process without the remains of other tests. */
const heapTests = 'test/**/estimates.test.ts';

const createProject = (name: string, test: object) => ({
  extends: true as const,
  test: { name, ...test },
});

// Test files share their worker's modules, which cuts 40 small files from 4.7 s to 0.5 s. Tests must
// undo any changes to their process.
const projects =
  process.env['TEST_TIER'] === 'nightly'
    ? [createProject('nightly', { include: [nightlyTests], isolate: false })]
    : [
        createProject('shared', {
          include: ['test/**/*.test.ts'],
          exclude: ['**/node_modules/**', nightlyTests, heapTests],
          isolate: false,
        }),
        createProject('heap', { include: [heapTests], isolate: true }),
      ];

export default defineConfig({
  // Tests load the build from dist, because transforming the source again takes seconds per file
  // and runs slower.
  resolve: {
    alias: [
      {
        find: /^(?:\.\.\/)+(src|firedrills)\/(.+)\.ts$/,
        replacement: `${import.meta.dirname}/dist/$1/$2.js`,
      },
    ],
  },
  test: {
    projects,
    server: { deps: { external: [/\/dist\/(src|firedrills)\//] } },
    env: codeCacheEnv,
    globalSetup: ['test/support/build.ts'],
    setupFiles: ['test/support/seed.ts'],
    pool: 'forks',
    // One extra worker, because tests with real nodes spend much of their time waiting.
    maxWorkers: availableParallelism() + 1,
    // The timeouts only catch hangs. They are generous because a busy machine can be slow.
    testTimeout: 60_000,
    hookTimeout: 60_000,
    expect: { poll: { timeout: 45_000 } },
    allowOnly: false,
  },
});
