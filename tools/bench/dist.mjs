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

/** The names of these exports in 0.1.0 and 0.2.0. */
const releasedExports = { GatewayTable: 'Table', defaultTreeLimits: 'usualLimits' };

/** Imports a file from a module under `src`. */
export async function loadModule(name, file = 'index.js') {
  const named = process.env.BENCH_DIST;
  const own = new URL('../../dist/', import.meta.url);
  const base = named === undefined ? own : pathToFileURL(`${named}/`);
  const load = (directory) => import(new URL(`src/${directory}/${file}`, base).href);
  if (existsSync(new URL('src/core', base))) return load(name);
  const exports = await load(releasedDirectories[name] ?? name);
  const aliases = Object.entries(releasedExports).map(([now, then]) => [now, exports[then]]);
  return { ...Object.fromEntries(aliases), ...exports };
}
