// Runs all `check:` scripts of package.json in parallel, then the tests. It never modifies files,
// so a reviewed diff stays as reviewed. `--no-tests` skips the tests, for a pipeline that has
// already run them.
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { top } from './lib/files.mjs';
import { runAll } from './lib/run-all.mjs';

const unknown = process.argv.slice(2).filter((word) => word !== '--no-tests');
if (unknown.length > 0) {
  console.error(`check: unknown option "${unknown[0]}"; the only option is --no-tests`);
  process.exit(2);
}

const { scripts } = JSON.parse(readFileSync(join(top, 'package.json'), 'utf8'));
const isAlias = (command) => command.startsWith('npm run check:');
const jobs = Object.entries(scripts)
  .filter(([name, command]) => name.startsWith('check:') && !isAlias(command))
  .map(([name, command]) => ({ name, command }));

const began = performance.now();
process.env.CHECK_BRIEF = '1';
const failed = await runAll(jobs);
delete process.env.CHECK_BRIEF;

if (!process.argv.includes('--no-tests')) {
  const vitest = join(top, 'node_modules', 'vitest', 'vitest.mjs');
  const tests = spawnSync(process.execPath, [vitest, 'run'], { cwd: top, stdio: 'inherit' });
  if (tests.status !== 0) failed.push('test:run');
}

const seconds = ((performance.now() - began) / 1000).toFixed(1);
const verdict = failed.length > 0 ? `failed: ${failed.join(', ')}` : 'all passed';
console.log(`check: ${verdict} (${seconds} s)`);
process.exitCode = failed.length > 0 ? 1 : 0;
