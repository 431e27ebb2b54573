// One HTTP request. It does not use `fetch`, which adds 16 MiB to each process that loads it with a dispatcher.
import { Agent as HttpAgent, type IncomingMessage, request as startRequest } from 'node:http';
import { type AgentOptions, Agent as HttpsAgent, type RequestOptions } from 'node:https';
import { addAbortSignal, Readable } from 'node:stream';
import { concatBytes } from '../../base/index.ts';

export type HttpRequest = {
  readonly method: string;
  /** A request with a body must have a `content-length`. */
  readonly headers: Readonly<Record<string, string>>;
  /** Each chunk is taken when the socket has room for it. */
  readonly body?: Iterable<Uint8Array>;
  /** Also ends the body of the response. */
  readonly signal: AbortSignal;
};

/** The names are in lower case. */
export type HttpHeaders = Readonly<Record<string, string | undefined>>;

export type HttpResponse = {
  readonly status: number;
  readonly headers: HttpHeaders;
  /** Read it to its end, or destroy it. */
  readonly body: Readable;
};

/** Follows no redirect. */
export type Send = (url: URL, request: HttpRequest) => Promise<HttpResponse>;

export const createAgent = ({ protocol }: URL, options: AgentOptions): HttpAgent =>
  new (protocol === 'https:' ? HttpsAgent : HttpAgent)(options);

/** `target` has the address, an agent for its protocol, and any headers for a proxy. */
export async function sendRequest(
  target: RequestOptions,
  { body = [], headers, method, signal }: HttpRequest,
): Promise<HttpResponse> {
  signal.throwIfAborted();
  const request = startRequest({
    ...target,
    method,
    headers: { 'user-agent': 'doozer', ...headers, ...(target.headers as HttpHeaders) },
    signal,
  });
  const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
  request.on('response', resolve).on('error', reject);
  // Node reports an abort only once the request has a socket.
  const abort = (): void => reject(signal.reason);
  signal.addEventListener('abort', abort);
  Readable.from(body).pipe(request);
  const response = await promise.finally(() => signal.removeEventListener('abort', abort));
  // A server that refuses an upload may never read the rest of it.
  response.on('close', () => request.writableFinished || request.destroy());
  return {
    status: response.statusCode ?? 0,
    headers: response.headers as HttpHeaders,
    body: addAbortSignal(signal, response),
  };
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
