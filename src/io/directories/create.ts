import { mkdirSync, statSync } from 'node:fs';
import { dirname } from 'node:path';

const codeOf = (error: unknown): string | undefined => (error as NodeJS.ErrnoException).code;

/**
 * Creates a directory and its missing parents. An existing directory is left unchanged.
 *
 * @throws The error of `mkdir`.
 */
export function createDirectories(path: string, mode = 0o777): void {
  try {
    createDirectory(path, mode);
  } catch (error) {
    if (codeOf(error) !== 'ENOENT' || dirname(path) === path) throw error;
    createDirectories(dirname(path), mode);
    createDirectory(path, mode);
  }
}

function createDirectory(path: string, mode: number): void {
  try {
    mkdirSync(path, mode);
  } catch (error) {
    if (codeOf(error) !== 'EEXIST' || !statSync(path).isDirectory()) throw error;
  }
}
