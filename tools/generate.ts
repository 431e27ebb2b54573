// `npm run generate`: rewrites the API pages, the man pages and the table of doubts from the source.
import { ensureInstalled, runNode } from './lib/ensure.mjs';

await ensureInstalled();
process.exitCode =
  (await runNode('tools/man/print.ts')) || (await runNode('tools/generate/api.ts'));
