import { limits } from '../../../../base/index.ts';
import type { MemoryShare } from '../memory/pool.ts';
import { Reservation } from '../memory/reservation.ts';

/**
 * The memory of a message that is still arriving, and whose size is unknown.
 *
 * It grows with the message while the pool has memory to spare. After that it waits once, for the
 * rest of the largest possible message. If it waited for each chunk instead, incomplete messages
 * could fill the pool, and none of them could finish.
 */
export class PartialMessage {
  readonly #share: MemoryShare;
  readonly #onGranted: () => void;
  readonly #received: Reservation;
  readonly #worstCaseRemainder: Reservation;

  constructor(share: MemoryShare, onGranted: () => void) {
    this.#share = share;
    this.#onGranted = onGranted;
    this.#received = new Reservation(share);
    this.#worstCaseRemainder = new Reservation(share);
  }

  /** True while the transport must not be read. */
  get isWaitingForMemory(): boolean {
    return this.#worstCaseRemainder.isWaiting;
  }

  growTo(bytes: number): void {
    if (this.#worstCaseRemainder.bytes > 0 || this.isWaitingForMemory) return;
    if (this.#share.fitsInHalfOfPool(bytes - this.#received.bytes))
      return this.#received.setBytes(bytes);
    // A small message, such as a keep-alive, may be split between two chunks.
    if (bytes <= limits.smallMessageBytes) return;
    const restBytes = limits.requestFrameBytesMax - this.#received.bytes;
    if (!this.#worstCaseRemainder.tryGrowTo(restBytes))
      this.#worstCaseRemainder.wait(restBytes, this.#onGranted);
  }

  release(): void {
    this.#worstCaseRemainder.release();
    this.#received.release();
  }
}
