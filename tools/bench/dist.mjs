// The folders of the build that is measured: BENCH_DIST names its folder; without it, that of this checkout.
import { existsSync } from 'node:fs';
import { pathToFileURL } from 'node:url';

/** Where 0.1.0 and 0.2.0 have these modules. */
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

/** Resolves with what a file in a folder of src exports. */
export function room(name, file = 'index.js') {
  const named = process.env.BENCH_DIST;
  const own = new URL('../../dist/', import.meta.url);
  const base = named === undefined ? own : pathToFileURL(`${named}/`);
  const hasAreas = existsSync(new URL('src/core', base));
  const directory = hasAreas ? name : (releasedDirectories[name] ?? name);
  return import(new URL(`src/${directory}/${file}`, base).href);
}
