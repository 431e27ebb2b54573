import { limits } from '../../../../base/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import type { ClientMemory } from '../memory/account.ts';
import { estimates } from '../memory/estimates.ts';
import { Reservation } from '../memory/reservation.ts';

export type RequestHandler<R> = {
  /** Returns a function that decodes the next request of `bytes`, or returns `null` after the last. */
  readonly decode: (bytes: Uint8Array) => () => R | null;
  /** Returns the memory that the request will hold, or 0 if it must not wait for memory. */
  readonly getAdmissionBytes: (request: R) => number;
  readonly handle: (request: R) => void;
  /** Returns false while the connection is at one of its own limits. */
  readonly canHandleRequest: () => boolean;
  /** Called with whatever the other functions throw. It must close the connection. */
  readonly onError: (error: unknown) => void;
};

export type RequestReaderDeps<R> = RequestHandler<R> & {
  readonly clock: Pick<Clock, 'now' | 'soon'>;
  readonly memory: ClientMemory;
  readonly onBlockedChanged: () => void;
};

/**
 * Passes a connection's requests to its session in order, each once there is memory for it. Waiting
 * requests stay encoded, which takes a tenth of the memory. After `limits.requestSliceMs` the reader
 * yields for one event loop iteration, so that a large batch does not delay other connections.
 */
export class RequestReader<R> {
  readonly #deps: RequestReaderDeps<R>;
  /** Includes the message that is being decoded. */
  readonly #messages: Uint8Array[] = [];
  #queuedMessageBytes = 0;
  #decodeNext: (() => R | null) | null = null;
  #nextRequest: R | null = null;
  readonly #input: Reservation;
  readonly #admission: Reservation;
  #busyMsSinceYield = 0;
  #isYielding = false;
  #isWakeScheduled = false;
  /** True while the transport should not be read. */
  isBlocked = false;
  isClosed = false;

  constructor(deps: RequestReaderDeps<R>) {
    this.#deps = deps;
    this.#input = new Reservation(deps.memory.input);
    this.#admission = new Reservation(deps.memory.requests);
  }

  get isEmpty(): boolean {
    return this.#messages.length === 0;
  }

  /** A paused transport may still deliver the messages that it has already read. */
  push(bytes: Uint8Array): void {
    if (this.isClosed) return;
    this.#messages.push(bytes);
    this.#queuedMessageBytes += bytes.length + estimates.queuedRequest;
    this.#process();
  }

  /** Continues in a microtask, because the caller is in the middle of sending a response. */
  wake(): void {
    if (!this.isBlocked || this.#isWakeScheduled) return;
    this.#isWakeScheduled = true;
    void Promise.resolve().then(() => {
      this.#isWakeScheduled = false;
      this.#process();
    });
  }

  /** Discards queued requests and ignores further ones. */
  close(): void {
    this.isClosed = true;
    this.#messages.length = 0;
    this.#decodeNext = null;
    this.#nextRequest = null;
    this.#input.release();
    this.#admission.release();
  }

  readonly #process = (): void => {
    try {
      this.#handleRequests();
    } catch (error) {
      this.#deps.onError(error);
    }
    if (this.isClosed) return;
    this.#input.setBytes(this.#queuedMessageBytes);
    // Block even if nothing is queued, so that the next chunk stays in the kernel.
    const isBlocked = !this.isEmpty || !this.#deps.canHandleRequest();
    if (isBlocked === this.isBlocked) return;
    this.isBlocked = isBlocked;
    this.#deps.onBlockedChanged();
  };

  #handleRequests(): void {
    const { canHandleRequest, clock, handle } = this.#deps;
    const startMs = clock.now() - this.#busyMsSinceYield;
    for (let request = this.#peek(); request !== null; request = this.#peek()) {
      if (this.#isYielding || !canHandleRequest()) return;
      if (this.#busyMsSinceYield >= limits.requestSliceMs) return this.#yield();
      if (!this.#admit(request)) return;
      this.#nextRequest = null;
      handle(request);
      this.#busyMsSinceYield = clock.now() - startMs;
    }
  }

  #peek(): R | null {
    while (this.#nextRequest === null && !this.isEmpty) {
      const bytes = this.#messages[0] as Uint8Array;
      this.#decodeNext ??= this.#deps.decode(bytes);
      this.#nextRequest = this.#decodeNext();
      if (this.#nextRequest !== null) break;
      this.#decodeNext = null;
      this.#messages.shift();
      this.#queuedMessageBytes -= bytes.length + estimates.queuedRequest;
    }
    return this.#nextRequest;
  }

  /** Returns true if there is memory for the request. The session counts it while it is in flight. */
  #admit(request: R): boolean {
    if (this.#admission.isWaiting) return false;
    if (this.#admission.bytes > 0) {
      this.#admission.release();
      return true;
    }
    const { getAdmissionBytes, memory } = this.#deps;
    const bytes = getAdmissionBytes(request);
    if (bytes === 0) return true;
    // Wait for this connection's own requests. If it reads slowly, they hold their memory for long.
    if (memory.requests.exceedsFreeSpace) return false;
    if (memory.requests.canReserve(bytes)) return true;
    this.#admission.wait(bytes, this.#process);
    return false;
  }

  #yield(): void {
    this.#isYielding = true;
    this.#deps.clock.soon(() => {
      this.#isYielding = false;
      this.#busyMsSinceYield = 0;
      this.#process();
    });
  }
}
