// The build replaces this file with one that loads the bundled copy (tools/build/bundle-packages.mjs).
import { createRequire } from 'node:module';
import type * as Croner from 'croner';

let croner: typeof Croner | undefined;

/** Loads the package on first use, so that a program without a schedule does not pay for it at its start. */
export function loadCroner(): typeof Croner {
  croner ??= createRequire(import.meta.url)('croner') as typeof Croner;
  return croner;
}
