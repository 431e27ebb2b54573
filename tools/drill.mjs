// `npm run drill -- <name>` runs one fire drill with real processes, and `all` runs every drill.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { ensureBuilt, runNode } from './lib/ensure.mjs';
import { codeCacheEnv, top } from './lib/files.mjs';

if (!existsSync(join(top, 'firedrills', 'run.ts'))) {
  console.error('Cannot run drills: firedrills/run.ts is missing.');
  process.exit(1);
}
await ensureBuilt();
Object.assign(process.env, codeCacheEnv);
process.exitCode = await runNode(join('dist', 'firedrills', 'run.js'), ...process.argv.slice(2));
