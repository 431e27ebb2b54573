// Loads modules from the build under test: the checkout in BENCH_CHECKOUT, or this one.
import { pathToFileURL } from 'node:url';

/** Imports a file from a module under `src`. */
export function loadModule(name, file = 'index.ts', named = process.env.BENCH_CHECKOUT) {
  const own = new URL('../../', import.meta.url);
  const base = named === undefined ? own : pathToFileURL(`${named}/`);
  return import(new URL(`src/${name}/${file}`, base).href);
}
