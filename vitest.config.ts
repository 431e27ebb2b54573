import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { codeCacheEnv } from './tools/files.mjs';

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
    server: { deps: { external: [/\/dist\/(src|firedrills)\//] } },
    include: ['test/**/*.test.ts'],
    env: codeCacheEnv,
    globalSetup: ['test/support/build.ts'],
    setupFiles: ['test/support/seed.ts'],
    // Test files share their worker's modules, which cuts 40 small files from 4.7 s to 0.5 s. This
    // is safe because src/ has no module-level state except the library's warnings. Tests must undo
    // any changes to their process.
    isolate: false,
    pool: 'forks',
    // One extra worker, because tests with real nodes spend much of their time waiting.
    maxWorkers: availableParallelism() + 1,
    // The timeouts only catch hangs. They are generous because a busy machine can be slow.
    testTimeout: 60_000,
    hookTimeout: 60_000,
    // V8 may free the remains of earlier tests while `expectEstimate` measures the heap.
    retry: { count: 2, condition: /^less memory than expected/ },
    allowOnly: false,
  },
});
