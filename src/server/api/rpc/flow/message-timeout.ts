import { limits, slowTransferMs } from '../../../../base/index.ts';
import type { Clock, Timer } from '../../../../io/interfaces/index.ts';

export type MessageTimeoutDeps = {
  readonly clock: Clock;
  /** Overrides the default limit in tests. */
  readonly timeoutMs?: number | undefined;
  /** The timeout is suspended while the node is not reading, since that is not the client's fault. */
  readonly isPaused: () => boolean;
  /** Closes the connection. The partial request was not executed. */
  readonly dropConnection: (reason: string) => void;
};

/**
 * Limits the time for receiving one message. A client may be idle for days between messages, but
 * not within one: the received bytes stay in memory, possibly before the client has authenticated.
 * A message is allowed the timeout, plus the time that its bytes take on the slowest supported link.
 */
export class MessageTimeout {
  readonly #deps: MessageTimeoutDeps;
  readonly #timeoutMs: number;
  #bufferedBytes = 0;
  #startedAtMs = 0;
  /** One timer spans many messages, because a timer per message would be too costly. */
  #timer: Timer | null = null;

  constructor(deps: MessageTimeoutDeps) {
    this.#deps = deps;
    this.#timeoutMs = deps.timeoutMs ?? limits.partialMessageTimeoutMs;
  }

  /** The received bytes of the incomplete message, or `null` unless the node is waiting for more. */
  get awaitedMessageReceivedBytes(): number | null {
    return this.#bufferedBytes === 0 || this.#deps.isPaused() ? null : this.#bufferedBytes;
  }

  /** `begins` is true if the previous message has just completed. */
  setBufferedBytes(bytes: number, begins: boolean): void {
    const isNew = begins || this.#bufferedBytes === 0;
    this.#bufferedBytes = bytes;
    if (bytes === 0) return;
    if (isNew) this.restart();
    this.#timer ??= this.#deps.clock.after(this.#timeoutMs, this.#checkDeadline);
  }

  restart(): void {
    this.#startedAtMs = this.#deps.clock.now();
  }

  close(): void {
    this.#bufferedBytes = 0;
    this.#timer?.cancel();
    this.#timer = null;
  }

  readonly #checkDeadline = (): void => {
    this.#timer = null;
    if (this.#bufferedBytes === 0) return;
    const { clock, dropConnection, isPaused } = this.#deps;
    if (isPaused()) this.restart();
    const allowedMs = this.#timeoutMs + Math.floor(slowTransferMs(this.#bufferedBytes));
    const leftMs = this.#startedAtMs + allowedMs - clock.now();
    if (leftMs > 0) this.#timer = clock.after(Math.ceil(leftMs), this.#checkDeadline);
    else dropConnection(`a frame was not completed within ${allowedMs} ms`);
  };
}
