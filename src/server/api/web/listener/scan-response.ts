import type { OutgoingHttpHeaders, ServerResponse } from 'node:http';
import { bodyLength, type File, type Scan } from '../../../../core/tree/index.ts';
import { sendText } from '../../../../io/system/index.ts';
import { runScan } from '../../../node/index.ts';
import { getRequestMemory, Problem, reserve, runInTurn } from '../../http/index.ts';
import type { Server } from '../../rpc/index.ts';

/** A response that has been found, but not encoded. Its function receives the bodies of `files`. */
export type ScanResult = { readonly files?: readonly File[] } & (
  | { readonly render: (bodies: readonly Uint8Array[]) => string }
  /** Receives `null` for a damaged value, which would otherwise fail the request. */
  | { readonly renderReadable: (bodies: readonly (Uint8Array | null)[]) => string }
);

export type ScanRoute = {
  readonly headers: OutgoingHttpHeaders;
  /** The typical memory of the scan, and of its response without values. */
  readonly workingBytes: number;
  readonly scan: () => Scan<ScanResult>;
};

/** A value is in memory both as it is and in base64. */
const bytesPerValueByte = 1 + 4 / 3;

/** Loads values past the cache. After an error, it halves the list until it has found the damaged ones. */
function loadReadable(
  values: Server['node']['values'],
  files: readonly File[],
  done: (bodies: (Uint8Array | null)[]) => void,
): void {
  const onLoaded = (error: Error | null): void => {
    if (error === null) return done(files.map(({ body }) => body));
    if (files.length <= 1) return done(files.map(() => null));
    const middle = files.length >>> 1;
    loadReadable(values, files.slice(0, middle), (first) =>
      loadReadable(values, files.slice(middle), (second) => done([...first, ...second])),
    );
  };
  values.load(files, onLoaded, false);
}

/** Scans in time slices, loads the values and responds. Each step first waits for its memory. */
export function respondWithScan(server: Server, response: ServerResponse, route: ScanRoute): void {
  const { errors, node, scheduler } = server;
  const memory = getRequestMemory(response.req);
  const fail = (error: unknown): void => {
    if (error instanceof Problem) return sendText(response, error.status, `${error.message}\n`);
    errors.report('web', error, 'page');
    if (response.headersSent) response.destroy();
    else sendText(response, 500, "Internal error: see the node's log.\n");
  };
  const guarded = (step: () => void) => (): void => {
    try {
      if (response.req.socket.destroyed) return;
      if (node.isServing()) step();
      else sendText(response, 503, 'The state of this node is condemned: use another node.\n');
    } catch (error) {
      fail(error);
    }
  };
  const send = (text: string): void => {
    response.writeHead(200, { ...route.headers, 'content-length': Buffer.byteLength(text) });
    response.end(text);
  };
  const respond = (result: ScanResult): void => {
    const { files = [] } = result;
    const valueBytes = files.reduce((sum, file) => sum + bodyLength(file), 0);
    const bytes = route.workingBytes + Math.ceil(valueBytes * bytesPerValueByte);
    const sendInTurn = (render: () => string): void =>
      runInTurn(
        scheduler,
        bytes,
        guarded(() => send(render())),
      );
    const load = (): void => {
      if ('renderReadable' in result)
        return loadReadable(node.values, files, (bodies) =>
          sendInTurn(() => result.renderReadable(bodies)),
        );
      node.values.load(files, (error) => {
        if (error !== null) return sendText(response, 503, `${error.message}\n`);
        const bodies = files.map(({ body }) => body);
        sendInTurn(() => result.render(bodies));
      });
    };
    reserve(memory.unwrittenOutput, bytes, guarded(load));
  };
  const start = (): void => {
    response.once('close', node.values.hold());
    response.once('close', runScan(scheduler.createLane(), route.scan(), respond, fail));
  };
  reserve(memory.result, route.workingBytes, guarded(start));
}
