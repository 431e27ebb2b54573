import { appended, assert, limits } from '../../../../base/index.ts';
import type { Wire } from '../connections.ts';

/** The shared limit on response bytes that clients have not read yet. */
export class UnsentBudget {
  readonly bytesMax: number;
  bytes = 0;

  constructor(bytesMax: number = limits.unsentTotalBytesMax) {
    this.bytesMax = bytesMax;
  }
}

/** Schedules microtasks without the async context that `queueMicrotask` creates for each call. */
const settled = Promise.resolve();

export type ResponseQueueDeps<A> = {
  readonly wire: Wire;
  /**
   * Writes whole responses from index `first` on, in as few writes as possible, until `bytesMax` is
   * exceeded or none are left. Returns how many it wrote, which must be at least one.
   */
  readonly write: (answers: readonly A[], first: number, bytesMax: number) => number;
  /**
   * The limit on encoded bytes in the transport's buffer. The connection may retain twice this in
   * total.
   */
  readonly unsentBytesMax: number;
  /** The budget shared by all connections. */
  readonly all: UnsentBudget;
  /** Called when the client has read enough for the queue to accept more. */
  readonly drained: () => void;
  /**
   * Called when the client is not reading and its backlog, or the total of all clients, exceeds
   * twice the limit.
   */
  readonly overrun: () => void;
  /** Called if a write throws. Responses may have been lost, and the queue is closed. */
  readonly threw: (error: unknown) => void;
};

/**
 * Queues a connection's responses and sends those of one event loop iteration together.
 *
 * Responses are encoded only when the transport has space for them. Until then they share their
 * data with the tree, so a client that requests a lot and reads slowly costs only about
 * `unsentBytesMax` of extra memory.
 */
export class ResponseQueue<A> {
  readonly #deps: ResponseQueueDeps<A>;
  #responses: A[] | null = null;
  /** For each queued response, the bytes that only it retains. */
  #pins: number[] | null = null;
  #pinned = 0;
  #first = 0;
  /** This queue's current share of the shared budget. */
  #counted = 0;
  #scheduled = false;
  #isBlocked = false;
  #closed = false;

  constructor(deps: ResponseQueueDeps<A>) {
    this.#deps = deps;
  }

  /** Call when the transport's buffer has drained. */
  drained(): void {
    this.#updateBudget();
    this.#flush();
    if (!this.#closed && this.hasCapacity) this.#deps.drained();
  }

  /**
   * Queues a response. `pinBytes` is the memory that only this response may retain: the tree holds
   * a file's value anyway, but an event may be evicted from the history while it is queued.
   */
  put(answer: A, pinBytes: number): void {
    if (this.#closed) return;
    this.#responses = appended(this.#responses, answer);
    this.#pins = appended(this.#pins, pinBytes);
    this.#pinned += pinBytes;
    if (this.#isBlocked) {
      this.#checkOverrun();
    } else if (!this.#scheduled) {
      this.#scheduled = true;
      // A microtask runs after all responses of this iteration are queued, and before the event
      // loop serves another socket.
      void settled.then(this.#flushBatch);
    }
  }

  /**
   * False while the client is behind. Unwritten events count too: one write seen by many watches could
   * otherwise overrun a client that has had no chance to read.
   */
  get hasCapacity(): boolean {
    return !this.#isBlocked && this.unsentBytes < this.#deps.unsentBytesMax;
  }

  /** The number of responses not yet passed to the transport. */
  get waiting(): number {
    return (this.#responses?.length ?? 0) - this.#first;
  }

  /** True if neither this queue nor the transport has anything left to send. */
  get empty(): boolean {
    return this.waiting === 0 && this.#unsent === 0;
  }

  /** The bytes retained for the client until it reads them. */
  get unsentBytes(): number {
    return this.#pinned + this.#unsent;
  }

  /** Discards queued responses and ignores further ones. */
  close(): void {
    this.#closed = true;
    this.#clear();
    this.#deps.all.bytes -= this.#counted;
    this.#counted = 0;
  }

  get #unsent(): number {
    return this.#deps.wire.unsentBytes;
  }

  readonly #flushBatch = (): void => {
    this.#scheduled = false;
    const hadCapacity = this.hasCapacity;
    this.#flush();
    if (this.#isBlocked) this.#checkOverrun();
    // A transport that accepted everything at once emits no drain event.
    else if (!hadCapacity && !this.#closed && this.hasCapacity) this.#deps.drained();
  };

  #flush(): void {
    try {
      this.#write();
    } catch (error) {
      this.close();
      this.#deps.threw(error);
    }
  }

  #write(): void {
    const { wire, write } = this.#deps;
    if (this.#closed || wire.isClosed) return;
    while (this.#responses !== null && this.waiting > 0) {
      const bytesMax = this.#availableBytes();
      if (bytesMax <= 0) break;
      const count = write(this.#responses, this.#first, bytesMax);
      assert(count > 0, 'every write must send at least one response');
      for (let i = 0; i < count; i++) this.#pinned -= this.#pins?.[this.#first + i] ?? 0;
      this.#first += count;
      this.#updateBudget();
    }
    // Responses remain only if the transport is full, so a call to `drained` will follow.
    this.#isBlocked = this.waiting > 0;
    if (!this.#isBlocked) this.#clear();
  }

  /**
   * Returns the space left by this connection's limit and the shared budget. Unless the transport
   * is full, one response is always allowed, because no drain event would trigger a retry.
   */
  #availableBytes(): number {
    const { all, wire, unsentBytesMax } = this.#deps;
    const minBytes = wire.isFull ? 0 : 1;
    return Math.min(unsentBytesMax - this.#unsent, Math.max(all.bytesMax - all.bytes, minBytes));
  }

  /**
   * Updates the shared budget. A transport that is not full counts as zero, because no event
   * reports when its remaining bytes are sent.
   */
  #updateBudget(): void {
    const { all, wire } = this.#deps;
    const held = wire.isFull ? this.#pinned + this.#unsent : 0;
    all.bytes += held - this.#counted;
    this.#counted = held;
    assert(all.bytes >= 0, 'N3: the total of unsent bytes must not be negative');
  }

  #checkOverrun(): void {
    this.#updateBudget();
    const { all, unsentBytesMax } = this.#deps;
    const isWithin = this.#pinned + this.#unsent <= 2 * unsentBytesMax;
    if (isWithin && all.bytes <= 2 * all.bytesMax) return;
    this.close();
    this.#deps.overrun();
  }

  #clear(): void {
    this.#responses = null;
    this.#pins = null;
    this.#pinned = 0;
    this.#first = 0;
  }
}
