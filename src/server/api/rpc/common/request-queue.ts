import { assert, limits } from '../../../../base/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';

export type RequestQueueDeps<R> = {
  readonly clock: Pick<Clock, 'now' | 'soon'>;
  readonly handle: (request: R) => void;
  /**
   * Returns false while the session is at its request limit or the client is not reading its
   * responses.
   */
  readonly mayTake: () => boolean;
  /** Pauses reading from the connection. Calls to `pause` and `resume` alternate. */
  readonly pause: () => void;
  readonly resume: () => void;
};

/**
 * Passes a connection's requests to its session in order, with backpressure. While the session is
 * full, the connection is paused, so at most one chunk of requests is queued. After
 * `limits.requestSliceMs` of handling requests the queue yields for one event loop iteration, so
 * that a large batch does not delay other connections.
 */
export class RequestQueue<R> {
  readonly #deps: RequestQueueDeps<R>;
  #waiting: readonly R[] = [];
  #first = 0;
  #paused = false;
  #scheduled = false;
  #closed = false;
  /** Time spent handling requests since the queue last yielded. */
  #spentMs = 0;
  #isYielding = false;

  constructor(deps: RequestQueueDeps<R>) {
    this.#deps = deps;
  }

  get closed(): boolean {
    return this.#closed;
  }

  get isEmpty(): boolean {
    return this.#first === this.#waiting.length;
  }

  /** Enqueues the requests from one read of the connection. */
  offer(requests: readonly R[]): void {
    if (this.#closed) return;
    const { isEmpty } = this;
    assert(isEmpty || this.#paused, 'the connection must be paused while requests are queued');
    this.#waiting = isEmpty ? requests : [...this.#waiting.slice(this.#first), ...requests];
    this.#first = 0;
    this.#process();
  }

  /**
   * Continues if there is capacity again. This runs in a microtask, because the caller is in the
   * middle of sending a response.
   */
  wake(): void {
    if (!this.#paused || this.#scheduled || this.#closed) return;
    this.#scheduled = true;
    void Promise.resolve().then(() => {
      this.#scheduled = false;
      this.#process();
    });
  }

  /** Discards queued requests and ignores further ones. */
  close(): void {
    this.#closed = true;
    this.#waiting = [];
    this.#first = 0;
  }

  #process(): void {
    const { clock } = this.#deps;
    const startMs = clock.now() - this.#spentMs;
    while (!this.#closed && this.#first < this.#waiting.length) {
      if (this.#isYielding || !this.#deps.mayTake()) break;
      if (this.#spentMs >= limits.requestSliceMs) {
        this.#yield();
        break;
      }
      const request = this.#waiting[this.#first] as R;
      this.#first += 1;
      this.#deps.handle(request);
      this.#spentMs = clock.now() - startMs;
    }
    if (this.#closed) return;
    // Pause even if the queue is empty, so that the next chunk stays in the kernel until there is
    // capacity.
    const shouldPause = !this.#deps.mayTake() || this.#first < this.#waiting.length;
    if (shouldPause === this.#paused) return;
    this.#paused = shouldPause;
    if (shouldPause) this.#deps.pause();
    else this.#deps.resume();
  }

  #yield(): void {
    this.#isYielding = true;
    this.#deps.clock.soon(() => {
      this.#isYielding = false;
      this.#spentMs = 0;
      this.#process();
    });
  }
}
