import { limits } from '../../../../base/index.ts';
import type { Scan } from '../../../../core/tree/index.ts';
import {
  decodeJson,
  type EtcdError,
  encodeJsonError,
  etcdErrors,
  JsonObjectScanner,
  MessageError,
  type Method,
  type ResponsePart,
  splitJson,
  toHttpStatus,
} from '../../../../protocol/etcd/index.ts';
import type { HttpStream } from '../../../../protocol/http2/index.ts';
import { Http2MessageStream, type Http2StreamDeps } from '../grpc/index.ts';
import { encodeErrorLine, JsonFramer } from './json-lines.ts';

const jsonHeaders = { 'content-type': 'application/json', 'cache-control': 'no-store' };

/** One call of the JSON gateway over HTTP/2. */
export class Http2JsonStream extends Http2MessageStream<HttpStream> {
  readonly #messageBytesMax: number;
  /** `null` once the response has started. */
  #unsentHeaders: Readonly<Record<string, string>> | null;
  readonly #framer: JsonFramer;

  constructor(
    method: Method,
    stream: HttpStream,
    deps: Http2StreamDeps,
    headers: Readonly<Record<string, string>>,
  ) {
    super(method, stream, deps);
    this.#framer = new JsonFramer(method);
    this.#unsentHeaders = headers;
    this.#messageBytesMax = method.streamsRequests
      ? limits.etcdJsonBytesMax
      : deps.dispatcher.context.messageBytesMax.json;
    const scanner = method.streamsRequests ? new JsonObjectScanner() : null;
    stream.readBody({ messageBytesMax: this.#messageBytesMax, scanner });
  }

  override admitMessage(length: number): boolean {
    if (length <= this.#messageBytesMax) return super.admitMessage(length);
    this.reject(etcdErrors.requestTooLarge);
    return false;
  }

  protected decode(bytes: Uint8Array): unknown {
    if (bytes.length > this.#messageBytesMax) throw new MessageError(etcdErrors.requestTooLarge);
    return decodeJson(this.method.request, bytes);
  }

  send(message: unknown): void {
    try {
      this.#write(this.#framer.frameMessage(message));
    } catch (error) {
      this.deps.onException(error);
    }
  }

  splitResponse(message: unknown): Scan<Iterable<ResponsePart>> {
    return splitJson(this.method.response, message);
  }

  sendPart(bytes: Uint8Array, isLast: boolean): void {
    for (const part of this.#framer.framePart(bytes, isLast)) this.#write(part);
  }

  end(error: EtcdError | null): void {
    if (this.#framer.isInsideMessage) return this.stream.abort();
    if (error === null) this.#write('');
    else if (this.method.streamsResponses) this.#write(encodeErrorLine(error), toHttpStatus(error));
    else if (this.#unsentHeaders !== null) this.#write(encodeJsonError(error), toHttpStatus(error));
    this.stream.end(0);
  }

  /** As over HTTP/1, an invalid first message gets a plain error, even on a stream. */
  protected override reject(error: EtcdError): void {
    if (this.#unsentHeaders !== null) {
      this.#write(encodeJsonError(error), toHttpStatus(error));
      this.stream.end(0);
    }
    super.reject(error);
  }

  #write(part: string | Uint8Array, status = 200): void {
    if (this.#unsentHeaders !== null)
      this.stream.setResponseHead(status, { ...this.#unsentHeaders, ...jsonHeaders });
    this.#unsentHeaders = null;
    this.stream.sendPart(typeof part === 'string' ? Buffer.from(part) : part);
    this.deps.memory.updateOutput();
  }
}
