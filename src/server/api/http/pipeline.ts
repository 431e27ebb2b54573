import { type IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { limits } from '../../../base/index.ts';
import { estimates } from '../rpc/index.ts';
import { getSocketMemory, type SocketMemory, type SocketMemoryDeps } from './socket-memory.ts';

/** Node keeps two copies of an unsent string, and counts its characters instead of its bytes. */
const toCountable = (chunk: unknown): unknown =>
  typeof chunk === 'string' && chunk.length > limits.httpSmallBodyBytes
    ? Buffer.from(chunk)
    : chunk;

/** Counts everything that a route writes in the memory account. Strings must be UTF-8. */
export class MeteredResponse<
  Request extends IncomingMessage = IncomingMessage,
> extends ServerResponse<Request> {
  /** `null` unless the request is running. */
  memory: SocketMemory | null = null;

  override write(chunk: unknown, ...rest: unknown[]): boolean {
    const { socket } = this;
    // Unless the socket is corked, Node 26 collects the chunks of a tick where they are not counted.
    if (socket?.writableCorked === 0) {
      socket.cork();
      process.nextTick(() => socket.uncork());
    }
    const hasCapacity = super.write(toCountable(chunk), ...(rest as []));
    this.memory?.onWrite();
    return hasCapacity;
  }

  override end(chunk?: unknown, ...rest: unknown[]): this {
    super.end(toCountable(chunk), ...(rest as []));
    this.memory?.onResponseEnded();
    this.memory = null;
    return this;
  }
}

type PipelinedRequest = { readonly response: MeteredResponse; readonly bytes: number };

/** Node reads at most this much of a body that is not being consumed. */
const readAheadBytes = 128 * 1024;

function estimateHead({ rawHeaders, url = '' }: IncomingMessage): number {
  let bytes = url.length + (rawHeaders.length / 2) * estimates.httpHeader;
  for (const text of rawHeaders) bytes += text.length;
  return bytes;
}

const estimateReadAhead = ({ headers }: IncomingMessage): number =>
  headers['transfer-encoding'] === undefined
    ? Math.min(Number(headers['content-length'] ?? 0), readAheadBytes)
    : readAheadBytes;

/**
 * Starts the requests of one connection in order, each when the previous response has left the
 * node. They count as `streams`, because a watch and the requests behind it can last indefinitely.
 */
export class RequestPipeline {
  readonly #socket: Socket;
  readonly #memory: SocketMemory;
  readonly #handle: (response: ServerResponse) => void;
  /** The first one is running. */
  readonly #runningAndQueuedRequests: PipelinedRequest[] = [];

  constructor(deps: SocketMemoryDeps, socket: Socket, handle: (response: ServerResponse) => void) {
    this.#socket = socket;
    this.#memory = getSocketMemory(deps, socket);
    this.#handle = handle;
  }

  get currentResponse(): ServerResponse | undefined {
    return this.#runningAndQueuedRequests[0]?.response;
  }

  add(response: MeteredResponse): void {
    const { streams } = this.#memory.shares;
    const headBytes = estimateHead(response.req);
    const isFirst = this.#runningAndQueuedRequests.length === 0;
    const bytes =
      headBytes +
      (isFirst
        ? estimates.httpRequest
        : estimates.pipelinedRequest + estimateReadAhead(response.req));
    if (this.#runningAndQueuedRequests.length >= limits.httpPipelinedMax)
      return this.#drop(`the client has pipelined more than ${limits.httpPipelinedMax} requests`);
    // The connection limit bounds these, so a health check is never rejected.
    if (isFirst && headBytes <= limits.guaranteedClientBytes) streams.charge(bytes);
    else if (!streams.tryReserve(bytes))
      return this.#drop('there is no memory for its pipelined requests or large headers');
    this.#runningAndQueuedRequests.push({ response, bytes });
    if (isFirst) this.#start(response);
  }

  /** Closes an idle connection, unless it is waiting for the node. */
  onTimeout(): void {
    const isNodesTurn =
      this.#memory.isWaitingForMemory || this.currentResponse?.req.complete === true;
    if (this.#socket.writableLength > 0) this.#memory.disconnectUnread();
    else if (isNodesTurn) this.#socket.setTimeout(limits.httpIdleTimeoutMs);
    else this.#socket.destroy();
  }

  #start(response: MeteredResponse): void {
    response.memory = this.#memory;
    response.on('finish', this.#onFinish);
    this.#handle(response);
  }

  readonly #onFinish = (): void => {
    this.#memory.shares.streams.release(this.#runningAndQueuedRequests.shift()?.bytes ?? 0);
    this.#memory.sendBuffer.update();
    const next = this.#runningAndQueuedRequests[0]?.response;
    if (next === undefined) return;
    // Yield, so that a connection runs only one request per iteration of the event loop.
    setImmediate(() => {
      if (this.#socket.writable) this.#start(next);
    });
  };

  /** Node's parser cannot be paused between requests, so they cannot wait in the socket. */
  #drop(reason: string): void {
    if (!this.#socket.destroyed) this.#memory.disconnectUnread(reason);
    // The parser would still queue the thousands of requests that one read can contain.
    const { parser } = this.#socket as { parser?: { onIncoming: () => number } | null };
    if (parser) parser.onIncoming = () => -1;
  }
}
