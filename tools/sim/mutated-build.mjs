// A temporary copy of a build, into which mutants are injected one at a time.
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { top } from '../lib/files.mjs';

/**
 * Returns the files of the build in `dist` that the mutant changes, before and after.
 *
 * @throws Error if an edit does not match exactly once, which means that the mutant is out of date.
 */
export function applyMutant(dist, { id, file, edits, also = [] }) {
  const changes = new Map();
  for (const patch of [{ file, edits }, ...also]) {
    if (patch.edits.length === 0) throw new Error(`${id} changes nothing`);
    const original = readFileSync(resolve(top, dist, patch.file), 'utf8');
    let mutated = changes.get(patch.file)?.mutated ?? original;
    for (const [find, replace] of patch.edits) {
      const count = mutated.split(find).length - 1;
      if (count !== 1) throw new Error(`${id} matches ${patch.file} ${count} times: ${find}`);
      mutated = mutated.replace(find, () => replace);
    }
    changes.set(patch.file, { original, mutated });
  }
  return changes;
}

export class MutatedBuild {
  #root = join(top, 'tmp', 'mutants', String(process.pid));
  /** vitest.config.ts recognises built code by the name of this directory. */
  folder = join(this.#root, 'dist');

  constructor(dist) {
    const filter = (path) => !/\.(map|d\.ts)$/.test(path);
    for (const name of ['src', 'sim', 'firedrills', 'package.json'])
      cpSync(resolve(top, dist, name), join(this.folder, name), { recursive: true, filter });
  }

  /** Runs `action` while the copy contains the mutant. */
  async withMutant(mutant, action) {
    const changes = applyMutant(this.folder, mutant);
    for (const [file, { mutated }] of changes) writeFileSync(join(this.folder, file), mutated);
    try {
      return await action();
    } finally {
      for (const [file, { original }] of changes) writeFileSync(join(this.folder, file), original);
    }
  }

  remove() {
    rmSync(this.#root, { recursive: true, force: true });
  }
}
