// Loads modules from the build under test: the directory in BENCH_DIST, or this checkout's `dist/`.
import { existsSync } from 'node:fs';
import { pathToFileURL } from 'node:url';

/** The locations of these modules in 0.1.0 and 0.2.0. */
const releasedDirectories = {
  'agent/gateway': 'gateway',
  'client/connect': 'connect',
  'core/paths': 'paths',
  'core/raft': 'raft',
  'core/tree': 'tree',
  'io/system': 'platform',
  'protocol/legacy': 'protocol/doozer',
  'protocol/native': 'protocol/client',
  'server/wal': 'wal',
};

/** Imports a file from a module under `src`. */
export function room(name, file = 'index.js') {
  const named = process.env.BENCH_DIST;
  const own = new URL('../../dist/', import.meta.url);
  const base = named === undefined ? own : pathToFileURL(`${named}/`);
  const hasAreas = existsSync(new URL('src/core', base));
  const directory = hasAreas ? name : (releasedDirectories[name] ?? name);
  return import(new URL(`src/${directory}/${file}`, base).href);
}
