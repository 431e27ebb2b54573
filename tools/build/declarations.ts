// Generates the type declarations of the library.
import { execFile } from 'node:child_process';
import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { promisify } from 'node:util';
import { compiler } from '../lib/ensure.mjs';
import { top } from '../lib/files.mjs';

/** Returns the declarations that the given modules of src need, by path from src. */
export async function generateDeclarations(modules: string[]): Promise<Map<string, Buffer>> {
  using output = mkdtempDisposableSync(join(tmpdir(), 'doozer-types-'));
  const args = [compiler, '-p', 'tsconfig.build.json', '--outDir', output.path];
  await promisify(execFile)(process.execPath, args, { cwd: top }).catch((error) => {
    throw new Error(`Cannot generate the type declarations:\n${error.stdout || error.message}`);
  });
  const files = new Set<string>();
  for (const name of modules) collectDeclarations(join(output.path, name, 'index.d.ts'), files);
  return new Map(files.values().map((file) => [relative(output.path, file), readStructural(file)]));
}

/** With the mark of its private members, a class of `doozer` would be incompatible with that of `doozer-client`. */
const readStructural = (file: string): Buffer =>
  Buffer.from(readFileSync(file, 'utf8').replaceAll(/^ *#private;\r?\n/gm, ''));

/** Collects `file` and the declaration files that it imports, transitively. */
export function collectDeclarations(file: string, found = new Set<string>()): Set<string> {
  if (found.has(file)) return found;
  found.add(file);
  const text = readFileSync(file, 'utf8');
  for (const [, name] of text.matchAll(/(?:from |import\()['"](\.[^'"]+)['"]/g)) {
    collectDeclarations(join(dirname(file), name!.replace(/\.[jt]s$/, '.d.ts')), found);
  }
  return found;
}
