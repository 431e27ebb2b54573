// Loads modules from the build under test: the directory in BENCH_DIST, or this checkout's `dist/`.
import { pathToFileURL } from 'node:url';

/** Imports a file from a module under `src`. */
export function loadModule(name, file = 'index.js') {
  const named = process.env.BENCH_DIST;
  const own = new URL('../../dist/', import.meta.url);
  const base = named === undefined ? own : pathToFileURL(`${named}/`);
  return import(new URL(`src/${name}/${file}`, base).href);
}
