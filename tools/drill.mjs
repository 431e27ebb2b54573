// `npm run drill -- <name>` runs one fire drill with real processes, and `all` runs every drill.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { ensureBuilt, runNode } from './ensure.mjs';
import { top } from './files.mjs';

if (!existsSync(join(top, 'firedrills', 'run.ts'))) {
  console.error('Cannot run drills: firedrills/run.ts is missing.');
  process.exit(1);
}
await ensureBuilt();
process.exitCode = await runNode(join('dist', 'firedrills', 'run.js'), ...process.argv.slice(2));
