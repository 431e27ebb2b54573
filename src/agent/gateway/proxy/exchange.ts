import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { type InternalErrors, limits } from '../../../base/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import { RequestBody } from './body.ts';
import type { RequestHead } from './head.ts';
import { formatRequestHead, type RequestOrigin } from './headers.ts';
import type { ProxiedInstance } from './instance.ts';
import type { ConnectionUser, InstanceConnection } from './instance-connection.ts';
import type { ConnectionNeed } from './instance-pool.ts';
import { discardRest, rejectRequest } from './reject.ts';
import { fieldValue, type InstanceResponse, InvalidResponse } from './response-parser.ts';
import { ResponseRelay } from './response-relay.ts';
import type { ProxiedService } from './services.ts';
import type { StickySession } from './sticky.ts';
import type { ProxyTimes } from './times.ts';
import type { Upgrade } from './upgrade.ts';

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
  /** `null` unless the route is sticky. */
  readonly session: StickySession | null;
  readonly reusesConnections: boolean;
};

/** Idempotent methods (RFC 9110, 9.2.2). */
const idempotentMethods = new Set(['GET', 'HEAD', 'OPTIONS', 'PUT', 'DELETE']);
/** A server may ignore the body of these methods, and read it as another request. */
const bodyIgnoringMethods = new Set(['GET', 'OPTIONS']);

const invalidResponseText = `sent a response that is not valid HTTP/1.1 or has more than ${limits.proxyHeadBytesMax} bytes of headers`;

/** Proxies one request and its response, trying instances in turn until one accepts the request. */
export class Exchange implements ConnectionUser {
  /** The address of the instance that was tried last. */
  address: string | null = null;
  /** The body bytes forwarded to the client. */
  responseBytes = 0;
  /** When the whole request had been passed to an instance for the first time. */
  sentAtMs: number | null = null;
  readonly #deps: ExchangeDeps;
  readonly #body: RequestBody | null;
  readonly #relay: ResponseRelay;
  /** Whether the request may be sent again after an instance has received it. */
  readonly #isRetryable: boolean;
  readonly #tried = new Set<ProxiedInstance>();
  #instance: ProxiedInstance | null = null;
  #connection: InstanceConnection | null = null;
  #wasReused = false;
  /** How much of the request the current attempt has written. */
  #sent: 'nothing' | 'head' | 'all' = 'nothing';
  #received: 'nothing' | 'head' | 'all' = 'nothing';
  #waitsSinceMs: number | null = null;
  #cancelWait: (() => void) | null = null;
  #timer: NodeJS.Timeout | undefined;
  /** An instance has already received the request, so the current attempt is the last retry. */
  #isRetry = false;
  /** The previous attempt failed, perhaps because a pooled connection was closing. */
  #needsNewConnection = false;
  /** Completes an upgrade that the instance accepted before the end of the request body. */
  #join: (() => void) | null = null;

  constructor(deps: ExchangeDeps) {
    const { head, request, response, upgrade } = deps;
    this.#deps = deps;
    this.#relay = new ResponseRelay(request, response);
    this.#body =
      head.body === 'none'
        ? null
        : new RequestBody({
            request,
            source: upgrade?.body ?? request,
            isChunked: head.body === 'chunked',
            onSent: () => this.#guard(this.#onSent),
          });
    const isShort = typeof head.body !== 'number' || head.body <= limits.proxyRetryBodyBytesMax;
    this.#isRetryable = idempotentMethods.has(request.method ?? '') && isShort;
  }

  /** True while the request is partly written to an instance. */
  get isSending(): boolean {
    return this.#sent === 'head';
  }

  start(): void {
    this.#guard(this.#tryNext);
  }

  /** Called when the response has been sent or the client has disconnected. */
  close(): void {
    this.#cancelWait?.();
    if (this.#received !== 'all') this.#guard(this.#abort);
  }

  /** Runs a method so that its exception fails only this request. */
  #guard(method: (this: Exchange) => void): void {
    try {
      method.call(this);
    } catch (error) {
      this.onException(error);
    }
  }

  onException(error: unknown): void {
    const { errors, response } = this.#deps;
    errors.report('proxy', error, 'exchange');
    this.#cancelWait?.();
    this.#abort();
    if (response.headersSent || response.statusCode === 101) return this.#relay.abort();
    response.shouldKeepAlive = false;
    this.#reject(500, 'Internal error in the gateway. The service may have processed the request.');
  }

  #tryNext(): void {
    const { service, session } = this.#deps;
    const instance = service.pick(this.#tried, session?.isPinnedTo);
    if (instance === null) this.#wait();
    else this.#connect(instance);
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
    this.#cancelWait = ms <= 0 ? null : service.waits.wait(ms, () => this.start());
    if (this.#cancelWait === null) this.#reject(503, 'No instance of the service is available.');
  }

  #connectionNeed(): ConnectionNeed {
    if (this.#deps.upgrade !== null) return 'upgrade';
    if (this.#isRetry || this.#needsNewConnection || !this.#deps.reusesConnections) return 'new';
    return this.#isRetryable && this.#deps.head.body !== 'chunked' ? 'any' : 'recent';
  }

  #connect(instance: ProxiedInstance): void {
    const connection = instance.connections.acquire(this.#connectionNeed());
    connection.assign(this);
    this.#connection = connection;
    this.#wasReused = connection.idleSinceMs !== null;
    this.#sent = 'nothing';
    this.#instance = instance;
    this.address = instance.endpoint.address;
    this.#tried.add(instance);
    instance.startRequest();
    if (!this.#wasReused) {
      const fail = () => connection.socket.destroy(new Error('the connection attempt timed out'));
      this.#timer = setTimeout(fail, this.#deps.times.connectMs);
    } else if (this.#isRetryable && this.#body === null) this.onConnect();
    else {
      // Process pending input first: it may show that the instance has closed the connection, or
      // contain the request body.
      setImmediate(() => {
        if (this.#connection === connection) this.#guard(this.onConnect);
      });
    }
  }

  onConnect(): void {
    const { head, origin, request, reusesConnections, upgrade } = this.#deps;
    const [body, connection, instance] = [this.#body, this.#connection, this.#instance];
    if (connection === null || instance === null) return;
    clearTimeout(this.#timer);
    // The instance may have deregistered while the gateway was connecting, and another program may
    // own its address now.
    if (instance.isGone) return this.onFailure(new Error('the instance has left'));
    const { method = '' } = request;
    // HTTP/1.0 clients may omit Host, but instances require it.
    const authority = head.authority || instance.endpoint.address;
    const text = formatRequestHead(request, head, authority, origin, {
      upgrade: upgrade?.protocol ?? null,
      keepAlive: reusesConnections,
    });
    // Faulty servers send a body in response to HEAD, which would arrive as the next response.
    const mayReuse =
      reusesConnections &&
      upgrade === null &&
      method !== 'HEAD' &&
      (body === null || !bodyIgnoringMethods.has(method));
    this.#sent = 'head';
    if (body !== null) connection.socket.cork();
    connection.startRequest(text, method === 'HEAD', mayReuse);
    if (body === null) return this.#onSent();
    body.sendTo(connection.socket);
    connection.socket.uncork();
  }

  #onSent(): void {
    const { clock, times } = this.#deps;
    this.#sent = 'all';
    this.sentAtMs ??= clock.now();
    this.#connection?.endRequest();
    this.#join?.();
    if (this.#received !== 'nothing') return;
    // The response timeout starts only after the upload, which may take longer.
    this.#timer = setTimeout(() => this.#guard(this.#onTimeout), times.answerMs);
  }

  onFailure(error: Error): void {
    const { request, service, times } = this.#deps;
    const [instance, wasReused] = [this.#instance, this.#wasReused];
    const wasSent = this.#sent !== 'nothing';
    this.#abort();
    if (this.#received === 'all') return discardRest(request, times.restMs);
    if (instance === null) return;
    if (this.#received === 'head') {
      service.recordFailure(instance, false, 'the response was truncated');
      return this.#relay.abort();
    }
    // An interim response may precede the failure in the same read.
    this.#relay.flush();
    // The instance may just have closed an idle pooled connection, which is not a fault.
    if (wasReused) this.#tried.delete(instance);
    else if (!instance.isGone) service.recordFailure(instance, !wasSent, error.message);
    if (!wasSent) return this.#tryNext();
    if (!this.#canRetry() || !service.tryChargeRetry()) {
      const problem = error instanceof InvalidResponse ? invalidResponseText : 'did not respond';
      return this.#reject(502, `The service ${problem}. It may have processed the request.`);
    }
    // A killed process closes its connections before its listening port, so the retry may reach it
    // again.
    this.#isRetry = !wasReused;
    this.#needsNewConnection = true;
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

  onInterim(answer: InstanceResponse): void {
    this.#relay.interim(answer);
  }

  onHead(answer: InstanceResponse): void {
    const { service, session, upgrade } = this.#deps;
    const { fields, status } = answer;
    const instance = this.#instance;
    if (instance === null) return;
    if (status === 101 && (upgrade === null || fieldValue(fields, 'upgrade') === null)) {
      return this.onFailure(
        new InvalidResponse('it switched to a protocol that was not requested'),
      );
    }
    clearTimeout(this.#timer);
    service.recordResponse(instance, status);
    if (status === 503 && fieldValue(fields, 'retry-after') === null && this.#canRetry()) {
      const other = service.pick(this.#tried);
      if (other !== null && service.tryChargeRetry()) {
        this.#abort();
        this.#relay.flush();
        this.#isRetry = true;
        return this.#connect(other);
      }
    }
    this.#received = 'head';
    this.#body?.dropBuffer();
    // A server that rejects or redirects a request may leave its body unread, and take it for the
    // start of the next request.
    if (this.#body !== null && status >= 300) this.#connection?.preventReuse();
    if (status === 101) return;
    const cookie = status < 500 ? (session?.cookieFor(instance) ?? null) : null;
    if (this.#relay.head(answer, cookie)) return;
    this.#abort();
    this.#reject(502, 'The response has a transfer coding, which HTTP/1.0 does not support.');
  }

  onBody(bytes: Buffer, start: number, end: number): void {
    this.responseBytes += end - start;
    this.#relay.body(bytes, start, end);
  }

  onReadEnd(): void {
    const full = this.#relay.flush();
    const connection = this.#connection;
    if (full === null || connection === null) return;
    connection.socket.pause();
    full.once('drain', () => connection.socket.resume());
  }

  /** The response is complete, but the instance may still be reading the request body. */
  onEnd(trailers: readonly string[]): void {
    const { request, service, times } = this.#deps;
    const connection = this.#connection;
    const isUploading = this.#sent !== 'all' || connection?.socket.writableLength !== 0;
    // Otherwise the connection is closed, or belongs to the pool again.
    if (!isUploading) this.#connection = null;
    this.#received = 'all';
    service.recordCompletion();
    this.#releaseInstance();
    this.#relay.end(trailers);
    if (!isUploading) return;
    const stop = (): void => {
      this.#abort();
      // The client's next request may be queued behind this body.
      discardRest(request, times.restMs);
    };
    setTimeout(stop, times.restMs).unref();
  }

  onUpgrade(answer: InstanceResponse, socket: Socket, first: Buffer): void {
    const { session, upgrade } = this.#deps;
    const cookie = this.#instance && (session?.cookieFor(this.#instance) ?? null);
    this.#relay.flush();
    socket.once('close', () => this.#releaseInstance());
    this.#join = () => {
      this.#received = 'all';
      upgrade?.join(answer, cookie, socket, first);
    };
    if (this.#sent === 'all') this.#join();
  }

  #reject(status: number, text: string): void {
    const { request, response, times } = this.#deps;
    rejectRequest(request, response, { status, text }, times.restMs);
  }

  #releaseInstance(): void {
    clearTimeout(this.#timer);
    this.#instance?.endRequest();
    this.#instance = null;
  }

  #abort(): void {
    this.#releaseInstance();
    this.#body?.stop();
    this.#connection?.destroy();
    this.#connection = null;
  }
}
