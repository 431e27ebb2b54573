// Runs test files with the mutant that a file contains at the time.
import { join } from 'node:path';
import { top } from '../lib/files.mjs';

/** Starts vitest once, so that it transforms each test file once. Every run has a new worker process. */
export async function startTestRunner(mutantFile) {
  process.env.MUTANT_FILE = mutantFile;
  // A fresh clone has no packages until the tool has installed them.
  const { createVitest } = await import('vitest/node');
  const options = { root: top, watch: false, bail: 1, maxWorkers: 1, reporters: [{}] };
  const vitest = await createVitest('test', options);
  await vitest.standalone();
  const specifications = await vitest.globTestSpecifications();
  return {
    /** Returns the title and error of the first test in `file` that fails, or `null` if all pass. */
    async findFailure(file) {
      const chosen = specifications.filter(({ moduleId }) => moduleId === join(top, file));
      if (chosen.length === 0) throw new Error(`${file} is not a test file`);
      const { testModules } = await vitest.runTestSpecifications(chosen);
      const module = testModules.find(({ moduleId }) => moduleId === chosen[0].moduleId);
      const [failed] = module.children.allTests('failed');
      const [error] = failed?.result().errors ?? module.errors();
      if (error === undefined) return null;
      return { title: failed?.fullName ?? null, message: `${error.name}: ${error.message}` };
    },
    close: () => vitest.close(),
  };
}
