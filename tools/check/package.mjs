// Checks the published package. Needs a build. Compares the API reference pages with its exports, and
// packs it as `npm publish` would. publint and attw then verify that every path in package.json
// exists and that the types resolve correctly.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { differences } from '../generate/api.ts';
import { pack } from '../lib/pack.mjs';
import { runAll } from '../lib/run-all.mjs';

/** The number of diff lines to print. `git diff` shows all of them after `npm run generate`. */
const shownLines = 40;

const lines = differences();
const count = (sign) => lines.filter((line) => line.startsWith(sign)).length;
if (lines.length > 0) {
  console.error(
    `the API reference is out of date (${count('-')} lines removed, ${count('+')} added):`,
  );
  for (const line of lines.slice(0, shownLines)) console.error(`  ${line}`);
  if (lines.length > shownLines) console.error(`  and ${lines.length - shownLines} more lines`);
  console.error('If the API change is intended, run `npm run generate` and commit the pages.');
}

const folder = mkdtempSync(join(tmpdir(), 'doozer-pack-'));
try {
  const archive = pack(folder);
  const failed = await runAll([
    { name: 'publint', command: `publint run "${archive}" --strict` },
    { name: 'attw', command: `attw "${archive}" --no-emoji --no-color` },
  ]);
  process.exitCode = failed.length + lines.length > 0 ? 1 : 0;
} finally {
  rmSync(folder, { recursive: true, force: true });
}
