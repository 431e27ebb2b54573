// Passes one mutant at a time to the processes that load inject-mutant.ts. The source is never changed.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { top } from '../lib/files.mjs';

type Patch = { file: string; edits: [find: string, replace: string][] };
type Mutant = Patch & { id: string; also?: Patch[] };

/**
 * Returns the mutated source of each file that the mutant changes, by URL.
 *
 * @throws Error if an edit does not match exactly once, which means that the mutant is out of date.
 */
export function applyMutant({ id, also = [], ...main }: Mutant): Record<string, string> {
  const sourcesByUrl: Record<string, string> = {};
  for (const { file, edits } of [main, ...also]) {
    if (edits.length === 0) throw new Error(`${id} changes nothing`);
    const url = pathToFileURL(join(top, file));
    let source = sourcesByUrl[url.href] ?? readFileSync(url, 'utf8');
    for (const [find, replace] of edits) {
      const count = source.split(find).length - 1;
      if (count !== 1) throw new Error(`${id} matches ${file} ${count} times: ${find}`);
      source = source.replace(find, () => replace);
    }
    sourcesByUrl[url.href] = source;
  }
  return sourcesByUrl;
}

export class MutantFile {
  readonly #directory = mkdtempSync(join(tmpdir(), 'doozer-mutant-'));
  readonly path = join(this.#directory, 'sources.json');

  constructor() {
    writeFileSync(this.path, '{}');
  }

  /** Runs `action` while the file contains the mutant. */
  async withMutant<T>(mutant: Mutant, action: () => Promise<T>): Promise<T> {
    writeFileSync(this.path, JSON.stringify(applyMutant(mutant)));
    try {
      return await action();
    } finally {
      writeFileSync(this.path, '{}');
    }
  }

  remove(): void {
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
