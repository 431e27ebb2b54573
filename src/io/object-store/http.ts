// One HTTP request. It does not use `fetch`, which adds 16 MiB to each process that loads it with a dispatcher.
import {
  type ClientRequest,
  Agent as HttpAgent,
  type IncomingMessage,
  request as startRequest,
} from 'node:http';
import { type AgentOptions, Agent as HttpsAgent, type RequestOptions } from 'node:https';
import { addAbortSignal, Readable } from 'node:stream';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { TLSSocket } from 'node:tls';
import { concatBytes, limits } from '../../base/index.ts';

export type HttpRequest = {
  readonly method: string;
  /** A request with a body must have a `content-length`. */
  readonly headers: Readonly<Record<string, string>>;
  /** Each chunk is taken when the socket has room for it. */
  readonly body?: Iterable<Uint8Array>;
  /** Sends `Expect: 100-continue`, so that the server can refuse the request before its body. */
  readonly expectsContinue?: boolean;
  /** Also ends the body of the response. */
  readonly signal: AbortSignal;
  /** Called once the request has a connection. No byte of it is sent before. */
  readonly onConnected?: () => void;
};

/** The names are in lower case. */
export type HttpHeaders = Readonly<Record<string, string | undefined>>;

export type HttpResponse = {
  readonly status: number;
  readonly headers: HttpHeaders;
  /** Read it to its end, or destroy it. */
  readonly body: Readable;
  /** The proxy that has forwarded the request, and may have responded itself. */
  readonly proxyHost?: string;
};

/** Follows no redirect. */
export type Send = (url: URL, request: HttpRequest) => Promise<HttpResponse>;

export const createAgent = ({ protocol }: URL, options: AgentOptions): HttpAgent =>
  new (protocol === 'https:' ? HttpsAgent : HttpAgent)(options);

/** `target` has the address, an agent for its protocol, and any headers for a proxy. */
export async function sendRequest(
  target: RequestOptions,
  { body = [], expectsContinue = false, headers, method, onConnected, signal }: HttpRequest,
): Promise<HttpResponse> {
  signal.throwIfAborted();
  const request = startRequest({
    ...target,
    method,
    headers: {
      'user-agent': 'doozer',
      ...(expectsContinue && { expect: '100-continue' }),
      ...headers,
      ...(target.headers as HttpHeaders),
    },
    signal,
  });
  const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
  request.on('response', resolve).on('error', reject);
  request.on('socket', (socket) => {
    if (request.reusedSocket) onConnected?.();
    else
      socket.once(socket instanceof TLSSocket ? 'secureConnect' : 'connect', () => onConnected?.());
  });
  // Node reports an abort only once the request has a socket.
  const abort = (): void => reject(signal.reason);
  signal.addEventListener('abort', abort);
  writeBody(request, body, expectsContinue);
  const response = await promise.finally(() => signal.removeEventListener('abort', abort));
  // A server that refuses an upload may never read the rest of it.
  response.on('close', () => request.writableFinished || request.destroy());
  return {
    status: response.statusCode ?? 0,
    headers: response.headers as HttpHeaders,
    body: addAbortSignal(signal, response),
  };
}

function writeBody(
  request: ClientRequest,
  body: Iterable<Uint8Array>,
  expectsContinue: boolean,
): void {
  const source = Readable.from(pace(body));
  let timer: NodeJS.Timeout | undefined;
  const stopWaiting = (): void => {
    clearTimeout(timer);
    request.off('continue', start);
  };
  const start = (): void => {
    stopWaiting();
    source.pipe(request);
  };
  request.on('close', stopWaiting).on('response', ({ statusCode = 0 }) => {
    stopWaiting();
    if (statusCode >= 300) source.unpipe(request);
  });
  if (!expectsContinue) return start();
  // Some proxies never send 100.
  timer = setTimeout(start, limits.storeContinueMs);
  request.on('continue', start);
}

/**
 * Lets the socket read between the chunks. A server may refuse an upload and close the connection, and
 * Node discards the unread response when the next write fails.
 */
async function* pace(chunks: Iterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let isFirst = true;
  for (const chunk of chunks) {
    if (!isFirst) await nextIteration();
    isFirst = false;
    yield chunk;
  }
}

/** Reads a response body. @throws if it is truncated or longer than `bytesMax` */
export async function readResponseBody(
  response: HttpResponse,
  bytesMax: number,
  onChunk?: () => void,
): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of response.body) {
    onChunk?.();
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > bytesMax) throw new Error(`the response exceeds ${bytesMax} bytes`);
  }
  return concatBytes(chunks);
}
