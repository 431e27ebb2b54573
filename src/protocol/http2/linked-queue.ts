/** An item that is in at most one queue at a time. */
export type Linked<T extends Linked<T>> = {
  queue: LinkedQueue<T> | null;
  previous: T | null;
  next: T | null;
};

/** A queue that adds and removes any item in constant time, without allocating. */
export class LinkedQueue<T extends Linked<T>> {
  first: T | null = null;
  #last: T | null = null;

  push(item: T): void {
    item.queue = this;
    item.previous = this.#last;
    if (this.#last === null) this.first = item;
    else this.#last.next = item;
    this.#last = item;
  }

  remove(item: T): void {
    const { previous, next } = item;
    if (previous === null) this.first = next;
    else previous.next = next;
    if (next === null) this.#last = previous;
    else next.previous = previous;
    item.queue = null;
    item.previous = null;
    item.next = null;
  }
}
