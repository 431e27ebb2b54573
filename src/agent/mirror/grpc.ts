// A gRPC connection to one endpoint of the etcd API.
import { type ClientHttp2Session, connect, constants, type IncomingHttpHeaders } from 'node:http2';
import { unescape as decodePercent } from 'node:querystring';
import { errorMessage, getErrorCode } from '../../base/index.ts';
import type { TlsTexts } from '../../io/interfaces/index.ts';
import {
  connectionOptions,
  describeHandshakeError,
  describeSystemError,
} from '../../io/tls/index.ts';
import {
  decodeProtobuf,
  encodeProtobuf,
  grpcCodes,
  type Init,
  type Method,
  type MethodName,
  methods,
  type RequestOf,
  type ResponseOf,
} from '../../protocol/etcd/index.ts';
import { GrpcError } from './errors.ts';

const closedReason = 'it closed the connection';
const prefixBytes = 5;
const windowBytes = 8 * 1024 * 1024;
/** A larger response fails its call with `resourceExhausted`. */
const messageBytesMax = 64 * 1024 * 1024;

export type StreamOptions = {
  /** The call fails if nothing arrives for this long. With 0, it waits for ever. */
  readonly silenceMs: number;
  /** Cancels the call. */
  readonly signal?: AbortSignal;
};

export class GrpcConnection {
  readonly url: string;
  token = '';
  readonly #session: ClientHttp2Session;
  /** Closing the session does not end a connection attempt that gets no response. */
  readonly #socketCloser = new AbortController();
  #sessionFailure: string | null = null;

  /** Connects in the background. A failure fails the calls. */
  constructor(url: string, tls: TlsTexts | null) {
    this.url = url;
    const socketOptions: object = {
      ...connectionOptions(url.startsWith('https:') ? (tls ?? {}) : null),
      signal: this.#socketCloser.signal,
    };
    this.#session = connect(url, {
      ...socketOptions,
      settings: { initialWindowSize: windowBytes },
      maxSessionMemory: 256,
    });
    this.#session.once('connect', () => {
      // Node also emits this for a session that was closed while its socket was connecting.
      if (!this.#session.destroyed) this.#session.setLocalWindowSize(windowBytes);
    });
    this.#session.on('error', (error) => {
      this.#sessionFailure = describeHandshakeError(error) ?? describeSystemError(error);
    });
  }

  /** Sends one request, and yields the responses. @throws GrpcError */
  async *stream<Name extends MethodName>(
    name: Name,
    request: Init<RequestOf<Name>>,
    { signal, silenceMs }: StreamOptions,
  ): AsyncGenerator<ResponseOf<Name>> {
    const method = methods[name] as Method;
    let failure: GrpcError | null = this.#toError(closedReason);
    const onHeaders = (headers: IncomingHttpHeaders): void => {
      const { ':status': http = 200, 'grpc-status': code, 'grpc-message': text = '' } = headers;
      if (code === '0') failure = null;
      else if (code !== undefined) failure = this.#toError(decodePercent(`${text}`), Number(code));
      else if (Number(http) !== 200) throw this.#toError(`it responded with HTTP status ${http}`);
    };
    try {
      const stream = this.#session.request(
        {
          ...{ ':method': 'POST', ':path': method.path, te: 'trailers' },
          ...{ 'content-type': 'application/grpc', hasleader: 'true' },
          ...(this.token !== '' && { token: this.token }),
        },
        signal && { signal },
      );
      // The reader gets the error. A cancellation can also raise one after it has left.
      stream.on('error', () => {});
      const fail = (error: unknown): void => void stream.destroy(error as Error);
      const timer =
        silenceMs === 0
          ? null
          : setTimeout(
              () => fail(this.#toError(`no response within ${silenceMs / 1000} s`)),
              silenceMs,
            );
      for (const event of ['response', 'trailers'])
        stream.on(event, (headers: IncomingHttpHeaders) => {
          try {
            onHeaders(headers);
          } catch (error) {
            fail(error);
          }
        });
      const message = frame(encodeProtobuf(method.request, request));
      // etcd ends a watch whose client has finished sending.
      if (name === 'watch') stream.write(message);
      else stream.end(message);
      try {
        for await (const bytes of this.#readMessages(stream, timer))
          yield decodeProtobuf(method.response, bytes) as ResponseOf<Name>;
      } finally {
        if (timer !== null) clearTimeout(timer);
        stream.close(constants.NGHTTP2_CANCEL);
      }
    } catch (error) {
      if (error instanceof GrpcError) throw error;
      const isCut = getErrorCode(error) === 'ERR_STREAM_PREMATURE_CLOSE' || this.#session.destroyed;
      throw this.#toError(this.#sessionFailure ?? (isCut ? closedReason : errorMessage(error)));
    }
    if (failure === null) return;
    throw this.#sessionFailure === null ? failure : this.#toError(this.#sessionFailure);
  }

  /** @throws GrpcError */
  async call<Name extends MethodName>(
    name: Name,
    request: Init<RequestOf<Name>>,
    silenceMs: number,
  ): Promise<ResponseOf<Name>> {
    let last: ResponseOf<Name> | undefined;
    for await (const response of this.stream(name, request, { silenceMs })) last = response;
    if (last === undefined) throw this.#toError('it sent no response');
    return last;
  }

  close(): void {
    this.#session.destroy();
    this.#socketCloser.abort();
  }

  async *#readMessages(
    stream: AsyncIterable<Buffer>,
    timer: NodeJS.Timeout | null,
  ): AsyncGenerator<Buffer> {
    let chunks: Buffer[] = [];
    let [bytes, neededBytes] = [0, prefixBytes];
    for await (const chunk of stream) {
      timer?.refresh();
      chunks.push(chunk);
      bytes += chunk.length;
      if (bytes < neededBytes) continue;
      let rest = Buffer.concat(chunks);
      for (;;) {
        neededBytes = prefixBytes + (rest.length < prefixBytes ? 0 : rest.readUInt32BE(1));
        if (neededBytes > messageBytesMax)
          throw this.#toError(`a response has ${neededBytes} bytes`, grpcCodes.resourceExhausted);
        if (rest.length < neededBytes) break;
        yield rest.subarray(prefixBytes, neededBytes);
        rest = rest.subarray(neededBytes);
      }
      [chunks, bytes] = [[rest], rest.length];
    }
  }

  #toError(reason: string, code: number = grpcCodes.unavailable): GrpcError {
    return new GrpcError(code, `${this.url}: ${reason}`);
  }
}

function frame(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(prefixBytes);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}
