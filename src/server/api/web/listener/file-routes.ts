// The routes from which the web view reads whole files and their history. They read this node's state,
// filtered by the client's permissions, and may change in any release.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { limits, must } from '../../../../base/index.ts';
import { compileGlob, type Path, parsePath, rootPath } from '../../../../core/paths/index.ts';
import {
  eventFiles,
  type File,
  fileAt,
  listMatches,
  type Scan,
  scanEach,
} from '../../../../core/tree/index.ts';
import { formatWrittenBy } from '../../../../protocol/native/index.ts';
import type { ClientNode } from '../../../node/index.ts';
import { Problem, parseTarget } from '../../http/index.ts';
import type { Server } from '../../rpc/index.ts';
import { findEvent, scanHistory } from '../index.ts';
import { respondWithScan, type ScanResult } from './scan-response.ts';

type FileRoute = (node: ClientNode, query: URLSearchParams) => Scan<ScanResult>;

/** The number of paths that the confirmation of a recursive deletion lists. */
const samplePaths = 8;

const toBase64 = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64');

/** Creates a result whose JSON is built from the bodies of `files`, in base64. */
const toJson = (build: (bodies: string[]) => object, files: readonly File[] = []): ScanResult => ({
  files,
  render: (bodies) => `${JSON.stringify(build(bodies.map(toBase64)))}\n`,
});

function readPath(query: URLSearchParams): Path {
  const text = query.get('path') ?? '';
  const path = text.length > limits.pathBytesMax ? null : parsePath(text);
  if (path !== null) return path;
  throw new Problem('ERR_BAD_PATH', `"${text.slice(0, 200)}" is not a valid path`);
}

function readRevision(query: URLSearchParams, name: string, fallback?: number): number {
  const text = query.get(name) ?? String(fallback);
  if (/^[1-9][0-9]{0,15}$/.test(text)) return Number(text);
  throw new Problem('ERR_BAD_ARGUMENT', `The parameter "${name}" must be a revision`);
}

/** Returns the file at a path, or the number of files below it and the first of their paths. */
function* readFile(node: ClientNode, query: URLSearchParams): Scan<ScanResult> {
  const path = readPath(query);
  const view = node.view();
  const { revision } = view;
  const file = fileAt(view, path);
  if (file !== null) {
    const { by, changed, lease, wallSeconds } = file;
    const author = by && formatWrittenBy({ ...by, time: wallSeconds * 1000 });
    return toJson(([body]) => ({ revision, file: { body, changed, lease, by: author } }), [file]);
  }
  const glob = must(compileGlob(`${path === rootPath ? '' : path}/**`), 'the glob is valid');
  const paths: string[] = [];
  let count = 0;
  yield* scanEach(listMatches(view, glob), null, (match) => {
    if (paths.length < samplePaths) paths.push(match.path);
    return ++count <= limits.webCountedFilesMax;
  });
  const isCapped = count > limits.webCountedFilesMax;
  const below = { count: isCapped ? count - 1 : count, isCapped, paths };
  return toJson(() => ({ revision, file: null, below }));
}

function* readHistory(node: ClientNode, query: URLSearchParams): Scan<ScanResult> {
  const page = yield* scanHistory(node, readPath(query), {
    min: readRevision(query, 'min', 1),
    max: readRevision(query, 'max', Number.MAX_SAFE_INTEGER),
  });
  return toJson(() => page);
}

/** Returns a file's body before and after the change at a revision. */
function* readChange(node: ClientNode, query: URLSearchParams): Scan<ScanResult> {
  const revision = readRevision(query, 'revision');
  const event = findEvent(node, revision);
  if (event === null)
    throw new Problem('ERR_COMPACTED', `Revision ${revision} is not in this node's history`);
  yield 1;
  return toJson(
    (bodies) => {
      const after = event.kind === 'set' ? bodies.shift() : null;
      return { before: bodies[0] ?? null, after };
    },
    eventFiles(event, true),
  );
}

export const fileRoutes: ReadonlyMap<string, FileRoute> = new Map([
  ['/$file', readFile],
  ['/$history', readHistory],
  ['/$change', readChange],
]);

const headers = {
  'content-type': 'application/json',
  'cache-control': 'no-store',
  'x-content-type-options': 'nosniff',
} as const;

/** Enough for a page of history. */
const workingBytes = 16 * 1024;

export function serveFileRoute(
  server: Server,
  node: ClientNode,
  route: FileRoute,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  const scan = () => route(node, new URLSearchParams(parseTarget(request).query));
  respondWithScan(server, response, { headers, workingBytes, scan });
}
