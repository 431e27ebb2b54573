// `npm test`: installs if needed, and runs the tests. Arguments go to vitest: `npm test --
// test/core/tree`. A first argument of `--unit` or `--nightly` selects that tier of vitest.config.ts.
// Without arguments, the slow tests are omitted.
import { join } from 'node:path';
import { ensureInstalled, runNode } from './lib/ensure.mjs';

const args = process.argv.slice(2);
if (['--unit', '--nightly'].includes(args[0])) process.env.TEST_TIER = args.shift().slice(2);
else if (args.length === 0) process.env.TEST_TIER ??= 'quick';

await ensureInstalled();
const vitest = join('node_modules', 'vitest', 'vitest.mjs');
process.exitCode = await runNode(vitest, 'run', ...args);
if (process.env.TEST_TIER === 'quick')
  console.log('The tests marked @slow were skipped. `TEST_TIER=full npm test` includes them.');
