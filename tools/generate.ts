// `npm run generate`: rewrites the API pages and the man pages from the source.
import { ensureInstalled, runNode } from './lib/ensure.mjs';

await ensureInstalled();
process.exitCode =
  (await runNode('tools/man/print.ts')) || (await runNode('tools/generate/api.ts'));
