import { limits } from '../../../../base/index.ts';
import type { Clock, Timer } from '../../../../io/interfaces/index.ts';
import type { Wire } from '../connections.ts';
import type { ClientMemory, MemoryAccount } from '../memory/account.ts';
import { MessageTimeout } from './message-timeout.ts';
import { PartialMessage } from './partial-message.ts';
import { type RequestHandler, RequestReader } from './request-reader.ts';
import { type ResponseHandler, ResponseWriter } from './response-writer.ts';

export type FlowControlDeps<R, A> = {
  readonly account: MemoryAccount;
  readonly clock: Clock;
  readonly wire: Wire;
  readonly requests: RequestHandler<R>;
  readonly responses: ResponseHandler<A>;
  /** Overrides the default limit in tests. */
  readonly messageTimeoutMs: number | undefined;
  /** Called every `limits.pausedReportMs` while the transport is not being read. */
  readonly onStillPaused?: () => void;
  /** Must close the connection without waiting for the client. */
  readonly onStalled: (reason: string) => void;
};

/** Connects a transport with requests `R` and responses `A` to the memory account. */
export class FlowControl<R, A> {
  readonly memory: ClientMemory;
  readonly requests: RequestReader<R>;
  readonly responses: ResponseWriter<A>;
  readonly #deps: FlowControlDeps<R, A>;
  readonly #partialMessage: PartialMessage;
  readonly #partialMessageTimeout: MessageTimeout;
  #receivedChunkCount = 0;
  #isPaused = false;
  #stillPausedReportTimer: Timer | null = null;

  constructor(deps: FlowControlDeps<R, A>) {
    const { account, clock, onStalled, requests, responses, wire } = deps;
    this.#deps = deps;
    const memory = account.open({
      address: wire.address,
      getReadProgress: () =>
        wire.unsentBytes === 0 ? null : (wire.readProgress ?? wire.unsentBytes),
      getSendProgress: () =>
        this.#partialMessageTimeout.awaitedMessageReceivedBytes === null
          ? null
          : this.#receivedChunkCount,
      onStalled,
    });
    this.memory = memory;
    this.responses = new ResponseWriter({
      wire,
      clock,
      share: memory.responses,
      write: responses.write,
      onException: responses.onException,
      onDrained: () => {
        this.requests.wake();
        responses.onDrained();
      },
    });
    this.requests = new RequestReader({
      clock,
      memory,
      onBlockedChanged: this.#updatePause,
      ...requests,
      canHandleRequest: () => this.responses.acceptsSmallResponses && requests.canHandleRequest(),
    });
    this.#partialMessage = new PartialMessage(memory.input, this.#updatePause);
    this.#partialMessageTimeout = new MessageTimeout({
      clock,
      timeoutMs: deps.messageTimeoutMs,
      isPaused: () => this.#isPaused,
      dropConnection: (reason) => {
        account.logStalled(wire.address, memory.input.usedBytes, reason);
        onStalled(reason);
      },
    });
  }

  /**
   * Call after each chunk with the size of the incomplete message. `isNew` is true if the chunk
   * completed the previous one.
   */
  setPartialBytes(bytes: number, isNew: boolean): void {
    if (this.requests.isClosed) return;
    this.#receivedChunkCount += 1;
    this.#partialMessageTimeout.setBufferedBytes(bytes, isNew);
    if (isNew) this.#partialMessage.release();
    if (bytes > 0) this.#partialMessage.growTo(bytes);
    this.#updatePause();
  }

  stopReading(): void {
    this.requests.close();
    this.#partialMessageTimeout.close();
    this.#deps.wire.pause();
  }

  /** Discards requests and responses from now on. Buffered bytes count until `close`. */
  end(): void {
    this.requests.close();
    this.responses.end();
    this.#partialMessageTimeout.close();
    // A paused transport would never notice that the client has closed its side.
    this.#deps.wire.resume();
  }

  /** Call once the transport has closed. */
  close(): void {
    this.requests.close();
    this.responses.close();
    this.#partialMessageTimeout.close();
    this.#stillPausedReportTimer?.cancel();
    this.memory.close();
  }

  readonly #updatePause = (): void => {
    const shouldPause = this.requests.isBlocked || this.#partialMessage.isWaitingForMemory;
    if (shouldPause === this.#isPaused || this.requests.isClosed) return;
    this.#isPaused = shouldPause;
    if (shouldPause) {
      this.#deps.wire.pause();
      this.#startPauseTimer();
    } else {
      this.#partialMessageTimeout.restart();
      this.#deps.wire.resume();
    }
  };

  #startPauseTimer(): void {
    const { clock, onStillPaused } = this.#deps;
    if (onStillPaused === undefined) return;
    this.#stillPausedReportTimer ??= clock.after(limits.pausedReportMs, () => {
      this.#stillPausedReportTimer = null;
      if (!this.#isPaused || this.requests.isClosed) return;
      onStillPaused();
      this.#startPauseTimer();
    });
  }
}
