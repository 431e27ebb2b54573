import { assert, limits, slowTransferMs } from '../../../../base/index.ts';
import type { Clock, Timer } from '../../../../io/interfaces/index.ts';

export type UnfinishedParts = {
  readonly clock: Clock;
  /** Overrides of the default limits, for tests. */
  readonly bytesMax?: number | undefined;
  readonly lengthMs?: number | undefined;
};

export type HalfFrameParts = {
  /**
   * The timeout is suspended while the server has paused the connection, since that is not the
   * client's fault.
   */
  readonly paused: () => boolean;
  /** Closes the connection. The partial request was not executed. */
  readonly drop: (reason: string) => void;
};

/**
 * The memory and time limits for partially received frames, shared by all connections.
 *
 * A client may be idle for days between frames, but not within one: the received bytes stay in
 * memory, possibly before the client has authenticated. A frame is allowed `lengthMs`, plus the
 * time that the bytes received so far take on the slowest supported link.
 */
export class Unfinished {
  readonly clock: Clock;
  readonly bytesMax: number;
  readonly lengthMs: number;
  bytes = 0;

  constructor({ clock, bytesMax, lengthMs }: UnfinishedParts) {
    this.clock = clock;
    this.bytesMax = bytesMax ?? limits.unfinishedBytesMax;
    this.lengthMs = lengthMs ?? limits.unfinishedMs;
  }
}

/** Tracks the frame that one connection is currently receiving, if any. */
export class HalfFrame {
  readonly #all: Unfinished;
  readonly #parts: HalfFrameParts;
  #bytes = 0;
  #sinceMs = 0;
  /**
   * One timer spans many frames and checks the deadline when it fires, because a timer per frame
   * would be too costly.
   */
  #timer: Timer | null = null;

  constructor(all: Unfinished, parts: HalfFrameParts) {
    this.#all = all;
    this.#parts = parts;
  }

  /**
   * Records that `bytes` of a partial frame are buffered. `begins` is true if the previous frame
   * has just completed.
   */
  holds(bytes: number, begins: boolean): void {
    const all = this.#all;
    const isNew = begins || this.#bytes === 0;
    all.bytes += bytes - this.#bytes;
    this.#bytes = bytes;
    assert(all.bytes >= 0, 'N3: the bytes of partial frames are counted exactly once');
    if (bytes === 0) return;
    if (all.bytes > all.bytesMax) {
      this.#parts.drop(`partial frames hold more than ${all.bytesMax} bytes in total`);
      return;
    }
    if (isNew) this.again();
    this.#timer ??= all.clock.after(all.lengthMs, this.#look);
  }

  /** Restarts the frame's timeout. */
  again(): void {
    this.#sinceMs = this.#all.clock.now();
  }

  close(): void {
    this.holds(0, false);
    this.#timer?.cancel();
    this.#timer = null;
  }

  readonly #look = (): void => {
    this.#timer = null;
    if (this.#bytes === 0) return;
    if (this.#parts.paused()) this.again();
    const { clock, lengthMs } = this.#all;
    const allowedMs = lengthMs + Math.floor(slowTransferMs(this.#bytes));
    const leftMs = this.#sinceMs + allowedMs - clock.now();
    if (leftMs > 0) this.#timer = clock.after(Math.ceil(leftMs), this.#look);
    else this.#parts.drop(`a frame was not completed within ${allowedMs} ms`);
  };
}
