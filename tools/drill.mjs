// `npm run drill -- <name>` runs one fire drill with real processes, and `all` runs every drill.
import { ensureInstalled, runNode } from './lib/ensure.mjs';

await ensureInstalled();
process.exitCode = await runNode('firedrills/run.ts', ...process.argv.slice(2));
