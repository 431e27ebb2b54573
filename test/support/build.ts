import { spawnSync } from 'node:child_process';
import { matchesGlob, relative } from 'node:path';
import type { TestProject } from 'vitest/node';
import { top } from '../../tools/lib/files.mjs';

/** Builds the programs and the library if the source has changed, unless only unit tests run. */
export function setup(project: TestProject): void {
  // Each project of the configuration runs this set-up.
  if (!project.isRootProject()) return;
  const { unitTests } = project.getProvidedContext();
  const isUnitTest = (file: string) =>
    unitTests.some((pattern: string) => matchesGlob(relative(top, file), pattern));
  const build = (files: string[]) => {
    if (files.length > 0 && files.every(isUnitTest)) return;
    const args = ['tools/build.mjs', '--progress'];
    const { status } = spawnSync(process.execPath, args, { cwd: top, stdio: 'inherit' });
    if (status !== 0) throw new Error('The build failed; see the errors above');
  };
  build(project.vitest.state.getPaths());
  project.onTestsRerun((tests) => build(tests.map(({ moduleId }) => moduleId)));
}
