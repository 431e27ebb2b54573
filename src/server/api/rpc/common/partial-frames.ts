import { assert, limits, slowTransferMs } from '../../../../base/index.ts';
import type { Clock, Timer } from '../../../../io/interfaces/index.ts';

export type PartialFrameBudgetDeps = {
  readonly clock: Clock;
  /** Overrides of the default limits, for tests. */
  readonly bytesMax?: number | undefined;
  readonly timeoutMs?: number | undefined;
};

export type PartialFrameDeps = {
  /**
   * The timeout is suspended while the server has paused the connection, since that is not the
   * client's fault.
   */
  readonly isPaused: () => boolean;
  /** Closes the connection. The partial request was not executed. */
  readonly dropConnection: (reason: string) => void;
};

/**
 * The memory and time limits for partially received frames, shared by all connections.
 *
 * A client may be idle for days between frames, but not within one: the received bytes stay in
 * memory, possibly before the client has authenticated. A frame is allowed `timeoutMs`, plus the
 * time that the bytes received so far take on the slowest supported link.
 */
export class PartialFrameBudget {
  readonly clock: Clock;
  readonly bytesMax: number;
  readonly timeoutMs: number;
  bufferedBytes = 0;

  constructor({ clock, bytesMax, timeoutMs }: PartialFrameBudgetDeps) {
    this.clock = clock;
    this.bytesMax = bytesMax ?? limits.partialMessageBytesMax;
    this.timeoutMs = timeoutMs ?? limits.partialMessageTimeoutMs;
  }
}

/** Tracks the frame that one connection is currently receiving, if any. */
export class PartialFrame {
  readonly #budget: PartialFrameBudget;
  readonly #deps: PartialFrameDeps;
  #bufferedBytes = 0;
  #timeoutStartedAtMs = 0;
  /**
   * One timer spans many frames and checks the deadline when it fires, because a timer per frame
   * would be too costly.
   */
  #timer: Timer | null = null;

  constructor(budget: PartialFrameBudget, deps: PartialFrameDeps) {
    this.#budget = budget;
    this.#deps = deps;
  }

  /**
   * Records that `bytes` of a partial frame are buffered. `begins` is true if the previous frame
   * has just completed.
   */
  setBufferedBytes(bytes: number, begins: boolean): void {
    const budget = this.#budget;
    const isNew = begins || this.#bufferedBytes === 0;
    budget.bufferedBytes += bytes - this.#bufferedBytes;
    this.#bufferedBytes = bytes;
    assert(budget.bufferedBytes >= 0, 'N3: the total size of partial frames must not be negative');
    if (bytes === 0) return;
    if (budget.bufferedBytes > budget.bytesMax) {
      this.#deps.dropConnection(`partial frames hold more than ${budget.bytesMax} bytes in total`);
      return;
    }
    if (isNew) this.restartTimeout();
    this.#timer ??= budget.clock.after(budget.timeoutMs, this.#checkDeadline);
  }

  /** Restarts the frame's timeout. */
  restartTimeout(): void {
    this.#timeoutStartedAtMs = this.#budget.clock.now();
  }

  close(): void {
    this.setBufferedBytes(0, false);
    this.#timer?.cancel();
    this.#timer = null;
  }

  readonly #checkDeadline = (): void => {
    this.#timer = null;
    if (this.#bufferedBytes === 0) return;
    if (this.#deps.isPaused()) this.restartTimeout();
    const { clock, timeoutMs } = this.#budget;
    const allowedMs = timeoutMs + Math.floor(slowTransferMs(this.#bufferedBytes));
    const leftMs = this.#timeoutStartedAtMs + allowedMs - clock.now();
    if (leftMs > 0) this.#timer = clock.after(Math.ceil(leftMs), this.#checkDeadline);
    else this.#deps.dropConnection(`a frame was not completed within ${allowedMs} ms`);
  };
}
