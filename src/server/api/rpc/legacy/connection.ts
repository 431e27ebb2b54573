import { type InternalErrors, limits } from '../../../../base/index.ts';
import type { Clock, Logger } from '../../../../io/interfaces/index.ts';
import {
  DoozerFramer,
  type DoozerRequest,
  type DoozerResponse,
  decodeDoozerRequest,
  encodeDoozerResponses,
} from '../../../../protocol/legacy/index.ts';
import type { Connection, ConnectionUsage, Wire } from '../connections.ts';
import { FlowControl } from '../flow/flow-control.ts';
import { closeCodes } from '../native/connection.ts';
import type { Server } from '../server.ts';
import { estimateResponse } from './answers.ts';
import type { LegacySession } from './session.ts';

export type LegacyConnectionDeps = {
  readonly server: Pick<Server, 'openLegacySession' | 'errors' | 'memory'>;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Overrides the default limit in tests. */
  readonly partialMessageTimeoutMs?: number | undefined;
};

/** Handles framing and flow control for a legacy client's connection. */
export class LegacyConnection implements Connection {
  readonly #wire: Wire;
  readonly #logger: Logger;
  readonly #errors: InternalErrors;
  readonly #framer = new DoozerFramer();
  readonly #session: LegacySession;
  readonly #flow: FlowControl<DoozerRequest, DoozerResponse>;
  #isHalfClosed = false;

  constructor(deps: LegacyConnectionDeps, wire: Wire) {
    this.#wire = wire;
    this.#logger = deps.logger;
    this.#errors = deps.server.errors;
    this.#flow = new FlowControl<DoozerRequest, DoozerResponse>({
      account: deps.server.memory,
      clock: deps.clock,
      wire,
      requests: {
        decode: (chunk) => this.#decode(chunk),
        getAdmissionBytes: (request) => this.#session.estimateRequest(request),
        handle: (request) => this.#handle(request),
        // The protocol has no keep-alives, so later requests can wait in the socket for a delayed write.
        canHandleRequest: () =>
          !(this.#session.client.isAtCapacity || this.#session.client.hasDelayedWrites),
        onError: (error) => this.#onException(error),
      },
      responses: {
        write: (responses, first) => writeFrames(wire, responses, first),
        onDrained: () => this.#session.responseGate.onDrained(),
        onException: (error) => this.#onException(error),
      },
      messageTimeoutMs: deps.partialMessageTimeoutMs,
      onStalled: (reason) => this.#drop(reason),
    });
    this.#session = deps.server.openLegacySession(
      {
        sendResponse: (response) => {
          this.#flow.responses.enqueue(response, estimateResponse(response));
          if (this.#isHalfClosed) this.#endSoonIfAllAnswered();
        },
        hasCapacity: () => this.#flow.responses.hasCapacity,
        dropConnection: (reason) => this.#drop(reason),
        onWaitStarted: () => {
          if (this.#isHalfClosed) this.#endSoonIfAllAnswered();
        },
      },
      () => this.#flow.requests.wake(),
      wire.address,
      this.#flow.memory,
    );
  }

  get usage(): ConnectionUsage {
    const { client } = this.#session;
    const { unsentBytes } = this.#flow.responses;
    return {
      protocol: 'doozer',
      client,
      program: '',
      requestCount: client.receivedRequestCount,
      unsentBytes,
    };
  }

  onData(chunk: Uint8Array): void {
    this.#flow.requests.push(chunk);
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
        this.#session.client.pendingRequestCount === 0 && this.#flow.responses.isFlushed;
      const isDone = isAnswered && this.#flow.requests.isEmpty;
      if (isDone && !this.#flow.requests.isClosed) this.end();
    });
  }

  get isIdle(): boolean {
    return this.#session.client.pendingRequestCount === 0 && this.#flow.responses.unsentBytes === 0;
  }

  stopReadingRequests(): void {
    this.#flow.stopReading();
  }

  /** Ends all waits and closes after flushing buffered output. */
  end(): void {
    this.#flow.end();
    this.#session.close();
    this.#wire.close(closeCodes.goingAway, 'the node is shutting down');
  }

  onDrained(): void {
    this.#flow.responses.onDrained();
    if (this.#isHalfClosed) this.#endSoonIfAllAnswered();
  }

  onClosed(): void {
    this.#flow.close();
    this.#session.close();
  }

  #decode(chunk: Uint8Array): () => DoozerRequest | null {
    const framer = this.#framer;
    const nextFrame = framer.pushLazily(chunk);
    let hasCompletedFrame = false;
    return () => {
      const frame = nextFrame();
      if (frame === null) {
        if (framer.error !== null) this.#drop(framer.error);
        else this.#flow.setPartialBytes(framer.allocatedBytes, hasCompletedFrame);
        return null;
      }
      hasCompletedFrame = true;
      const request = decodeDoozerRequest(frame);
      if (request === null) this.#drop('cannot decode a request');
      return request;
    };
  }

  #handle(request: DoozerRequest): void {
    this.#session.handle(request);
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
    this.#flow.end();
    this.#wire.destroy();
  }
}

/**
 * Sends whole frames in a single write. Some legacy clients read the header and the body with one
 * `recv` each, so a frame must not be split, and one system call per frame would cost more than
 * encoding it.
 */
function writeFrames(wire: Wire, responses: readonly DoozerResponse[], first: number): number {
  const { bytes, count } = encodeDoozerResponses(responses, first, limits.batchBytesMax);
  wire.send(bytes);
  return count;
}
