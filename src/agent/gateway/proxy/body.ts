import type { ClientRequest, IncomingMessage } from 'node:http';
import { limits } from '../../../base/index.ts';
import { trailersOf } from './headers.ts';

/** A request's body on its way to an instance. While it is short, all of it is kept, so that another can get it too. */
export class RequestBody {
  readonly #request: IncomingMessage;
  readonly #threw: (error: unknown) => void;
  /** `null`: it got too long, or nobody will need it again. */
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

  /** Sends all of it to `to`, as fast as that takes it. */
  sendTo(to: ClientRequest): void {
    this.#to = to;
    const goOn = (): void => {
      if (this.#to === to) this.#request.resume();
    };
    // Node's request tells no more of its connection once it is answered.
    const { socket } = to;
    socket?.on('drain', goOn);
    to.once('close', () => {
      socket?.off('drain', goOn);
      // Whoever has answered and gone does not want the rest.
      goOn();
    });
    for (const chunk of this.#kept ?? []) to.write(chunk);
    if (this.#isWhole) return this.#end(to);
    if (!this.#hasBegun) this.#begin();
    // Who reads does not undo a pause, and an instance that took no connection has left one.
    this.#request.resume();
  }

  /** Whoever had it failed: the rest waits for another. */
  stop(): void {
    this.#to = null;
    if (!this.#isWhole) this.#request.pause();
  }

  /** An answer has begun: no other instance will be asked. */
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
