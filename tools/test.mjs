// `npm test`: installs if needed, builds, and runs the tests. Arguments go to vitest: `npm test --
// test/core/tree`.
import { join } from 'node:path';
import { ensureBuilt, runNode } from './ensure.mjs';

await ensureBuilt();
process.env.BUILT = '1';
const vitest = join('node_modules', 'vitest', 'vitest.mjs');
process.exitCode = await runNode(vitest, 'run', ...process.argv.slice(2));
