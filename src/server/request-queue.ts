import { assert, limits } from '../base/index.ts';
import type { Clock } from '../ports/index.ts';

export type RequestQueueParts<R> = {
  readonly clock: Pick<Clock, 'now' | 'soon'>;
  readonly handle: (request: R) => void;
  /** False: the session has enough to do, or the client does not read its answers. */
  readonly mayTake: () => boolean;
  /** Stops reading the connection, and goes on; in turns. */
  readonly pause: () => void;
  readonly resume: () => void;
};

/**
 * Requests of a connection, taken in order as long as the session wants more. What was read already waits here, at
 * most one chunk of it, since from then on nothing is read. After `limits.requestSliceMs` of handling requests the
 * queue pauses for one iteration of the event loop, so that a large batch does not delay other connections.
 */
export class RequestQueue<R> {
  readonly #parts: RequestQueueParts<R>;
  #waiting: readonly R[] = [];
  #first = 0;
  #paused = false;
  #scheduled = false;
  #closed = false;
  /** Time spent handling requests since the queue last yielded. */
  #spentMs = 0;
  #isYielding = false;

  constructor(parts: RequestQueueParts<R>) {
    this.#parts = parts;
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Nothing that was read waits. */
  get isEmpty(): boolean {
    return this.#first === this.#waiting.length;
  }

  /** Takes what one read brought. */
  offer(requests: readonly R[]): void {
    if (this.#closed) return;
    const { isEmpty } = this;
    assert(isEmpty || this.#paused, 'requests wait only while the connection is paused');
    this.#waiting = isEmpty ? requests : [...this.#waiting.slice(this.#first), ...requests];
    this.#first = 0;
    this.#work();
  }

  /** There may be room again. Goes on in a turn of its own: the caller is in the middle of an answer. */
  goOn(): void {
    if (!this.#paused || this.#scheduled || this.#closed) return;
    this.#scheduled = true;
    void Promise.resolve().then(() => {
      this.#scheduled = false;
      this.#work();
    });
  }

  /** Takes nothing more. */
  close(): void {
    this.#closed = true;
    this.#waiting = [];
    this.#first = 0;
  }

  #work(): void {
    const { clock } = this.#parts;
    const startMs = clock.now() - this.#spentMs;
    while (!this.#closed && this.#first < this.#waiting.length) {
      if (this.#isYielding || !this.#parts.mayTake()) break;
      if (this.#spentMs >= limits.requestSliceMs) {
        this.#yield();
        break;
      }
      const request = this.#waiting[this.#first] as R;
      this.#first += 1;
      this.#parts.handle(request);
      this.#spentMs = clock.now() - startMs;
    }
    if (this.#closed) return;
    // Also with nothing left: while there is no room the next chunk stays in the kernel.
    const wait = !this.#parts.mayTake() || this.#first < this.#waiting.length;
    if (wait === this.#paused) return;
    this.#paused = wait;
    if (wait) this.#parts.pause();
    else this.#parts.resume();
  }

  #yield(): void {
    this.#isYielding = true;
    this.#parts.clock.soon(() => {
      this.#isYielding = false;
      this.#spentMs = 0;
      this.#work();
    });
  }
}
