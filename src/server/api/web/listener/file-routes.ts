// The routes from which the web view reads whole files and finds locks. They read this node's state,
// filtered by the client's permissions, and may change in any release.
import { isExpiringData, limits, must, noLease } from '../../../../base/index.ts';
import { compileGlob, rootPath } from '../../../../core/paths/index.ts';
import { fileAt, listMatches, type Scan, scanEach } from '../../../../core/tree/index.ts';
import { formatClient } from '../../../../protocol/native/index.ts';
import { scanLockDirectories } from '../index.ts';
import { type JsonRoute, type RouteRequest, readPath, toJson } from './json-route.ts';
import type { ScanResult } from './scan-response.ts';

/** The number of paths that the confirmation of a recursive deletion lists. */
const samplePaths = 8;

/** Returns the file at a path, or the number of files below it and the first of their paths. */
function* readFile({ node, query }: RouteRequest): Scan<ScanResult> {
  const path = readPath(query);
  const view = node.view();
  const { revision } = view;
  const file = fileAt(view, path);
  if (file !== null) {
    const { by, changed, lease } = file;
    const author = by && formatClient(by);
    return toJson(([body]) => ({ revision, file: { body, changed, lease, by: author } }), [file]);
  }
  const glob = must(compileGlob(`${path === rootPath ? '' : path}/**`), 'the glob is valid');
  const paths: string[] = [];
  const leased = { count: 0, paths: [] as string[] };
  let count = 0;
  yield* scanEach(listMatches(view, glob), null, (match) => {
    if (paths.length < samplePaths) paths.push(match.path);
    const lease = view.files.get(match.path)?.lease;
    const isLeased = lease !== noLease && !isExpiringData(match.path, lease);
    if (isLeased && ++leased.count <= samplePaths) leased.paths.push(match.path);
    return ++count <= limits.webCountedFilesMax;
  });
  const isCapped = count > limits.webCountedFilesMax;
  const below = { count: isCapped ? count - 1 : count, isCapped, paths, leased };
  return toJson(() => ({ revision, file: null, below }));
}

function* readLockDirectories({ node, listLeases }: RouteRequest): Scan<ScanResult> {
  const directories = yield* scanLockDirectories({ leases: listLeases() }, node.view());
  return toJson(() => directories);
}

export const fileRoutes: ReadonlyMap<string, JsonRoute> = new Map([
  ['/$file', { scan: readFile, workingBytes: 16 * 1024 }],
  // The reservation lets only a few of these long scans run at once, so that the first ones finish.
  ['/$lock-directories', { scan: readLockDirectories, workingBytes: limits.batchBytesMax }],
]);
