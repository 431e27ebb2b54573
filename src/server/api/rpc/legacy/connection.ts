import { type InternalErrors, limits } from '../../../../base/index.ts';
import type { Clock, Logger } from '../../../../io/interfaces/index.ts';
import {
  DoozerFramer,
  type DoozerResponse,
  decodeDoozerRequest,
  encodeDoozerResponses,
} from '../../../../protocol/legacy/index.ts';
import { RequestQueue } from '../common/request-queue.ts';
import { ResponseQueue, type Unsent } from '../common/response-queue.ts';
import { HalfFrame, type Unfinished } from '../common/unfinished.ts';
import type { Connection, Use, Wire } from '../connections.ts';
import { closeCodes } from '../native/connection.ts';
import type { Server } from '../server.ts';
import type { DoozerSession } from './session.ts';

export type DoozerConnectionParts = {
  readonly server: Pick<Server, 'openDoozer' | 'errors'>;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Overrides the default limit in tests. */
  readonly unsentBytesMax?: number | undefined;
  /** Both budgets are shared by all connections. */
  readonly unsent: Unsent;
  readonly unfinished: Unfinished;
};

/** Handles framing and flow control for a legacy client's connection. */
export class DoozerConnection implements Connection {
  readonly #wire: Wire;
  readonly #logger: Logger;
  readonly #errors: InternalErrors;
  readonly #framer = new DoozerFramer();
  readonly #session: DoozerSession;
  readonly #responses: ResponseQueue<DoozerResponse>;
  readonly #requests: RequestQueue<Uint8Array>;
  readonly #half: HalfFrame;
  #isFinished = false;

  constructor(parts: DoozerConnectionParts, wire: Wire) {
    this.#wire = wire;
    this.#logger = parts.logger;
    this.#errors = parts.server.errors;
    this.#session = parts.server.openDoozer(
      {
        answer: (response, pinBytes) => {
          this.#responses.put(response, pinBytes);
          if (this.#isFinished) this.#endSoon();
        },
        drop: (reason) => this.#drop(reason),
        waiting: () => {
          if (this.#isFinished) this.#endSoon();
        },
      },
      () => this.#requests.goOn(),
      wire.address,
    );
    this.#responses = new ResponseQueue<DoozerResponse>({
      wire,
      write: (responses, first, room) => writeFrames(wire, responses, first, room),
      unsentBytesMax: parts.unsentBytesMax ?? limits.unsentBytesMax,
      all: parts.unsent,
      drained: () => this.#requests.goOn(),
      overrun: () => this.#drop('the client is not reading its responses'),
      threw: (error) => this.#threw(error),
    });
    this.#requests = new RequestQueue<Uint8Array>({
      clock: parts.clock,
      handle: (frame) => this.#handle(frame),
      mayTake: () => !this.#session.client.full && this.#responses.room,
      pause: () => wire.pause(),
      resume: () => {
        this.#half.again();
        wire.resume();
      },
    });
    this.#half = new HalfFrame(parts.unfinished, {
      paused: wire.isPaused,
      drop: (reason) => this.#drop(reason),
    });
  }

  get use(): Use {
    const { client } = this.#session;
    const { unsentBytes } = this.#responses;
    return { protocol: 'doozer', client, program: '', requests: client.asked, unsentBytes };
  }

  received(chunk: Uint8Array): void {
    if (this.#requests.closed) return;
    try {
      const frames = this.#framer.push(chunk);
      this.#half.holds(this.#framer.held, frames.length > 0);
      this.#requests.offer(frames);
      if (this.#framer.broken !== null) this.#drop(this.#framer.broken);
    } catch (error) {
      this.#threw(error);
    }
  }

  /**
   * Handles a half-close, which some clients send after their last request. Pending responses are
   * still sent, but an open WAIT does not keep the connection alive.
   */
  finished(): void {
    this.#isFinished = true;
    this.#endSoon();
  }

  /** Uses a microtask so that the responses of the current iteration are written first. */
  #endSoon(): void {
    void Promise.resolve().then(() => {
      const isAnswered = this.#session.client.requests === 0 && this.#responses.waiting === 0;
      const isDone = isAnswered && this.#requests.isEmpty;
      if (isDone && !this.#requests.closed) this.end();
    });
  }

  get idle(): boolean {
    return this.#session.client.requests === 0 && this.#responses.empty;
  }

  quiesce(): void {
    this.#requests.close();
    this.#wire.pause();
  }

  /** Ends all waits and closes after flushing buffered output. */
  end(): void {
    this.closed();
    // Read and discard further input; otherwise the client's close would go unnoticed.
    this.#wire.resume();
    this.#wire.close(closeCodes.goingAway, 'the node is shutting down');
  }

  drained(): void {
    this.#responses.drained();
    if (this.#isFinished) this.#endSoon();
  }

  closed(): void {
    this.#half.close();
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
      this.#threw(error);
    }
    // The last request may be a WAIT, which produces no response yet.
    if (this.#isFinished) this.#endSoon();
  }

  /** No tag is known to respond to, so the connection is closed. */
  #threw(error: unknown): void {
    this.#errors.report('doozer', error, 'connection');
    this.#drop('internal error');
  }

  /** Closes without a response, as the original doozerd does. Unsent responses are lost. */
  #drop(reason: string): void {
    this.#logger.debug({ reason }, 'doozer connection closed');
    this.#half.close();
    this.#requests.close();
    this.#responses.close();
    this.#wire.cut();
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
  room: number,
): number {
  const { bytes, count } = encodeDoozerResponses(responses, first, room);
  wire.send(bytes);
  return count;
}
