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
import type { Head } from './head.ts';
import { headersBack, headersForward, type Origin, trailersOf } from './headers.ts';
import type { ProxiedInstance } from './instance.ts';
import { limitRest, refuse } from './refuse.ts';
import type { ProxiedService } from './services.ts';
import type { ProxyTimes } from './times.ts';

export type ExchangeParts = {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly head: Head;
  readonly origin: Origin;
  readonly service: ProxiedService;
  readonly clock: Clock;
  readonly errors: InternalErrors;
  readonly times: ProxyTimes;
  /** `null` unless the client requested a protocol upgrade. */
  readonly upgrade: Upgrade | null;
};

/** The requested protocol, and the callback that connects client and instance after the upgrade. */
export type Upgrade = { readonly protocol: string; readonly join: Join };

/**
 * Called when an instance accepts an upgrade. `head` contains the first bytes after its response.
 */
export type Join = (answer: IncomingMessage, socket: Duplex, head: Buffer) => void;

/** Idempotent methods (RFC 9110, 9.2.2). */
const repeatable = new Set(['GET', 'HEAD', 'OPTIONS', 'PUT', 'DELETE']);

const noHttp = `sent a response that is not valid HTTP/1.1 or has more than ${limits.proxyHeadBytesMax} bytes of headers`;

/** Proxies one request and its response, trying instances in turn until one accepts the request. */
export class Exchange {
  readonly #parts: ExchangeParts;
  readonly #body: RequestBody | null;
  /** Whether the request may be sent again after an instance has received it. */
  readonly #mayRepeat: boolean;
  readonly #asked = new Set<ProxiedInstance>();
  #instance: ProxiedInstance | null = null;
  #upstream: ClientRequest | null = null;
  #answer: IncomingMessage | null = null;
  #waitsSinceMs: number | null = null;
  #endWait: (() => void) | null = null;
  #timer: NodeJS.Timeout | undefined;
  /** An instance has already received the request, so the current attempt is the last retry. */
  #isRepeat = false;
  /**
   * The previous attempt failed, perhaps because a pooled connection was closing, so do not use the
   * pool.
   */
  #wantsNew = false;
  #isAnswered = false;

  constructor(parts: ExchangeParts) {
    this.#parts = parts;
    const { body } = parts.head;
    this.#body =
      body === 'none' ? null : new RequestBody(parts.request, (error) => this.#threw(error));
    const isShort = typeof body === 'number' ? body <= limits.proxyBodyKeptBytesMax : true;
    this.#mayRepeat = repeatable.has(parts.request.method ?? '') && isShort;
  }

  start(): void {
    this.#parts.response.once(
      'close',
      this.#guarded(() => this.#close()),
    );
    this.#guarded(() => this.#next())();
  }

  /** Wraps a callback of a timer or a socket, so that its exception fails only this request. */
  #guarded<Args extends unknown[]>(callback: (...args: Args) => void): (...args: Args) => void {
    return (...args) => {
      try {
        callback(...args);
      } catch (error) {
        this.#threw(error);
      }
    };
  }

  #threw(error: unknown): void {
    const { errors, response } = this.#parts;
    errors.report('proxy', error, 'exchange');
    this.#endWait?.();
    this.#abort();
    if (response.headersSent || response.statusCode === 101) return this.#cut();
    response.shouldKeepAlive = false;
    this.#refuse(500, 'Internal error in the gateway. The service may have processed the request.');
  }

  #next(): void {
    const instance = this.#parts.service.pick(this.#asked);
    if (instance === null) this.#wait();
    else this.#ask(instance);
  }

  /** No instance is available. Tries all of them again after a delay or a table change. */
  #wait(): void {
    const { clock, service, times } = this.#parts;
    const nowMs = clock.now();
    this.#waitsSinceMs ??= nowMs;
    const passedMs = nowMs - this.#waitsSinceMs;
    this.#asked.clear();
    // Back off, so that waiting requests do not keep the gateway busy.
    const ms = Math.min(Math.max(20, passedMs / 2), times.waitMs - passedMs);
    const end =
      ms <= 0
        ? null
        : service.waits.wait(
            ms,
            this.#guarded(() => this.#next()),
          );
    this.#endWait = end;
    if (end === null) this.#refuse(503, 'No instance of the service is available.');
  }

  #ask(instance: ProxiedInstance): void {
    const { times, upgrade } = this.#parts;
    const upstream = this.#requestTo(instance);
    if (upstream === null) return this.#refuse(400, 'The request cannot be forwarded.');
    this.#upstream = upstream;
    this.#instance = instance;
    this.#asked.add(instance);
    instance.begin();
    let isSent = false;
    const send = this.#guarded((): void => {
      clearTimeout(this.#timer);
      // The instance may have left while connecting, and another program may own its address now.
      if (instance.isGone) return void upstream.destroy();
      isSent = true;
      // Start the response timeout only after the upload, which may take longer.
      upstream.once('finish', () => {
        if (this.#upstream !== upstream || this.#isAnswered) return;
        this.#timer = setTimeout(
          this.#guarded(() => this.#timedOut()),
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
        if (!this.#isAnswered) this.#failed(isSent, error);
        // Node treats a close-delimited response as complete even if the connection ended with an
        // error.
        else if (this.#answer?.complete === false) this.#breakOff();
      }),
    );
    upstream.once(
      'response',
      this.#guarded((answer) => this.#answered(instance, answer)),
    );
    upstream.on(
      'information',
      this.#guarded(({ headers: { link }, statusCode }) => {
        this.#hint(statusCode, link?.toString());
      }),
    );
    if (upgrade === null) return;
    upstream.once(
      'upgrade',
      this.#guarded((answer, socket, first) => {
        clearTimeout(this.#timer);
        this.#isAnswered = true;
        instance.worked();
        socket.once('close', () => this.#letGo());
        upgrade.join(answer, socket, first);
      }),
    );
  }

  #requestTo(instance: ProxiedInstance): ClientRequest | null {
    const { head, origin, request, upgrade } = this.#parts;
    const isNew = !this.#mayRepeat || this.#isRepeat || this.#wantsNew || head.body === 'chunked';
    // HTTP/1.0 clients may omit Host, but instances require it.
    const authority = head.authority || instance.endpoint.address;
    const make = (): ClientRequest =>
      requestOf({
        host: instance.host,
        port: instance.port,
        method: request.method,
        path: head.target,
        headers: headersForward(request, { ...head, authority }, origin, upgrade?.protocol ?? null),
        maxHeaderSize: limits.proxyHeadBytesMax,
        agent: instance.connections,
      });
    try {
      const upstream = isNew ? instance.connections.anew(make) : make();
      upstream.maxHeadersCount = 0;
      return upstream;
    } catch {
      return null;
    }
  }

  /** Handles a failure that occurred before the response started. */
  #failed(wasSent: boolean, error: Error): void {
    const { service } = this.#parts;
    const [instance, upstream] = [this.#instance, this.#upstream];
    this.#abort();
    if (instance === null) return;
    // The instance may just have closed an idle pooled connection, which is not a fault.
    const wasKept = upstream?.reusedSocket === true;
    if (!instance.isGone && !wasKept) service.failed(instance, !wasSent, error.message);
    if (!wasSent) return this.#next();
    if (!this.#canRepeat() || !service.mayRepeat()) {
      // The prefix of the error codes of Node's HTTP parser.
      const isNoHttp = errorCodeOf(error).startsWith('HPE_');
      const what = isNoHttp ? noHttp : 'did not respond';
      return this.#refuse(502, `The service ${what}. It may have processed the request.`);
    }
    // A killed process closes its connections before its listening port, so the retry may reach it
    // again.
    this.#isRepeat = !wasKept;
    this.#wantsNew = true;
    if (wasKept) this.#asked.delete(instance);
    this.#next();
  }

  #canRepeat(): boolean {
    return this.#mayRepeat && !this.#isRepeat && (this.#body?.canRepeat ?? true);
  }

  #timedOut(): void {
    const { service, times } = this.#parts;
    const instance = this.#instance;
    this.#abort();
    if (instance !== null) {
      service.failed(instance, false, `no response within ${times.answerMs} ms`);
    }
    this.#refuse(504, 'The service did not respond in time. It may have processed the request.');
  }

  /** Forwards an informational (1xx) response. */
  #hint(status: number, link: string | undefined): void {
    const { request, response } = this.#parts;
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

  #answered(instance: ProxiedInstance, answer: IncomingMessage): void {
    const { service } = this.#parts;
    const { statusCode: status = 502 } = answer;
    clearTimeout(this.#timer);
    service.responded(instance, status);
    if (status === 503 && answer.headers['retry-after'] === undefined && this.#canRepeat()) {
      const other = service.pick(this.#asked);
      if (other !== null && service.mayRepeat()) {
        answer.on('error', () => {});
        this.#abort();
        this.#isRepeat = true;
        return this.#ask(other);
      }
    }
    this.#isAnswered = true;
    this.#answer = answer;
    this.#body?.forget();
    this.#pass(answer, status);
  }

  #pass(answer: IncomingMessage, status: number): void {
    const { request, response } = this.#parts;
    const hasBody = request.method !== 'HEAD' && status !== 204 && status !== 304;
    answer.on('error', () => {});
    try {
      const headers = headersBack(answer, hasBody && request.httpVersion === '1.1');
      response.writeHead(status, answer.statusMessage ?? '', headers);
    } catch {
      this.#abort();
      return this.#refuse(502, 'The response of the service cannot be forwarded.');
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
        if (!answer.complete) this.#breakOff();
      }),
    );
    answer.once(
      'end',
      this.#guarded(() => {
        const trailers = trailersOf(answer);
        if (trailers.length > 0 && response.chunkedEncoding) response.addTrailers(trailers);
        this.#finish();
      }),
    );
    answer.pipe(response);
  }

  /** The response is complete, but the instance may still be reading the request body. */
  #finish(): void {
    const { request, service, times } = this.#parts;
    const upstream = this.#upstream;
    service.counts();
    this.#letGo();
    if (request.complete && upstream?.writableFinished !== false) return;
    const timer = setTimeout(() => {
      upstream?.destroy();
      // The client's next request may be queued behind this body.
      limitRest(request, times.restMs);
    }, times.restMs);
    timer.unref();
  }

  /**
   * Aborts a truncated response so that the client cannot mistake it for a complete one, even if it
   * is close-delimited.
   */
  #breakOff(): void {
    const { service } = this.#parts;
    if (this.#instance !== null) {
      service.failed(this.#instance, false, 'the response was truncated');
    }
    this.#abort();
    this.#cut();
  }

  #cut(): void {
    const { response } = this.#parts;
    const { socket } = response;
    const isFramed = response.chunkedEncoding || this.#answer?.headers['content-length'];
    if (isFramed || socket === null || 'encrypted' in socket) socket?.destroy();
    else socket.resetAndDestroy();
  }

  #refuse(status: number, text: string): void {
    const { request, response, times } = this.#parts;
    refuse(request, response, { status, text }, times.restMs);
  }

  /** Called when the response has been sent or the client has disconnected. */
  #close(): void {
    this.#endWait?.();
    if (!this.#parts.response.writableFinished) this.#abort();
  }

  #letGo(): void {
    clearTimeout(this.#timer);
    this.#instance?.end();
    this.#instance = null;
  }

  #abort(): void {
    const upstream = this.#upstream;
    this.#letGo();
    this.#body?.stop();
    this.#upstream = null;
    upstream?.destroy();
  }
}
