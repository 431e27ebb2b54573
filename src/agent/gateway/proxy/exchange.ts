import {
  type ClientRequest,
  type IncomingMessage,
  request as requestOf,
  type ServerResponse,
} from 'node:http';
import type { Duplex } from 'node:stream';
import { errorCodeOf, type InternalErrors, limits } from '../../../base/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import { RequestBody } from './body.ts';
import type { RequestHead } from './head.ts';
import {
  clientResponseHeaders,
  filterTrailers,
  type RequestOrigin,
  upstreamRequestHeaders,
} from './headers.ts';
import type { ProxiedInstance } from './instance.ts';
import { discardRest, rejectRequest } from './reject.ts';
import type { ProxiedService } from './services.ts';
import type { ProxyTimes } from './times.ts';

export type ExchangeDeps = {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly head: RequestHead;
  readonly origin: RequestOrigin;
  readonly service: ProxiedService;
  readonly clock: Clock;
  readonly errors: InternalErrors;
  readonly times: ProxyTimes;
  /** `null` unless the client requested a protocol upgrade. */
  readonly upgrade: Upgrade | null;
};

/** The requested protocol, and the callback that connects client and instance after the upgrade. */
export type Upgrade = { readonly protocol: string; readonly join: UpgradeHandler };

/**
 * Called when an instance accepts an upgrade. `head` contains the first bytes after its response.
 */
export type UpgradeHandler = (answer: IncomingMessage, socket: Duplex, head: Buffer) => void;

/** Idempotent methods (RFC 9110, 9.2.2). */
const idempotentMethods = new Set(['GET', 'HEAD', 'OPTIONS', 'PUT', 'DELETE']);

const invalidResponseText = `sent a response that is not valid HTTP/1.1 or has more than ${limits.proxyHeadBytesMax} bytes of headers`;

/** Proxies one request and its response, trying instances in turn until one accepts the request. */
export class Exchange {
  readonly #deps: ExchangeDeps;
  readonly #body: RequestBody | null;
  /** Whether the request may be sent again after an instance has received it. */
  readonly #isRetryable: boolean;
  readonly #tried = new Set<ProxiedInstance>();
  #instance: ProxiedInstance | null = null;
  #upstream: ClientRequest | null = null;
  #upstreamResponse: IncomingMessage | null = null;
  #waitsSinceMs: number | null = null;
  #cancelWait: (() => void) | null = null;
  #timer: NodeJS.Timeout | undefined;
  /** An instance has already received the request, so the current attempt is the last retry. */
  #isRetry = false;
  /**
   * The previous attempt failed, perhaps because a pooled connection was closing, so do not use the
   * pool.
   */
  #needsNewConnection = false;
  #hasResponse = false;

  constructor(deps: ExchangeDeps) {
    this.#deps = deps;
    const { body } = deps.head;
    this.#body =
      body === 'none' ? null : new RequestBody(deps.request, (error) => this.#onException(error));
    const isShort = typeof body === 'number' ? body <= limits.proxyRetryBodyBytesMax : true;
    this.#isRetryable = idempotentMethods.has(deps.request.method ?? '') && isShort;
  }

  start(): void {
    this.#deps.response.once(
      'close',
      this.#guarded(() => this.#close()),
    );
    this.#guarded(() => this.#tryNext())();
  }

  /** Wraps a callback of a timer or a socket, so that its exception fails only this request. */
  #guarded<Args extends unknown[]>(callback: (...args: Args) => void): (...args: Args) => void {
    return (...args) => {
      try {
        callback(...args);
      } catch (error) {
        this.#onException(error);
      }
    };
  }

  #onException(error: unknown): void {
    const { errors, response } = this.#deps;
    errors.report('proxy', error, 'exchange');
    this.#cancelWait?.();
    this.#abort();
    if (response.headersSent || response.statusCode === 101) return this.#destroyClientSocket();
    response.shouldKeepAlive = false;
    this.#reject(500, 'Internal error in the gateway. The service may have processed the request.');
  }

  #tryNext(): void {
    const instance = this.#deps.service.pick(this.#tried);
    if (instance === null) this.#wait();
    else this.#send(instance);
  }

  /** No instance is available. Tries all of them again after a delay or a table change. */
  #wait(): void {
    const { clock, service, times } = this.#deps;
    const nowMs = clock.now();
    this.#waitsSinceMs ??= nowMs;
    const passedMs = nowMs - this.#waitsSinceMs;
    this.#tried.clear();
    // Back off, so that waiting requests do not keep the gateway busy.
    const ms = Math.min(Math.max(20, passedMs / 2), times.waitMs - passedMs);
    const end =
      ms <= 0
        ? null
        : service.waits.wait(
            ms,
            this.#guarded(() => this.#tryNext()),
          );
    this.#cancelWait = end;
    if (end === null) this.#reject(503, 'No instance of the service is available.');
  }

  #send(instance: ProxiedInstance): void {
    const { times, upgrade } = this.#deps;
    const upstream = this.#createRequest(instance);
    if (upstream === null) return this.#reject(400, 'The request cannot be forwarded.');
    this.#upstream = upstream;
    this.#instance = instance;
    this.#tried.add(instance);
    instance.startRequest();
    let isSent = false;
    const send = this.#guarded((): void => {
      clearTimeout(this.#timer);
      // The instance may have deregistered while the gateway was connecting, and another program
      // may own its address now.
      if (instance.isGone) return void upstream.destroy();
      isSent = true;
      // Start the response timeout only after the upload, which may take longer.
      upstream.once('finish', () => {
        if (this.#upstream !== upstream || this.#hasResponse) return;
        this.#timer = setTimeout(
          this.#guarded(() => this.#onTimeout()),
          times.answerMs,
        );
      });
      if (this.#body === null) upstream.end();
      else this.#body.sendTo(upstream);
    });
    upstream.once('socket', (socket) => {
      if (!socket.connecting) return send();
      this.#timer = setTimeout(() => {
        upstream.destroy(new Error('the connection attempt timed out'));
      }, times.connectMs);
      socket.once('connect', send);
    });
    upstream.on(
      'error',
      this.#guarded((error) => {
        if (this.#upstream !== upstream) return;
        if (!this.#hasResponse) this.#onFailure(isSent, error);
        // Node treats a close-delimited response as complete even if the connection ended with an
        // error.
        else if (this.#upstreamResponse?.complete === false) this.#onTruncated();
      }),
    );
    upstream.once(
      'response',
      this.#guarded((answer) => this.#onResponse(instance, answer)),
    );
    upstream.on(
      'information',
      this.#guarded(({ headers: { link }, statusCode }) => {
        this.#forwardInformational(statusCode, link?.toString());
      }),
    );
    if (upgrade === null) return;
    upstream.once(
      'upgrade',
      this.#guarded((answer, socket, first) => {
        clearTimeout(this.#timer);
        this.#hasResponse = true;
        instance.worked();
        socket.once('close', () => this.#releaseInstance());
        upgrade.join(answer, socket, first);
      }),
    );
  }

  #createRequest(instance: ProxiedInstance): ClientRequest | null {
    const { head, origin, request, upgrade } = this.#deps;
    const isNew =
      !this.#isRetryable || this.#isRetry || this.#needsNewConnection || head.body === 'chunked';
    // HTTP/1.0 clients may omit Host, but instances require it.
    const authority = head.authority || instance.endpoint.address;
    const make = (): ClientRequest =>
      requestOf({
        host: instance.host,
        port: instance.port,
        method: request.method,
        path: head.target,
        headers: upstreamRequestHeaders(
          request,
          { ...head, authority },
          origin,
          upgrade?.protocol ?? null,
        ),
        maxHeaderSize: limits.proxyHeadBytesMax,
        agent: instance.connections,
      });
    try {
      const upstream = isNew ? instance.connections.withNewConnection(make) : make();
      upstream.maxHeadersCount = 0;
      return upstream;
    } catch {
      return null;
    }
  }

  /** Handles a failure that occurred before the response started. */
  #onFailure(wasSent: boolean, error: Error): void {
    const { service } = this.#deps;
    const [instance, upstream] = [this.#instance, this.#upstream];
    this.#abort();
    if (instance === null) return;
    // The instance may just have closed an idle pooled connection, which is not a fault.
    const wasReused = upstream?.reusedSocket === true;
    if (!instance.isGone && !wasReused) service.recordFailure(instance, !wasSent, error.message);
    if (!wasSent) return this.#tryNext();
    if (!this.#canRetry() || !service.tryChargeRetry()) {
      // The prefix of the error codes of Node's HTTP parser.
      const isParseError = errorCodeOf(error).startsWith('HPE_');
      const problem = isParseError ? invalidResponseText : 'did not respond';
      return this.#reject(502, `The service ${problem}. It may have processed the request.`);
    }
    // A killed process closes its connections before its listening port, so the retry may reach it
    // again.
    this.#isRetry = !wasReused;
    this.#needsNewConnection = true;
    if (wasReused) this.#tried.delete(instance);
    this.#tryNext();
  }

  #canRetry(): boolean {
    return this.#isRetryable && !this.#isRetry && (this.#body?.canReplay ?? true);
  }

  #onTimeout(): void {
    const { service, times } = this.#deps;
    const instance = this.#instance;
    this.#abort();
    if (instance !== null) {
      service.recordFailure(instance, false, `no response within ${times.answerMs} ms`);
    }
    this.#reject(504, 'The service did not respond in time. It may have processed the request.');
  }

  /** Forwards an informational (1xx) response. */
  #forwardInformational(status: number, link: string | undefined): void {
    const { request, response } = this.#deps;
    if (response.headersSent || request.httpVersion === '1.0') return;
    if (status === 100 && request.headers.expect !== undefined) response.writeContinue();
    if (status === 102) response.writeProcessing();
    if (status !== 103 || link === undefined) return;
    try {
      response.writeEarlyHints({ link: link.split(/,(?=\s*<)/) });
    } catch {
      // Node rejected the link. Early hints are optional, so drop it.
    }
  }

  #onResponse(instance: ProxiedInstance, answer: IncomingMessage): void {
    const { service } = this.#deps;
    const { statusCode: status = 502 } = answer;
    clearTimeout(this.#timer);
    service.recordResponse(instance, status);
    if (status === 503 && answer.headers['retry-after'] === undefined && this.#canRetry()) {
      const other = service.pick(this.#tried);
      if (other !== null && service.tryChargeRetry()) {
        answer.on('error', () => {});
        this.#abort();
        this.#isRetry = true;
        return this.#send(other);
      }
    }
    this.#hasResponse = true;
    this.#upstreamResponse = answer;
    this.#body?.dropBuffer();
    this.#forwardResponse(answer, status);
  }

  #forwardResponse(answer: IncomingMessage, status: number): void {
    const { request, response } = this.#deps;
    const hasBody = request.method !== 'HEAD' && status !== 204 && status !== 304;
    answer.on('error', () => {});
    try {
      const headers = clientResponseHeaders(answer, hasBody && request.httpVersion === '1.1');
      response.writeHead(status, answer.statusMessage ?? '', headers);
    } catch {
      this.#abort();
      return this.#reject(502, 'The response of the service cannot be forwarded.');
    }
    // Delay flushing the headers: the first body bytes usually arrive with them and can share one
    // write.
    setImmediate(
      this.#guarded(() => {
        // `flushHeaders` would use a different encoding.
        if (!answer.readableDidRead && !response.writableEnded) response.write('', 'latin1');
      }),
    );
    answer.once(
      'close',
      this.#guarded(() => {
        if (!answer.complete) this.#onTruncated();
      }),
    );
    answer.once(
      'end',
      this.#guarded(() => {
        const trailers = filterTrailers(answer);
        if (trailers.length > 0 && response.chunkedEncoding) response.addTrailers(trailers);
        this.#finish();
      }),
    );
    answer.pipe(response);
  }

  /** The response is complete, but the instance may still be reading the request body. */
  #finish(): void {
    const { request, service, times } = this.#deps;
    const upstream = this.#upstream;
    service.recordCompletion();
    this.#releaseInstance();
    if (request.complete && upstream?.writableFinished !== false) return;
    const timer = setTimeout(() => {
      upstream?.destroy();
      // The client's next request may be queued behind this body.
      discardRest(request, times.restMs);
    }, times.restMs);
    timer.unref();
  }

  /**
   * Aborts a truncated response so that the client cannot mistake it for a complete one, even if it
   * is close-delimited.
   */
  #onTruncated(): void {
    const { service } = this.#deps;
    if (this.#instance !== null) {
      service.recordFailure(this.#instance, false, 'the response was truncated');
    }
    this.#abort();
    this.#destroyClientSocket();
  }

  #destroyClientSocket(): void {
    const { response } = this.#deps;
    const { socket } = response;
    const isFramed = response.chunkedEncoding || this.#upstreamResponse?.headers['content-length'];
    if (isFramed || socket === null || 'encrypted' in socket) socket?.destroy();
    else socket.resetAndDestroy();
  }

  #reject(status: number, text: string): void {
    const { request, response, times } = this.#deps;
    rejectRequest(request, response, { status, text }, times.restMs);
  }

  /** Called when the response has been sent or the client has disconnected. */
  #close(): void {
    this.#cancelWait?.();
    if (!this.#deps.response.writableFinished) this.#abort();
  }

  #releaseInstance(): void {
    clearTimeout(this.#timer);
    this.#instance?.endRequest();
    this.#instance = null;
  }

  #abort(): void {
    const upstream = this.#upstream;
    this.#releaseInstance();
    this.#body?.stop();
    this.#upstream = null;
    upstream?.destroy();
  }
}
