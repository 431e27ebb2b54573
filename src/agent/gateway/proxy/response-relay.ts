import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { clientResponseHeaders, filterTrailers, formatResponseHead } from './headers.ts';
import { readBytesMax } from './instance-connection.ts';
import { fieldValue, hasResponseBody, type InstanceResponse } from './response-parser.ts';

/** Node sends a string in one piece with the headers, which is cheaper for short bodies. */
const stringBytesMax = 4096;
/** Larger pieces are copied into recycled blocks, because collecting buffers costs more than sending them. */
const unpooledBytesMax = readBytesMax / 4;
const freeBlocksMax = 32;
const freeBlocks: Buffer[] = [];

/** Writes an instance's response to the client, with one system call per read from the instance. */
export class ResponseRelay {
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  /** The socket, while it is corked. */
  #corkedSocket: Socket | null = null;
  #isHeadPending = false;
  #hasLength = false;

  constructor(request: IncomingMessage, response: ServerResponse) {
    this.#request = request;
    this.#response = response;
  }

  writeInterim(answer: InstanceResponse): void {
    if (this.#request.httpVersion === '1.0') return;
    // Node closes the connection after the response unless it has sent the expected 100 itself.
    if (answer.status === 100) return this.#response.writeContinue();
    this.#cork();
    this.#corkedSocket?.write(formatResponseHead(answer, []), 'latin1');
  }

  /** Starts the response. Returns false if the client cannot receive it. */
  writeHead(answer: InstanceResponse, cookie: string | null): boolean {
    const { httpVersion, method } = this.#request;
    const { transferCodings, rawHeaders, contentLength: length, reasonPhrase, status } = answer;
    const headers = clientResponseHeaders(answer);
    if (cookie !== null) headers.push('Set-Cookie', cookie);
    const upgrade = status === 426 ? fieldValue(rawHeaders, 'upgrade') : null;
    if (upgrade !== null) {
      const isKept = this.#response.shouldKeepAlive && httpVersion === '1.1';
      headers.push('Upgrade', upgrade, 'Connection', isKept ? 'Upgrade' : 'Upgrade, close');
    }
    if (transferCodings.length > 0 && hasResponseBody(status, method === 'HEAD')) {
      const others = transferCodings.filter(
        (coding) => coding !== 'chunked' && coding !== 'identity',
      );
      if (httpVersion === '1.1') {
        const trailer = fieldValue(rawHeaders, 'trailer');
        if (trailer !== null) headers.push('Trailer', trailer);
        headers.push('Transfer-Encoding', [...others, 'chunked'].join(', '));
      } else if (others.length > 0) return false;
    }
    // This comes last, because Node changes the encoding of a Content-Disposition that follows it.
    if (length !== null) headers.push('Content-Length', String(length));
    this.#response.writeHead(status, reasonPhrase, headers);
    this.#hasLength = length !== null;
    this.#isHeadPending = true;
    return true;
  }

  /** Copies the bytes, so the caller may overwrite them afterwards. */
  writeBody(bytes: Buffer, start: number, end: number): void {
    const response = this.#response;
    const size = end - start;
    this.#cork();
    this.#isHeadPending = false;
    if (size <= stringBytesMax) response.write(bytes.toString('latin1', start, end), 'latin1');
    else if (size <= unpooledBytesMax || size > readBytesMax) {
      response.write(Buffer.from(bytes.subarray(start, end)));
    } else {
      const block = freeBlocks.pop() ?? Buffer.allocUnsafeSlow(readBytesMax);
      bytes.copy(block, 0, start, end);
      response.write(block.subarray(0, size), (error) => {
        if (!error && freeBlocks.length < freeBlocksMax) freeBlocks.push(block);
      });
    }
  }

  /** Sends what has been written. Returns the client's socket if it is full. */
  flush(): Socket | null {
    // `flushHeaders` would use a different encoding.
    if (this.#isHeadPending) this.#response.write('', 'latin1');
    this.#isHeadPending = false;
    this.#uncork();
    const { socket } = this.#response;
    return socket !== null && socket.writableLength >= socket.writableHighWaterMark ? socket : null;
  }

  end(trailers: readonly string[]): void {
    const response = this.#response;
    if (trailers.length > 0 && response.chunkedEncoding) {
      response.addTrailers(filterTrailers(trailers));
    }
    // With nothing left to send, `end` skips an empty write.
    if (!response.chunkedEncoding) this.#uncork();
    response.end();
    this.#uncork();
  }

  /**
   * Closes the client's connection so that it cannot mistake a truncated response for a complete
   * one, even if the response is close-delimited.
   */
  abort(): void {
    const { chunkedEncoding, socket } = this.#response;
    const isFramed = chunkedEncoding || this.#hasLength;
    const canReset = socket?.resetAndDestroy !== undefined && !('encrypted' in socket);
    this.#uncork();
    if (isFramed || !canReset) socket?.destroy();
    else socket.resetAndDestroy();
  }

  #cork(): void {
    if (this.#corkedSocket !== null) return;
    this.#corkedSocket = this.#response.socket;
    this.#corkedSocket?.cork();
  }

  #uncork(): void {
    this.#corkedSocket?.uncork();
    this.#corkedSocket = null;
  }
}
