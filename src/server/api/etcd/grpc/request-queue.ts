import { assert, limits } from '../../../../base/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';

export type RequestQueueDeps<R> = {
  readonly clock: Pick<Clock, 'now' | 'soon'>;
  readonly handle: (request: R) => void;
  /**
   * Returns false while the session is at its request limit or the client is not reading its
   * responses.
   */
  readonly canHandleRequest: () => boolean;
  /** Pauses reading from the connection. Calls to `pauseReading` and `resumeReading` alternate. */
  readonly pauseReading: () => void;
  readonly resumeReading: () => void;
};

/**
 * Passes a connection's requests to its session in order, with backpressure. While the session is
 * full, the connection is paused, so at most one chunk of requests is queued. After
 * `limits.requestSliceMs` of handling requests the queue yields for one event loop iteration, so
 * that a large batch does not delay other connections.
 */
export class RequestQueue<R> {
  readonly #deps: RequestQueueDeps<R>;
  #queuedRequests: readonly R[] = [];
  #headIndex = 0;
  #isPaused = false;
  #isWakeScheduled = false;
  #isClosed = false;
  /** Time spent handling requests since the queue last yielded. */
  #busyMsSinceYield = 0;
  #isYielding = false;

  constructor(deps: RequestQueueDeps<R>) {
    this.#deps = deps;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get isEmpty(): boolean {
    return this.#headIndex === this.#queuedRequests.length;
  }

  /** Enqueues the requests from one read of the connection. */
  enqueue(requests: readonly R[]): void {
    if (this.#isClosed) return;
    const { isEmpty } = this;
    assert(isEmpty || this.#isPaused, 'the connection must be paused while requests are queued');
    this.#queuedRequests = isEmpty
      ? requests
      : [...this.#queuedRequests.slice(this.#headIndex), ...requests];
    this.#headIndex = 0;
    this.#process();
  }

  /**
   * Continues if there is capacity again. This runs in a microtask, because the caller is in the
   * middle of sending a response.
   */
  wake(): void {
    if (!this.#isPaused || this.#isWakeScheduled || this.#isClosed) return;
    this.#isWakeScheduled = true;
    void Promise.resolve().then(() => {
      this.#isWakeScheduled = false;
      this.#process();
    });
  }

  /** Discards queued requests and ignores further ones. */
  close(): void {
    this.#isClosed = true;
    this.#queuedRequests = [];
    this.#headIndex = 0;
  }

  #process(): void {
    const { clock } = this.#deps;
    const startMs = clock.now() - this.#busyMsSinceYield;
    while (!this.#isClosed && this.#headIndex < this.#queuedRequests.length) {
      if (this.#isYielding || !this.#deps.canHandleRequest()) break;
      if (this.#busyMsSinceYield >= limits.requestSliceMs) {
        this.#yield();
        break;
      }
      const request = this.#queuedRequests[this.#headIndex] as R;
      this.#headIndex += 1;
      this.#deps.handle(request);
      this.#busyMsSinceYield = clock.now() - startMs;
    }
    if (this.#isClosed) return;
    // Pause even if the queue is empty, so that the next chunk stays in the kernel until there is
    // capacity.
    const shouldPause =
      !this.#deps.canHandleRequest() || this.#headIndex < this.#queuedRequests.length;
    if (shouldPause === this.#isPaused) return;
    this.#isPaused = shouldPause;
    if (shouldPause) this.#deps.pauseReading();
    else this.#deps.resumeReading();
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
