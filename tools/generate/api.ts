// Writes the API reference in docs/reference/api from the built declarations. `npm run generate` runs
// this, and `npm run check -- package` fails if the pages are out of date.
import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { top } from '../lib/files.mjs';
import { renderPages } from './api/render.ts';

const directory = join(top, 'docs/reference/api');

/** Returns a line diff between the committed pages and the build. */
export function differences(): string[] {
  const rendered = renderPages();
  const committed = new Set(readdirSync(directory));
  return [...committed.union(rendered)].flatMap((name) => {
    const actual = committed.has(name) ? readFileSync(join(directory, name), 'utf8') : '';
    const expected = rendered.get(name) ?? '';
    if (actual === expected) return [];
    const [before, after] = [new Set(actual.split('\n')), new Set(expected.split('\n'))];
    const lines = [
      ...before
        .difference(after)
        .values()
        .map((line) => `- ${line}`),
      ...after
        .difference(before)
        .values()
        .map((line) => `+ ${line}`),
    ];
    return [`  ${name}`, ...(lines.length > 0 ? lines : ['  same lines in a different order'])];
  });
}

if (import.meta.main) {
  const built = spawnSync(process.execPath, [join(top, 'tools/build.mjs')], { stdio: 'inherit' });
  if (built.status !== 0) process.exit(built.status ?? 1);
  const rendered = renderPages();
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory);
  for (const [name, text] of rendered) writeFileSync(join(directory, name), text);
  console.log(`wrote ${rendered.size} pages in docs/reference/api`);
}
