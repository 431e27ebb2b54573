import type { Socket } from 'node:net';
import { systemErrorCode } from '../../../io/system/index.ts';
import { InstanceSocket } from './instance-socket.ts';
import {
  fieldValue,
  type InstanceResponse,
  InvalidResponse,
  type ResponseListener,
  ResponseParser,
} from './response-parser.ts';

/** The request that currently owns a connection. */
export type ConnectionUser = ResponseListener & {
  readonly onConnect: () => void;
  /** Called after each read that leaves the response incomplete. */
  readonly onPartialRead: () => void;
  readonly onEnd: (trailers: readonly string[]) => void;
  /** Hands over the socket after a 101 response. `first` contains the bytes after that response. */
  readonly onUpgrade: (response: InstanceResponse, socket: Socket, first: Buffer) => void;
  /** The connection is closed. This may follow `onEnd` if the request is still being sent. */
  readonly onFailure: (error: Error) => void;
  /** Receives an exception from any other callback. */
  readonly onException: (error: unknown) => void;
};

export type ConnectionOwner = {
  /** The exchange is over. The connection can take another request if `isReusable`. */
  readonly release: (connection: InstanceConnection, isReusable: boolean) => void;
  /** The instance closed or broke a kept connection before the next response began. */
  readonly onKeptConnectionLost: (connection: InstanceConnection) => void;
  readonly onClose: (connection: InstanceConnection) => void;
};

/** All connections read into one buffer, because each read is parsed before the next one starts. */
export const readBytesMax = 128 * 1024;
const readBuffer = Buffer.allocUnsafeSlow(readBytesMax);

/**
 * A connection to an instance, which carries one request at a time. It is reused only if the whole
 * request was sent before the response ended, and no byte followed that response.
 */
export class InstanceConnection {
  readonly socket: Socket;
  /** When the last response ended, by `performance.now`, or `null` if this is the first request. */
  idleSinceMs: number | null = null;
  /** The only client connection that it may serve, or `null` if it may serve any. */
  boundClient: Socket | null = null;
  readonly #owner: ConnectionOwner;
  #user: ConnectionUser | null = null;
  /** Exists from the start of a request to the end of its response. */
  #parser: ResponseParser | null = null;
  #response: InstanceResponse | null = null;
  #mayReuse = false;
  #isRequestEnded = false;
  #isClosed = false;
  /** The code of the first failed write, after which the rest of the request is discarded. */
  #writeErrorCode: string | null = null;
  readonly #onData = (chunk: Buffer): void => this.#onRead(chunk, chunk.length);
  readonly #listener: ResponseListener = {
    onInterim: (response) => this.#user?.onInterim(response),
    onHead: (response) => {
      this.#response = response;
      this.#user?.onHead(response);
    },
    onBody: (bytes, start, end) => this.#user?.onBody(bytes, start, end),
  };

  /** @param isStream  reads as an ordinary stream, which is slower but can be piped after an upgrade. */
  constructor(host: string, port: number, isStream: boolean, owner: ConnectionOwner) {
    this.#owner = owner;
    const callback = (length: number): boolean => {
      this.#onRead(readBuffer, length);
      return true;
    };
    const reading = isStream ? {} : { onread: { buffer: readBuffer, callback } };
    const keepAlive = { keepAlive: true, keepAliveInitialDelay: 1000 };
    // After an upgrade, each direction ends separately.
    const options = { noDelay: true, allowHalfOpen: isStream, ...keepAlive, ...reading };
    const socket = new InstanceSocket(options, (error) => this.#awaitsResponseDespite(error));
    socket.connect({ host, port });
    this.socket = socket;
    if (isStream) socket.on('data', this.#onData);
    socket.on('connect', () => this.#runCatching(() => this.#user?.onConnect()));
    socket.on('end', () => this.#runCatching(() => this.#onEndOfInput()));
    socket.on('error', (error) => this.#runCatching(() => this.#fail(error)));
    socket.on('close', () => owner.onClose(this));
  }

  /** True during a request that ends by itself, unlike an upgraded connection or an event stream. */
  get hasFiniteRequest(): boolean {
    const type = fieldValue(this.#response?.rawHeaders ?? [], 'content-type') ?? '';
    return this.#user !== null && !/^text\/event-stream/i.test(type);
  }

  /** True if a part of the request has not reached the instance. */
  get isRequestIncomplete(): boolean {
    return !this.#isRequestEnded || this.#writeErrorCode !== null || this.socket.writableLength > 0;
  }

  /** Reserves the connection. Until `startRequest`, any input fails it. */
  assign(user: ConnectionUser): void {
    this.#user = user;
    this.#isRequestEnded = false;
  }

  /** Writes the request line and headers. The caller writes any body to `socket`. */
  startRequest(head: string, isHeadRequest: boolean, mayReuse: boolean): void {
    this.#parser = new ResponseParser(this.#listener, isHeadRequest);
    this.#mayReuse = mayReuse;
    this.socket.write(head, 'latin1');
  }

  /** Closes the connection after the current response. */
  preventReuse(): void {
    this.#mayReuse = false;
  }

  endRequest(): void {
    this.#isRequestEnded = true;
    if (this.#parser === null && !this.#isClosed) this.#closeAfterWriting();
  }

  /** Closes the connection without notifying its user. */
  destroy(): void {
    this.#detach();
    this.socket.destroy();
  }

  #detach(): void {
    this.#isClosed = true;
    this.#parser?.stop();
    this.#parser = null;
    this.#user = null;
  }

  #closeAfterWriting(): void {
    this.#detach();
    this.socket.destroySoon();
  }

  #awaitsResponseDespite(error: Error): boolean {
    const code = systemErrorCode(error);
    if (this.#parser === null || (code !== 'EPIPE' && code !== 'ECONNRESET')) return false;
    this.#writeErrorCode ??= code;
    this.#mayReuse = false;
    return true;
  }

  #runCatching(task: () => void): void {
    const user = this.#user;
    try {
      task();
    } catch (error) {
      user?.onException(error);
    }
  }

  #onRead(bytes: Buffer, length: number): void {
    const [parser, user] = [this.#parser, this.#user];
    try {
      if (parser === null) return this.#fail(new InvalidResponse('no response was expected'));
      const used = parser.push(bytes, length);
      if (this.#parser !== parser) return;
      if (!parser.isDone) user?.onPartialRead();
      else if (this.#response?.status !== 101) this.#onResponseEnd(parser, used === length);
      else this.#handOverUpgradedSocket(this.#response, Buffer.from(bytes.subarray(used, length)));
    } catch (error) {
      if (error instanceof InvalidResponse) this.#runCatching(() => this.#fail(error));
      else user?.onException(error);
    }
  }

  #onResponseEnd({ trailers }: ResponseParser, isInputEmpty: boolean): void {
    const user = this.#user;
    const isPersistent = this.#response?.isPersistent === true;
    this.#parser = null;
    this.#response = null;
    if (this.#isRequestEnded && this.socket.writableLength === 0) {
      this.#user = null;
      // The side that closes first keeps the port in TIME_WAIT, so the pool must count that close.
      if (this.socket.readableEnded) this.destroy();
      else this.#owner.release(this, isPersistent && this.#mayReuse && isInputEmpty);
    } else if (this.#isRequestEnded) this.#closeAfterWriting();
    user?.onEnd(trailers);
  }

  #handOverUpgradedSocket(response: InstanceResponse, first: Buffer): void {
    const user = this.#user;
    this.#detach();
    this.socket.pause().off('data', this.#onData);
    user?.onUpgrade(response, this.socket, first);
  }

  #onEndOfInput(): void {
    // A write has consumed the reset, which would otherwise have failed this read.
    const wasReset = this.#writeErrorCode === 'ECONNRESET';
    if (this.#parser?.endsAtClose === true && !wasReset) this.#onResponseEnd(this.#parser, false);
    else this.#fail(new Error('the instance closed the connection'));
  }

  #fail(error: Error): void {
    if (this.#isClosed) return;
    const user = this.#user;
    if (this.idleSinceMs !== null && this.#response === null)
      this.#owner.onKeptConnectionLost(this);
    this.destroy();
    user?.onFailure(error);
  }
}
