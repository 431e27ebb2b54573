import type { TextResponse } from '../../../../io/system/index.ts';
import type { HttpStream, StreamHandler } from '../../../../protocol/http2/index.ts';
import { Reservation } from '../../rpc/index.ts';
import type { Http2StreamDeps } from '../grpc/index.ts';

/** A response in one piece, to an HTTP/2 request whose body is ignored. */
export class Http2Response implements TextResponse, StreamHandler {
  readonly needsMessage = false;
  readonly headers: Record<string, string> = {};
  readonly #stream: HttpStream;
  readonly #memory: Http2StreamDeps['memory'];
  readonly #omitsBody: boolean;
  readonly #closeListeners: (() => void)[] = [];

  constructor(stream: HttpStream, { memory }: Http2StreamDeps, method: string | undefined) {
    this.#stream = stream;
    this.#memory = memory;
    this.#omitsBody = method === 'HEAD';
    stream.readBody({ messageBytesMax: 0, scanner: null });
  }

  /** Calls `respond` once the connection may buffer `bytes`. It can have thousands of unread responses. */
  reserve(bytes: number, respond: () => void): void {
    const reservation = new Reservation(this.#memory.shares.responses);
    this.once('close', () => reservation.release());
    if (reservation.tryGrowTo(bytes)) respond();
    else reservation.wait(bytes, respond);
  }

  setHeader(name: string, value: string): void {
    this.headers[name] = value;
  }

  hasHeader(name: string): boolean {
    return name in this.headers;
  }

  writeHead(status: number, headers: Record<string, string | number> = {}): void {
    this.#stream.setResponseHead(status, { ...this.headers, ...headers });
  }

  end(body: string | Uint8Array): void {
    if (!this.#omitsBody)
      this.#stream.sendPart(typeof body === 'string' ? Buffer.from(body) : body);
    this.#memory.updateOutput();
    this.#close();
  }

  once(_event: 'close', listener: () => void): void {
    this.#closeListeners.push(listener);
  }

  admitMessage(): boolean {
    return false;
  }

  onInputBuffered(): void {
    if (this.#memory.isInputOverdrawn) this.#stream.refuse();
  }

  onCancel(): void {
    this.#close();
  }

  onMessage(): void {}
  onHalfClose(): void {}
  onDrain(): void {}

  #close(): void {
    this.#stream.end(0);
    for (const listener of this.#closeListeners.splice(0)) listener();
  }
}
