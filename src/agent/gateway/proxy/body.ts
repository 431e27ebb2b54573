import type { ClientRequest, IncomingMessage } from 'node:http';
import { limits } from '../../../base/index.ts';
import { trailersOf } from './headers.ts';

/**
 * Forwards a request body to an instance. Buffers a short body, so that the request can be retried
 * on another instance.
 */
export class RequestBody {
  readonly #request: IncomingMessage;
  readonly #threw: (error: unknown) => void;
  /** `null` once the body is too long or can no longer be needed. */
  #kept: Buffer[] | null = [];
  #keptBytes = 0;
  #isWhole = false;
  #to: ClientRequest | null = null;
  #hasBegun = false;

  /** @param threw  receives an exception from forwarding the end of the body and its trailers. */
  constructor(request: IncomingMessage, threw: (error: unknown) => void) {
    this.#threw = threw;
    this.#request = request;
  }

  get canRepeat(): boolean {
    return this.#kept !== null;
  }

  /** Sends the whole body to `to`, with backpressure. */
  sendTo(to: ClientRequest): void {
    this.#to = to;
    const goOn = (): void => {
      if (this.#to === to) this.#request.resume();
    };
    // Listen on the socket, because a ClientRequest stops emitting `drain` once it has a response.
    const { socket } = to;
    socket?.on('drain', goOn);
    to.once('close', () => {
      socket?.off('drain', goOn);
      // The instance responded and closed, so discard the rest of the body.
      goOn();
    });
    for (const chunk of this.#kept ?? []) to.write(chunk);
    if (this.#isWhole) return this.#end(to);
    if (!this.#hasBegun) this.#begin();
    // Adding a listener does not undo a pause, which a failed connection attempt may have left.
    this.#request.resume();
  }

  /** Pauses the body after an instance failed, until the next `sendTo`. */
  stop(): void {
    this.#to = null;
    if (!this.#isWhole) this.#request.pause();
  }

  /** Drops the buffer. Called when a response has started and a retry is no longer possible. */
  forget(): void {
    this.#kept = null;
  }

  #begin(): void {
    this.#hasBegun = true;
    this.#request.on('data', (chunk: Buffer) => {
      this.#keptBytes += chunk.length;
      if (this.#keptBytes > limits.proxyBodyKeptBytesMax) this.#kept = null;
      this.#kept?.push(chunk);
      const to = this.#to;
      if (to !== null && !to.destroyed && !to.write(chunk)) this.#request.pause();
    });
    this.#request.on('end', () => {
      this.#isWhole = true;
      try {
        if (this.#to !== null) this.#end(this.#to);
      } catch (error) {
        this.#threw(error);
      }
    });
  }

  #end(to: ClientRequest): void {
    const trailers = trailersOf(this.#request);
    if (trailers.length > 0) to.addTrailers(trailers);
    to.end();
  }
}
