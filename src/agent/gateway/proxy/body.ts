import type { ClientRequest, IncomingMessage } from 'node:http';
import { limits } from '../../../base/index.ts';
import { filterTrailers } from './headers.ts';

/**
 * Forwards a request body to an instance. Buffers a short body, so that the request can be retried
 * on another instance.
 */
export class RequestBody {
  readonly #request: IncomingMessage;
  readonly #onException: (error: unknown) => void;
  /** `null` once the body is too long or can no longer be needed. */
  #buffered: Buffer[] | null = [];
  #bufferedBytes = 0;
  #isComplete = false;
  #upstream: ClientRequest | null = null;
  #isReading = false;

  /** @param onException  receives an exception from forwarding the end of the body and its trailers. */
  constructor(request: IncomingMessage, onException: (error: unknown) => void) {
    this.#onException = onException;
    this.#request = request;
  }

  get canReplay(): boolean {
    return this.#buffered !== null;
  }

  /** Sends the whole body to `to`, with backpressure. */
  sendTo(to: ClientRequest): void {
    this.#upstream = to;
    const resume = (): void => {
      if (this.#upstream === to) this.#request.resume();
    };
    // Listen on the socket, because a ClientRequest stops emitting `drain` once it has a response.
    const { socket } = to;
    socket?.on('drain', resume);
    to.once('close', () => {
      socket?.off('drain', resume);
      // The instance responded and closed, so discard the rest of the body.
      resume();
    });
    for (const chunk of this.#buffered ?? []) to.write(chunk);
    if (this.#isComplete) return this.#end(to);
    if (!this.#isReading) this.#startReading();
    // Resume explicitly: a failed connection attempt may have left the stream paused, and adding a
    // listener does not resume it.
    this.#request.resume();
  }

  /** Pauses the body after an instance failed, until the next `sendTo`. */
  stop(): void {
    this.#upstream = null;
    if (!this.#isComplete) this.#request.pause();
  }

  /** Drops the buffer. Called when a response has started and a retry is no longer possible. */
  dropBuffer(): void {
    this.#buffered = null;
  }

  #startReading(): void {
    this.#isReading = true;
    this.#request.on('data', (chunk: Buffer) => {
      this.#bufferedBytes += chunk.length;
      if (this.#bufferedBytes > limits.proxyRetryBodyBytesMax) this.#buffered = null;
      this.#buffered?.push(chunk);
      const to = this.#upstream;
      if (to !== null && !to.destroyed && !to.write(chunk)) this.#request.pause();
    });
    this.#request.on('end', () => {
      this.#isComplete = true;
      try {
        if (this.#upstream !== null) this.#end(this.#upstream);
      } catch (error) {
        this.#onException(error);
      }
    });
  }

  #end(to: ClientRequest): void {
    const trailers = filterTrailers(this.#request);
    if (trailers.length > 0) to.addTrailers(trailers);
    to.end();
  }
}
