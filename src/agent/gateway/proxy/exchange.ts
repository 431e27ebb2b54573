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
  /** `null`: the client wants an answer in HTTP. */
  readonly upgrade: Upgrade | null;
};

/** The protocol that the client wants to go on in, and who connects both ends then. */
export type Upgrade = { readonly protocol: string; readonly join: Join };

/** An instance has taken the offer: `answer` says so, and `head` are the first bytes behind it. */
export type Join = (answer: IncomingMessage, socket: Duplex, head: Buffer) => void;

/** Methods that may be done twice (RFC 9110, 9.2.2). */
const repeatable = new Set(['GET', 'HEAD', 'OPTIONS', 'PUT', 'DELETE']);

const noHttp = `gave an answer that is no HTTP/1.1, or has a head of more than ${limits.proxyHeadBytesMax} bytes`;

/** One request, from its head to the end of its answer: asks instances in turn until one takes it. */
export class Exchange {
  readonly #parts: ExchangeParts;
  readonly #body: RequestBody | null;
  /** An instance that had the request may not get it again, nor another. */
  readonly #mayRepeat: boolean;
  readonly #asked = new Set<ProxiedInstance>();
  #instance: ProxiedInstance | null = null;
  #upstream: ClientRequest | null = null;
  #answer: IncomingMessage | null = null;
  #waitsSinceMs: number | null = null;
  #endWait: (() => void) | null = null;
  #timer: NodeJS.Timeout | undefined;
  /** An instance had it already, on a connection that was made for it. */
  #isRepeat = false;
  /** It was on a connection that was kept, and closed just then. */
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
    this.#refuse(
      500,
      'Internal error in the gateway. The service may have done what was asked for.',
    );
  }

  #next(): void {
    const instance = this.#parts.service.pick(this.#asked);
    if (instance === null) this.#wait();
    else this.#ask(instance);
  }

  /** Nobody takes it now: after a short while, or a change, all are asked anew. */
  #wait(): void {
    const { clock, service, times } = this.#parts;
    const nowMs = clock.now();
    this.#waitsSinceMs ??= nowMs;
    const passedMs = nowMs - this.#waitsSinceMs;
    this.#asked.clear();
    // Longer each time, so that those who wait do not keep the gateway busy.
    const ms = Math.min(Math.max(20, passedMs / 2), times.waitMs - passedMs);
    const end =
      ms <= 0
        ? null
        : service.waits.wait(
            ms,
            this.#guarded(() => this.#next()),
          );
    this.#endWait = end;
    if (end === null) this.#refuse(503, 'No instance of the service takes requests now.');
  }

  #ask(instance: ProxiedInstance): void {
    const { times, upgrade } = this.#parts;
    const upstream = this.#requestTo(instance);
    if (upstream === null) return this.#refuse(400, 'The request cannot be passed on.');
    this.#upstream = upstream;
    this.#instance = instance;
    this.#asked.add(instance);
    instance.begin();
    let isSent = false;
    const send = this.#guarded((): void => {
      clearTimeout(this.#timer);
      // It may have left while the connection was made, and somebody else be there.
      if (instance.isGone) return void upstream.destroy();
      isSent = true;
      // An upload may take longer.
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
        upstream.destroy(new Error('it takes no connection'));
      }, times.connectMs);
      socket.once('connect', send);
    });
    upstream.on(
      'error',
      this.#guarded((error) => {
        if (this.#upstream !== upstream) return;
        if (!this.#isAnswered) this.#failed(isSent, error);
        // Node takes an answer that ends with its connection for whole, however that ended.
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
    // HTTP/1.0 needs no host, and every instance wants one.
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

  /** Before an answer. */
  #failed(wasSent: boolean, error: Error): void {
    const { service } = this.#parts;
    const [instance, upstream] = [this.#instance, this.#upstream];
    this.#abort();
    if (instance === null) return;
    // A connection that was kept may have been closed just then, which says nothing of the instance.
    const wasKept = upstream?.reusedSocket === true;
    if (!instance.isGone && !wasKept) service.failed(instance, !wasSent, error.message);
    if (!wasSent) return this.#next();
    if (!this.#canRepeat() || !service.mayRepeat()) {
      // So begin the codes of Node's parser.
      const isNoHttp = errorCodeOf(error).startsWith('HPE_');
      const what = isNoHttp ? noHttp : 'gave no answer';
      return this.#refuse(502, `The service ${what}. It may have done what was asked for.`);
    }
    // What is killed closes its connections before its port, and may get the request once more.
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
      service.failed(instance, false, `it gave no answer within ${times.answerMs} ms`);
    }
    this.#refuse(504, 'The service gave no answer in time. It may have done what was asked for.');
  }

  /** What an instance says before its answer. */
  #hint(status: number, link: string | undefined): void {
    const { request, response } = this.#parts;
    if (response.headersSent || request.httpVersion === '1.0') return;
    if (status === 100 && request.headers.expect !== undefined) response.writeContinue();
    if (status === 102) response.writeProcessing();
    if (status !== 103 || link === undefined) return;
    try {
      response.writeEarlyHints({ link: link.split(/,(?=\s*<)/) });
    } catch {
      // A link that Node does not take: hints may be lost.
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
      return this.#refuse(502, 'The answer of the service cannot be passed on.');
    }
    // The first bytes of the body mostly come with the head, and go out with it then.
    setImmediate(
      this.#guarded(() => {
        // Node would flush them in another encoding.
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

  /** The answer is whole; of the request some may still be under way, and an instance may want it. */
  #finish(): void {
    const { request, service, times } = this.#parts;
    const upstream = this.#upstream;
    service.counts();
    this.#letGo();
    if (request.complete && upstream?.writableFinished !== false) return;
    const timer = setTimeout(() => {
      upstream?.destroy();
      // The client's next request may stand behind it.
      limitRest(request, times.restMs);
    }, times.restMs);
    timer.unref();
  }

  /** The client must not take for whole what is not, also where only the end of the connection ends an answer. */
  #breakOff(): void {
    const { service } = this.#parts;
    if (this.#instance !== null) {
      service.failed(this.#instance, false, 'it broke off an answer');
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

  /** The answer is out, or the client has gone. */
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
