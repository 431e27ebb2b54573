import { appended, assert, limits } from '../../../../base/index.ts';
import type { Wire } from '../connections.ts';

/** The shared limit on response bytes that clients have not read yet. */
export class UnsentBudget {
  readonly bytesMax: number;
  usedBytes = 0;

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
  readonly sharedBudget: UnsentBudget;
  /** Called when the client has read enough for the queue to accept more. */
  readonly onDrained: () => void;
  /**
   * Called when the client is not reading and its backlog, or the total of all clients, exceeds
   * twice the limit.
   */
  readonly onOverrun: () => void;
  /** Called if a write throws. Responses may have been lost, and the queue is closed. */
  readonly onException: (error: unknown) => void;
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
  #pinnedBytesPerResponse: number[] | null = null;
  #pinnedBytes = 0;
  #headIndex = 0;
  /** This queue's current share of the shared budget. */
  #budgetShareBytes = 0;
  #isFlushScheduled = false;
  #isBlocked = false;
  #isClosed = false;

  constructor(deps: ResponseQueueDeps<A>) {
    this.#deps = deps;
  }

  /** Call when the transport's buffer has drained. */
  onDrained(): void {
    this.#updateBudget();
    this.#flush();
    if (!this.#isClosed && this.hasCapacity) this.#deps.onDrained();
  }

  /**
   * Queues a response. `pinBytes` is the memory that only this response may retain: the tree holds
   * a file's value anyway, but an event may be evicted from the history while it is queued.
   */
  enqueue(answer: A, pinBytes: number): void {
    if (this.#isClosed) return;
    this.#responses = appended(this.#responses, answer);
    this.#pinnedBytesPerResponse = appended(this.#pinnedBytesPerResponse, pinBytes);
    this.#pinnedBytes += pinBytes;
    if (this.#isBlocked) {
      this.#closeIfOverrun();
    } else if (!this.#isFlushScheduled) {
      this.#isFlushScheduled = true;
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
  get queuedCount(): number {
    return (this.#responses?.length ?? 0) - this.#headIndex;
  }

  /** True if neither this queue nor the transport has anything left to send. */
  get isEmpty(): boolean {
    return this.queuedCount === 0 && this.#wireUnsentBytes === 0;
  }

  /** The bytes retained for the client until it reads them. */
  get unsentBytes(): number {
    return this.#pinnedBytes + this.#wireUnsentBytes;
  }

  /** Discards queued responses and ignores further ones. */
  close(): void {
    this.#isClosed = true;
    this.#clear();
    this.#deps.sharedBudget.usedBytes -= this.#budgetShareBytes;
    this.#budgetShareBytes = 0;
  }

  get #wireUnsentBytes(): number {
    return this.#deps.wire.unsentBytes;
  }

  readonly #flushBatch = (): void => {
    this.#isFlushScheduled = false;
    const hadCapacity = this.hasCapacity;
    this.#flush();
    if (this.#isBlocked) this.#closeIfOverrun();
    // A transport that accepted everything at once emits no drain event.
    else if (!hadCapacity && !this.#isClosed && this.hasCapacity) this.#deps.onDrained();
  };

  #flush(): void {
    try {
      this.#write();
    } catch (error) {
      this.close();
      this.#deps.onException(error);
    }
  }

  #write(): void {
    const { wire, write } = this.#deps;
    if (this.#isClosed || wire.isClosed) return;
    while (this.#responses !== null && this.queuedCount > 0) {
      const bytesMax = this.#availableBytes();
      if (bytesMax <= 0) break;
      const count = write(this.#responses, this.#headIndex, bytesMax);
      assert(count > 0, 'every write must send at least one response');
      for (let i = 0; i < count; i++)
        this.#pinnedBytes -= this.#pinnedBytesPerResponse?.[this.#headIndex + i] ?? 0;
      this.#headIndex += count;
      this.#updateBudget();
    }
    // Responses remain only if the transport is full, so a call to `onDrained` will follow.
    this.#isBlocked = this.queuedCount > 0;
    if (!this.#isBlocked) this.#clear();
  }

  /**
   * Returns the space left by this connection's limit and the shared budget. Unless the transport
   * is full, one response is always allowed, because no drain event would trigger a retry.
   */
  #availableBytes(): number {
    const { sharedBudget, wire, unsentBytesMax } = this.#deps;
    const minBytes = wire.isSendBufferFull ? 0 : 1;
    return Math.min(
      unsentBytesMax - this.#wireUnsentBytes,
      Math.max(sharedBudget.bytesMax - sharedBudget.usedBytes, minBytes),
    );
  }

  /**
   * Updates the shared budget. A transport that is not full counts as zero, because no event
   * reports when its remaining bytes are sent.
   */
  #updateBudget(): void {
    const { sharedBudget, wire } = this.#deps;
    const held = wire.isSendBufferFull ? this.#pinnedBytes + this.#wireUnsentBytes : 0;
    sharedBudget.usedBytes += held - this.#budgetShareBytes;
    this.#budgetShareBytes = held;
    assert(sharedBudget.usedBytes >= 0, 'N3: the total of unsent bytes must not be negative');
  }

  #closeIfOverrun(): void {
    this.#updateBudget();
    const { sharedBudget, unsentBytesMax } = this.#deps;
    const isWithin = this.#pinnedBytes + this.#wireUnsentBytes <= 2 * unsentBytesMax;
    if (isWithin && sharedBudget.usedBytes <= 2 * sharedBudget.bytesMax) return;
    this.close();
    this.#deps.onOverrun();
  }

  #clear(): void {
    this.#responses = null;
    this.#pinnedBytesPerResponse = null;
    this.#pinnedBytes = 0;
    this.#headIndex = 0;
  }
}
