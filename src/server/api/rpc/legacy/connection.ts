import { type InternalErrors, limits } from '../../../../base/index.ts';
import type { Clock, Logger } from '../../../../io/interfaces/index.ts';
import {
  DoozerFramer,
  type DoozerResponse,
  decodeDoozerRequest,
  encodeDoozerResponses,
} from '../../../../protocol/legacy/index.ts';
import { PartialFrame, type PartialFrameBudget } from '../common/partial-frames.ts';
import { RequestQueue } from '../common/request-queue.ts';
import { ResponseQueue, type UnsentBudget } from '../common/response-queue.ts';
import type { Connection, ConnectionUsage, Wire } from '../connections.ts';
import { closeCodes } from '../native/connection.ts';
import type { Server } from '../server.ts';
import type { LegacySession } from './session.ts';

export type LegacyConnectionDeps = {
  readonly server: Pick<Server, 'openLegacySession' | 'errors'>;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Overrides the default limit in tests. */
  readonly unsentBytesMax?: number | undefined;
  /**
   * The budget for unsent response bytes. Like the budget for partial frames, it is shared by all
   * connections.
   */
  readonly unsentBudget: UnsentBudget;
  readonly partialFrameBudget: PartialFrameBudget;
};

/** Handles framing and flow control for a legacy client's connection. */
export class LegacyConnection implements Connection {
  readonly #wire: Wire;
  readonly #logger: Logger;
  readonly #errors: InternalErrors;
  readonly #framer = new DoozerFramer();
  readonly #session: LegacySession;
  readonly #responses: ResponseQueue<DoozerResponse>;
  readonly #requests: RequestQueue<Uint8Array>;
  readonly #partialFrame: PartialFrame;
  #isHalfClosed = false;

  constructor(deps: LegacyConnectionDeps, wire: Wire) {
    this.#wire = wire;
    this.#logger = deps.logger;
    this.#errors = deps.server.errors;
    this.#session = deps.server.openLegacySession(
      {
        sendResponse: (response, pinBytes) => {
          this.#responses.enqueue(response, pinBytes);
          if (this.#isHalfClosed) this.#endSoonIfAllAnswered();
        },
        dropConnection: (reason) => this.#drop(reason),
        onWaitStarted: () => {
          if (this.#isHalfClosed) this.#endSoonIfAllAnswered();
        },
      },
      () => this.#requests.wake(),
      wire.address,
    );
    this.#responses = new ResponseQueue<DoozerResponse>({
      wire,
      write: (responses, first, bytesMax) => writeFrames(wire, responses, first, bytesMax),
      unsentBytesMax: deps.unsentBytesMax ?? limits.unsentBytesMax,
      sharedBudget: deps.unsentBudget,
      onDrained: () => this.#requests.wake(),
      onOverrun: () => this.#drop('the client is not reading its responses'),
      onException: (error) => this.#onException(error),
    });
    this.#requests = new RequestQueue<Uint8Array>({
      clock: deps.clock,
      handle: (frame) => this.#handle(frame),
      canHandleRequest: () => !this.#session.client.isAtCapacity && this.#responses.hasCapacity,
      pauseReading: () => wire.pause(),
      resumeReading: () => {
        this.#partialFrame.restartTimeout();
        wire.resume();
      },
    });
    this.#partialFrame = new PartialFrame(deps.partialFrameBudget, {
      isPaused: wire.isPaused,
      dropConnection: (reason) => this.#drop(reason),
    });
  }

  get usage(): ConnectionUsage {
    const { client } = this.#session;
    const { unsentBytes } = this.#responses;
    return {
      protocol: 'doozer',
      client,
      program: '',
      requestCount: client.requestCount,
      unsentBytes,
    };
  }

  onData(chunk: Uint8Array): void {
    if (this.#requests.isClosed) return;
    try {
      const frames = this.#framer.push(chunk);
      this.#partialFrame.setBufferedBytes(this.#framer.allocatedBytes, frames.length > 0);
      this.#requests.enqueue(frames);
      if (this.#framer.error !== null) this.#drop(this.#framer.error);
    } catch (error) {
      this.#onException(error);
    }
  }

  /**
   * Handles a half-close, which some clients send after their last request. Pending responses are
   * still sent, but an open WAIT does not keep the connection alive.
   */
  onHalfClosed(): void {
    this.#isHalfClosed = true;
    this.#endSoonIfAllAnswered();
  }

  /** Uses a microtask so that the responses of the current iteration are written first. */
  #endSoonIfAllAnswered(): void {
    void Promise.resolve().then(() => {
      const isAnswered =
        this.#session.client.pendingRequestCount === 0 && this.#responses.queuedCount === 0;
      const isDone = isAnswered && this.#requests.isEmpty;
      if (isDone && !this.#requests.isClosed) this.end();
    });
  }

  get isIdle(): boolean {
    return this.#session.client.pendingRequestCount === 0 && this.#responses.isEmpty;
  }

  stopReadingRequests(): void {
    this.#requests.close();
    this.#wire.pause();
  }

  /** Ends all waits and closes after flushing buffered output. */
  end(): void {
    this.onClosed();
    // Read and discard further input; otherwise the client's close would go unnoticed.
    this.#wire.resume();
    this.#wire.close(closeCodes.goingAway, 'the node is shutting down');
  }

  onDrained(): void {
    this.#responses.onDrained();
    if (this.#isHalfClosed) this.#endSoonIfAllAnswered();
  }

  onClosed(): void {
    this.#partialFrame.close();
    this.#requests.close();
    this.#responses.close();
    this.#session.close();
  }

  #handle(frame: Uint8Array): void {
    try {
      const request = decodeDoozerRequest(frame);
      if (request === null) this.#drop('cannot decode a request');
      else this.#session.handle(request);
    } catch (error) {
      this.#onException(error);
    }
    // The last request may be a WAIT, which produces no response yet.
    if (this.#isHalfClosed) this.#endSoonIfAllAnswered();
  }

  /**
   * Closes the connection after an exception, because there is no request tag to send an error
   * response to.
   */
  #onException(error: unknown): void {
    this.#errors.report('doozer', error, 'connection');
    this.#drop('internal error');
  }

  /** Closes without a response, as the original doozerd does. Unsent responses are lost. */
  #drop(reason: string): void {
    this.#logger.debug({ reason }, 'doozer connection closed');
    this.#partialFrame.close();
    this.#requests.close();
    this.#responses.close();
    this.#wire.destroy();
  }
}

/**
 * Sends whole frames in a single write. Some legacy clients read the header and the body with one
 * `recv` each, so a frame must not be split, and one system call per frame would cost more than
 * encoding it.
 */
function writeFrames(
  wire: Wire,
  responses: readonly DoozerResponse[],
  first: number,
  bytesMax: number,
): number {
  const { bytes, count } = encodeDoozerResponses(responses, first, bytesMax);
  wire.send(bytes);
  return count;
}
