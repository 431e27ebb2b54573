// A small gRPC client of the etcd API, on `node:http2`. Messages have the types of `protocol/etcd`: keys
// are strings, and values are bytes.
import { readFileSync } from 'node:fs';
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  constants,
  type IncomingHttpHeaders,
} from 'node:http2';
import {
  decodeProtobuf,
  encodeProtobuf,
  type Init,
  type Method,
  type MethodName,
  methods,
  type RequestOf,
  type ResponseOf,
} from '../../../src/protocol/etcd/index.ts';

export const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
export const text = (value: Uint8Array | undefined): string => new TextDecoder().decode(value);

export class GrpcError extends Error {
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

/** Adds gRPC's length prefix to a message. */
export function frame(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

type GrpcStatus = { readonly code: number; readonly message: string };

/** Opens the HTTP/2 stream of a call, without reading it. `onStatus` is called if a status arrives. */
export function openCall(
  session: ClientHttp2Session,
  path: string,
  onStatus: (status: GrpcStatus) => void,
  headers: Record<string, string> = {},
): ClientHttp2Stream {
  const head = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
  const onHeaders = ({ 'grpc-status': code, 'grpc-message': text }: IncomingHttpHeaders): void => {
    if (code !== undefined)
      onStatus({ code: Number(code), message: decodeURIComponent(`${text}`) });
  };
  const stream = session.request({ ...head, te: 'trailers', ...headers });
  return stream.on('response', onHeaders).on('trailers', onHeaders);
}

/** One call. Its responses queue up in `responses`, until `next` takes them. */
export class GrpcStream<Name extends MethodName> {
  readonly raw: ClientHttp2Stream;
  readonly responses: ResponseOf<Name>[] = [];
  /** Resolves when the call has ended: with `null` for status 0, otherwise with the error. */
  readonly ended: Promise<GrpcError | null>;
  readonly #method: Method;
  #isEnded = false;
  #wake = () => {};

  constructor(session: ClientHttp2Session, name: Name, headers: Record<string, string>) {
    const method: Method = methods[name];
    this.#method = method;
    let status: GrpcStatus | null = null;
    const onStatus = (received: GrpcStatus): void => {
      status = received;
    };
    let closedReason = 'the stream closed without a status';
    this.raw = openCall(session, method.path, onStatus, headers).on('error', ({ message }) => {
      closedReason += `: ${message}`;
    });
    let rest = Buffer.alloc(0);
    const chunks: Buffer[] = [];
    let chunkBytes = 0;
    this.raw.on('data', (chunk: Buffer) => {
      chunks.push(chunk);
      chunkBytes += chunk.length;
      // Joining every chunk of a large message would take quadratic time.
      if (rest.length >= 5 && rest.length + chunkBytes < 5 + rest.readUInt32BE(1)) return;
      rest = Buffer.concat([rest, ...chunks.splice(0)]);
      chunkBytes = 0;
      while (rest.length >= 5 && rest.length >= 5 + rest.readUInt32BE(1)) {
        const end = 5 + rest.readUInt32BE(1);
        this.responses.push(decodeProtobuf(method.response, rest.subarray(5, end)) as never);
        rest = rest.subarray(end);
      }
      this.#wake();
    });
    this.ended = new Promise((resolve) => {
      const end = () => {
        this.#isEnded = true;
        this.raw.close();
        const { code, message } = status ?? { code: -1, message: closedReason };
        resolve(code === 0 ? null : new GrpcError(code, message));
        this.#wake();
      };
      this.raw.once('end', end).once('close', end);
    });
  }

  send(request: Init<RequestOf<Name>>): this {
    this.raw.write(frame(encodeProtobuf(this.#method.request, request as never)));
    return this;
  }

  halfClose(): this {
    this.raw.end();
    return this;
  }

  cancel(): void {
    this.raw.close(constants.NGHTTP2_CANCEL);
  }

  /** Returns the next response. @throws GrpcError if the call ends first. */
  async next(): Promise<ResponseOf<Name>> {
    while (this.responses.length === 0) {
      if (this.#isEnded) throw (await this.ended) ?? new GrpcError(0, 'the call has ended');
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return this.responses.shift() as ResponseOf<Name>;
  }
}

export type ClientTls = { caFile: string; certFile?: string; keyFile?: string };

/** One gRPC connection, to doozer or to a real etcd. Calls are not retried. */
export class GrpcClient {
  readonly session: ClientHttp2Session;
  /** Sent with every call, for example `token` or `hasleader`. */
  readonly headers: Record<string, string> = {};

  constructor(address: string, tls?: ClientTls) {
    const read = (file?: string) => (file === undefined ? undefined : readFileSync(file));
    this.session = connect(`${tls ? 'https' : 'http'}://${address}`, {
      maxSessionMemory: 1000,
      ...(tls && { ca: read(tls.caFile), cert: read(tls.certFile), key: read(tls.keyFile) }),
    });
    // Each call reports the errors of the connection.
    this.session.on('error', () => {});
  }

  get isClosed(): boolean {
    return this.session.closed || this.session.destroyed;
  }

  stream<Name extends MethodName>(
    name: Name,
    headers: Record<string, string> = {},
  ): GrpcStream<Name> {
    return new GrpcStream(this.session, name, { ...this.headers, ...headers });
  }

  /** Returns the response of a unary call, or the first of a stream. @throws GrpcError */
  async call<Name extends MethodName>(
    name: Name,
    request: Init<RequestOf<Name>> = {} as never,
    headers: Record<string, string> = {},
  ): Promise<ResponseOf<Name>> {
    const stream = this.stream(name, headers).send(request).halfClose();
    const error = methods[name].streamsResponses ? null : await stream.ended;
    if (error !== null) throw error;
    return stream.next();
  }

  put(key: string, value: string, lease = 0n): Promise<ResponseOf<'put'>> {
    return this.call('put', { key, value: bytes(value), lease });
  }

  /** Returns the value of a key, or `null`. */
  async get(key: string): Promise<string | null> {
    const [found] = (await this.call('range', { key })).kvs;
    return found === undefined ? null : text(found.value);
  }

  /** Authenticates, and sends the token with all later calls. */
  async logIn(name: string, password: string): Promise<this> {
    const { token } = await this.call('authenticate', { name, password });
    Object.assign(this.headers, { token });
    return this;
  }

  close(): void {
    this.session.destroy();
  }
}
