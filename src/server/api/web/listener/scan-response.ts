import type { OutgoingHttpHeaders, ServerResponse } from 'node:http';
import { ClusterError } from '../../../../base/index.ts';
import { rootPath } from '../../../../core/paths/index.ts';
import { bodyLength, type File, type Scan } from '../../../../core/tree/index.ts';
import { sendText } from '../../../../io/system/index.ts';
import { getRequestMemory, Problem, reserve } from '../../http/index.ts';
import { type ResponseScan, type ScanOwner, ScanRunner, type Server } from '../../rpc/index.ts';

/** A response that has been found, but not encoded. Its function receives the bodies of `files`. */
export type ScanResult = { readonly files?: readonly File[] } & (
  | { readonly render: (bodies: readonly Uint8Array[]) => string }
  /** Receives `null` for a damaged value, which would otherwise fail the request. */
  | { readonly renderReadable: (bodies: readonly (Uint8Array | null)[]) => Scan<string> }
);

export type ScanRoute = {
  readonly headers: OutgoingHttpHeaders;
  /** The typical memory of the scan, and of its response without values. */
  readonly workingBytes: number;
  readonly scan: () => ResponseScan<ScanResult>;
};

/** A value is in memory both as it is and in base64. */
const bytesPerValueByte = 1 + 4 / 3;

/** Loads the bodies, and leaves `bytes` reserved for the response that is built from them. */
function* loadBodies(files: readonly File[], bytes: number): ResponseScan<Uint8Array[]> {
  yield { files, bytes, shouldCache: files.length === 1, isRetained: true };
  const bodies = files.map(({ body }) => body);
  // Many loads can finish at once, so the encoding waits for a time slice.
  yield 1;
  return bodies;
}

/** After an error, halves the list until it has found the damaged values. */
function* loadReadable(files: readonly File[], bytes: number): ResponseScan<(Uint8Array | null)[]> {
  try {
    return yield* loadBodies(files, bytes);
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    if (files.length <= 1) return files.map(() => null);
    const middle = files.length >>> 1;
    const first = yield* loadReadable(files.slice(0, middle), bytes);
    return [...first, ...(yield* loadReadable(files.slice(middle), bytes))];
  }
}

function* scanResponse(route: ScanRoute): ResponseScan<string> {
  const result = yield* route.scan();
  const { files = [] } = result;
  const valueBytes = files.reduce((sum, file) => sum + bodyLength(file), 0);
  const bytes = route.workingBytes + Math.ceil(valueBytes * bytesPerValueByte);
  return 'render' in result
    ? result.render(yield* loadBodies(files, bytes))
    : yield* result.renderReadable(yield* loadReadable(files, bytes));
}

/** Scans in time slices, loads the values and responds. Each step first waits for its memory. */
export function respondWithScan(server: Server, response: ServerResponse, route: ScanRoute): void {
  const { environment, errors, node, scheduler } = server;
  const obstacle = node.checkLocalRead(rootPath);
  if (obstacle !== null) return sendText(response, 503, `${obstacle.message}\n`);
  const memory = getRequestMemory(response.req);
  const owner: ScanOwner = {
    lane: scheduler.createLane(),
    scanMemory: memory.shares.responses,
    fail: (error) => sendText(response, 503, `${error.message}\n`),
    onException(error) {
      if (error instanceof Problem) return sendText(response, error.status, `${error.message}\n`);
      errors.report('web', error, 'page');
      if (response.headersSent) response.destroy();
      else sendText(response, 500, "Internal error: see the node's log.\n");
    },
  };
  const ifServing = (step: () => void): void => {
    if (response.req.socket.destroyed) return;
    if (node.isServing()) step();
    else sendText(response, 503, 'The state of this node is condemned: use another node.\n');
  };
  const runner = new ScanRunner(
    { clock: environment.clock, node },
    owner,
    scanResponse(route),
    (text) =>
      ifServing(() => {
        response.writeHead(200, { ...route.headers, 'content-length': Buffer.byteLength(text) });
        response.end(text);
      }),
  );
  response.once('close', () => runner.stop());
  reserve(memory.result, route.workingBytes, () => ifServing(() => runner.start()));
}
