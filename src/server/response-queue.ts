import { appended, assert, limits } from '../base/index.ts';
import type { Wire } from './connections.ts';

/** What all clients together do not read, in bytes. */
export class Unsent {
  readonly bytesMax: number;
  bytes = 0;

  constructor(bytesMax: number = limits.unsentTogetherBytesMax) {
    this.bytesMax = bytesMax;
  }
}

/** Its reactions are microtasks without the context that `queueMicrotask` makes for each. */
const settled = Promise.resolve();

export type ResponseQueueParts<A> = {
  readonly wire: Wire;
  /**
   * Writes answers from the `first` on, each whole and in as few writes as can be, until `room`
   * bytes are passed or none is left. Returns how many it wrote: one or more.
   */
  readonly write: (answers: readonly A[], first: number, room: number) => number;
  /** Encoded bytes that may wait in the wire, and half of what may wait in all. */
  readonly unsentBytesMax: number;
  /** What all connections together hold. */
  readonly all: Unsent;
  /** The client has read; there is room again. */
  readonly drained: () => void;
  /** The client does not read, and twice the bound is kept for it. */
  readonly overrun: () => void;
  /** Writing threw, so responses may be missing. The queue is closed. */
  readonly threw: (error: unknown) => void;
};

/**
 * Answers of a connection: what one turn of the event loop answers leaves together.
 *
 * They wait here as values and become bytes only when the wire has room for them. So a client
 * that asks for much and reads slowly costs the answers' bytes once, in the tree, and
 * `unsentBytesMax` of them a second time.
 */
export class ResponseQueue<A> {
  readonly #parts: ResponseQueueParts<A>;
  #answers: A[] | null = null;
  /** Bytes that each waiting answer alone keeps in memory. */
  #pins: number[] | null = null;
  #pinned = 0;
  #first = 0;
  /** What it counts for in the sum of all. */
  #counted = 0;
  #scheduled = false;
  #stuck = false;
  #closed = false;

  constructor(parts: ResponseQueueParts<A>) {
    this.#parts = parts;
  }

  /** The wire has room again. */
  drained(): void {
    this.#count();
    this.#flush();
    if (!this.#closed && this.room) this.#parts.drained();
  }

  /**
   * `pinBytes`: what this answer alone keeps in memory. A file that was read is the tree's anyway;
   * an event that history forgets meanwhile would live on only here.
   */
  put(answer: A, pinBytes: number): void {
    if (this.#closed) return;
    this.#answers = appended(this.#answers, answer);
    this.#pins = appended(this.#pins, pinBytes);
    this.#pinned += pinBytes;
    if (this.#stuck) {
      this.#checkOverrun();
    } else if (!this.#scheduled) {
      this.#scheduled = true;
      // A microtask: after everything this turn answers, before the loop looks at another socket.
      void settled.then(this.#turnEnds);
    }
  }

  /**
   * False while the client is behind. Unwritten events count too: one write seen by many watches could
   * otherwise overrun a client that has had no chance to read.
   */
  get room(): boolean {
    return !this.#stuck && this.unsentBytes < this.#parts.unsentBytesMax;
  }

  /** Answers that are not with the wire yet. */
  get waiting(): number {
    return (this.#answers?.length ?? 0) - this.#first;
  }

  /** Everything has left, as far as this process knows. */
  get empty(): boolean {
    return this.waiting === 0 && this.#unsent === 0;
  }

  /** What is kept for a client that has not read it yet. */
  get unsentBytes(): number {
    return this.#pinned + this.#unsent;
  }

  /** Nothing more leaves. */
  close(): void {
    this.#closed = true;
    this.#forget();
    this.#parts.all.bytes -= this.#counted;
    this.#counted = 0;
  }

  get #unsent(): number {
    return this.#parts.wire.unsentBytes;
  }

  readonly #turnEnds = (): void => {
    this.#scheduled = false;
    const hadRoom = this.room;
    this.#flush();
    if (this.#stuck) this.#checkOverrun();
    // A wire that took everything at once reports no drain.
    else if (!hadRoom && !this.#closed && this.room) this.#parts.drained();
  };

  #flush(): void {
    try {
      this.#write();
    } catch (error) {
      this.close();
      this.#parts.threw(error);
    }
  }

  #write(): void {
    const { wire, write } = this.#parts;
    if (this.#closed || wire.isClosed) return;
    while (this.#answers !== null && this.waiting > 0) {
      const room = this.#roomForBytes();
      if (room <= 0) break;
      const count = write(this.#answers, this.#first, room);
      assert(count > 0, 'every write takes an answer with it');
      for (let i = 0; i < count; i++) this.#pinned -= this.#pins?.[this.#first + i] ?? 0;
      this.#first += count;
      this.#count();
    }
    // Without room `drained` is due: only a full wire leaves none.
    this.#stuck = this.waiting > 0;
    if (!this.#stuck) this.#forget();
  }

  /** Its own bound, and what the others leave: an answer at least, where no `drained` would bring it back here. */
  #roomForBytes(): number {
    const { all, wire, unsentBytesMax } = this.#parts;
    const least = wire.isFull ? 0 : 1;
    return Math.min(unsentBytesMax - this.#unsent, Math.max(all.bytesMax - all.bytes, least));
  }

  /** Small remainders do not count: they are the wire's, and nobody says when they are gone. */
  #count(): void {
    const { all, wire } = this.#parts;
    const held = wire.isFull ? this.#pinned + this.#unsent : 0;
    all.bytes += held - this.#counted;
    this.#counted = held;
    assert(all.bytes >= 0, 'N3: what clients do not read is counted once');
  }

  #checkOverrun(): void {
    this.#count();
    const { all, unsentBytesMax } = this.#parts;
    const isWithin = this.#pinned + this.#unsent <= 2 * unsentBytesMax;
    if (isWithin && all.bytes <= 2 * all.bytesMax) return;
    this.close();
    this.#parts.overrun();
  }

  #forget(): void {
    this.#answers = null;
    this.#pins = null;
    this.#pinned = 0;
    this.#first = 0;
  }
}
