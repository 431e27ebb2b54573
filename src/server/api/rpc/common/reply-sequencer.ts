import { assert } from '../../../../base/index.ts';

/** A request's position in the response order. `answer` is `null` until the response is ready. */
export type ReplySlot<A> = { answer: A | null };

/**
 * Releases responses in request order. The original doozerd responds to REV, SELF, ACCESS and
 * invalid arguments immediately and in order. Here REV waits for a read barrier, so later responses
 * of these kinds on the same connection must queue behind it.
 *
 * The owner bounds the queue by counting each slot as a request in flight.
 */
export class ReplySequencer<A> {
  readonly #release: (answer: A) => void;
  #slots: ReplySlot<A>[] = [];
  #first = 0;

  constructor(release: (answer: A) => void) {
    this.#release = release;
  }

  /** True if nothing is queued, so a new response can be sent immediately. */
  get empty(): boolean {
    return this.#first === this.#slots.length;
  }

  /** Reserves the next slot. Pass the response if it is already known. */
  reserve(answer: A | null): ReplySlot<A> {
    const slot = { answer };
    this.#slots.push(slot);
    return slot;
  }

  /** Fills a slot and releases all responses up to the next unfilled one. */
  fill(slot: ReplySlot<A>, answer: A): void {
    assert(slot.answer === null, 'a reply slot must be filled only once');
    slot.answer = answer;
    while (this.#first < this.#slots.length) {
      const next = this.#slots[this.#first]?.answer ?? null;
      if (next === null) break;
      this.#first += 1;
      this.#release(next);
    }
    if (this.empty) {
      this.#slots = [];
      this.#first = 0;
    }
  }
}
