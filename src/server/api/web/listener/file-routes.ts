// The routes from which the web view reads whole files and their history. They read this node's state,
// filtered by the client's permissions, and may change in any release.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { limits, must } from '../../../../base/index.ts';
import { compileGlob, type Path, parsePath, rootPath } from '../../../../core/paths/index.ts';
import { fileAt, listMatches, type Scan, scanEach } from '../../../../core/tree/index.ts';
import { sendText } from '../../../../io/system/index.ts';
import { formatWrittenBy } from '../../../../protocol/native/index.ts';
import { type ClientNode, runScan } from '../../../node/index.ts';
import { Problem, parseTarget } from '../../http/index.ts';
import type { Server } from '../../rpc/index.ts';
import { findEvent, scanHistory } from '../index.ts';

type FileRoute = (node: ClientNode, query: URLSearchParams) => Scan<object>;

/** The number of paths that the confirmation of a recursive deletion lists. */
const samplePaths = 8;

const toBase64 = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64');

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
function* readFile(node: ClientNode, query: URLSearchParams): Scan<object> {
  const path = readPath(query);
  const view = node.view();
  const { revision } = view;
  const file = fileAt(view, path);
  if (file !== null) {
    const { body, by, changed, lease, wallSeconds } = file;
    const author = by && formatWrittenBy({ ...by, time: wallSeconds * 1000 });
    return { revision, file: { body: toBase64(body), changed, lease, by: author } };
  }
  const glob = must(compileGlob(`${path === rootPath ? '' : path}/**`), 'the glob is valid');
  const paths: string[] = [];
  let count = 0;
  yield* scanEach(listMatches(view, glob), null, (match) => {
    if (paths.length < samplePaths) paths.push(match.path);
    return ++count <= limits.webCountedFilesMax;
  });
  const isCapped = count > limits.webCountedFilesMax;
  return { revision, file: null, below: { count: isCapped ? count - 1 : count, isCapped, paths } };
}

const readHistory: FileRoute = (node, query) =>
  scanHistory(node, readPath(query), {
    min: readRevision(query, 'min', 1),
    max: readRevision(query, 'max', Number.MAX_SAFE_INTEGER),
  });

/** Returns a file's body before and after the change at a revision. */
function* readChange(node: ClientNode, query: URLSearchParams): Scan<object> {
  const revision = readRevision(query, 'revision');
  const event = findEvent(node, revision);
  if (event === null)
    throw new Problem('ERR_COMPACTED', `Revision ${revision} is not in this node's history`);
  yield 1;
  const { body, kind, previous } = event;
  return { before: previous && toBase64(previous), after: kind === 'set' ? toBase64(body) : null };
}

export const fileRoutes: ReadonlyMap<string, FileRoute> = new Map([
  ['/$file', readFile],
  ['/$history', readHistory],
  ['/$change', readChange],
]);

/** Runs a route in slices, so that a long history cannot stall the node, and sends its result as JSON. */
export function serveFileRoute(
  server: Server,
  node: ClientNode,
  route: FileRoute,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  // A pipelined request waits for the previous response, so a connection buffers only one body.
  if (response.socket === null)
    return void response.once('socket', () =>
      serveFileRoute(server, node, route, request, response),
    );
  const { errors, scheduler } = server;
  if (!node.isServing())
    return sendText(response, 503, 'The state of this node is condemned: use another node.\n');
  function* scan(): Scan<object> {
    return yield* route(node, new URLSearchParams(parseTarget(request).query));
  }
  const cancel = runScan(
    scheduler.createLane(),
    scan(),
    (result) => sendText(response, 200, `${JSON.stringify(result)}\n`, 'application/json'),
    (error) => {
      if (error instanceof Problem) return sendText(response, error.status, `${error.message}\n`);
      errors.report('web', error, 'page');
      sendText(response, 500, "Internal error: see the node's log.\n");
    },
  );
  response.once('close', cancel);
}
