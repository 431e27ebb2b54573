import { type InternalErrors, limits, sanitiseProgramName } from '../../../../base/index.ts';
import type { Clock, Logger, Timer } from '../../../../io/interfaces/index.ts';
import { type EtcdError, etcdErrors, findMethod } from '../../../../protocol/etcd/index.ts';
import {
  type CallHead,
  GrpcConnection,
  type GrpcStream,
} from '../../../../protocol/http2/index.ts';
import {
  type Connection,
  type ConnectionUsage,
  PartialFrame,
  type PartialFrameBudget,
  RequestQueue,
  type UnsentBudget,
} from '../../rpc/index.ts';
import type { CallDispatcher } from '../index.ts';
import { GrpcMessageStream } from './message-stream.ts';
import { type GrpcWire, GrpcWriter } from './writer.ts';

export type { GrpcWire };

export type GrpcTransportDeps = {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly errors: InternalErrors;
  readonly unsentBudget: UnsentBudget;
  readonly partialFrameBudget: PartialFrameBudget;
};

/** Serves gRPC on one socket, whose owner forwards its events to these methods. */
export class GrpcTransport implements Connection {
  readonly #deps: GrpcTransportDeps;
  readonly #wire: GrpcWire;
  readonly #dispatcher: CallDispatcher;
  readonly #refusal: EtcdError | null;
  readonly #http2: GrpcConnection;
  readonly #writer: GrpcWriter;
  readonly #receivedChunks: RequestQueue<Uint8Array>;
  readonly #partialFrame: PartialFrame;
  /** Closes a connection that does not complete its handshake, or stays after an error. */
  #closeTimer: Timer | null;
  #program: string | null = null;
  #requestCount = 0;

  /** With a `refusal`, every call fails with it, and the connection closes soon. */
  constructor(
    deps: GrpcTransportDeps,
    wire: GrpcWire,
    dispatcher: CallDispatcher,
    refusal: EtcdError | null = null,
  ) {
    const { clock, partialFrameBudget, unsentBudget } = deps;
    this.#deps = deps;
    this.#wire = wire;
    this.#dispatcher = dispatcher;
    this.#refusal = refusal;
    const http2 = new GrpcConnection({
      onCall: this.#openStream,
      scheduleFlush: () => this.#writer.scheduleWrite(),
    });
    this.#http2 = http2;
    this.#writer = new GrpcWriter({
      http2,
      wire,
      clock,
      unsent: unsentBudget,
      disconnect: this.#disconnect,
      onException: this.#onException,
    });
    // The queue only shares the event loop fairly. Backpressure on the whole connection would also
    // block the WINDOW_UPDATE frames that release its responses.
    const { pause: pauseReading, resume: resumeReading } = wire;
    const handle = this.#parseChunk;
    this.#receivedChunks = new RequestQueue({
      clock,
      handle,
      canHandleRequest: () => true,
      pauseReading,
      resumeReading,
    });
    const isPaused = () => http2.hasPausedStream;
    this.#partialFrame = new PartialFrame(partialFrameBudget, {
      isPaused,
      dropConnection: this.#disconnect,
    });
    this.#closeTimer =
      refusal === null
        ? clock.after(limits.httpIdleTimeoutMs, () => {
            this.#closeTimer = null;
            if (!http2.isEstablished) this.#disconnect('the HTTP/2 handshake timed out');
          })
        : clock.after(limits.closeGraceMs, () => this.#disconnect(refusal.message));
  }

  get usage(): ConnectionUsage {
    const client = this.#dispatcher.latestClient;
    const requestCount = this.#requestCount;
    const { unsentBytes } = this.#writer;
    return {
      protocol: 'etcd',
      client,
      program: this.#program ?? '',
      requestCount,
      unsentBytes,
    };
  }

  get isIdle(): boolean {
    return this.#dispatcher.isIdle && this.#writer.unsentBytes === 0;
  }

  onData(bytes: Uint8Array): void {
    this.#receivedChunks.enqueue([bytes]);
  }

  onDrained(): void {
    this.#writer.scheduleWrite();
  }

  stopReadingRequests(): void {
    this.#dispatcher.rejectNewCalls();
    this.#http2.shutdown();
  }

  end(): void {
    this.#dispatcher.endAllCalls();
  }

  onClosed(): void {
    this.#closeTimer?.cancel();
    this.#receivedChunks.close();
    this.#writer.close();
    this.#partialFrame.close();
    this.#dispatcher.close();
    this.#http2.close();
  }

  readonly #parseChunk = (chunk: Uint8Array): void => {
    const http2 = this.#http2;
    const completedBefore = http2.completedMessageAndHeaderCount;
    try {
      http2.receive(chunk);
    } catch (error) {
      return this.#onException(error);
    }
    if (this.#receivedChunks.isClosed) return;
    this.#partialFrame.setBufferedBytes(
      http2.bufferedInputBytes,
      http2.completedMessageAndHeaderCount !== completedBefore,
    );
    if (http2.hasOnlyPingAck) this.#writer.delayPingAck();
    const { error } = http2;
    if (error === null) return;
    // The client gets a moment to read the GOAWAY frame, which names its violation.
    this.#logClose(error);
    this.#receivedChunks.close();
    this.#closeTimer?.cancel();
    this.#closeTimer = this.#deps.clock.after(limits.closeGraceMs, this.#wire.destroy);
  };

  readonly #openStream = (stream: GrpcStream, head: CallHead): GrpcMessageStream | null => {
    this.#requestCount += 1;
    this.#program ??= sanitiseProgramName(head.header('user-agent') ?? '');
    const overload = this.#writer.isCongested ? etcdErrors.tooManyRequests : null;
    const methodOrError = this.#refusal ?? overload ?? findMethod(head.path);
    if (!('path' in methodOrError)) {
      stream.end(methodOrError.code, methodOrError.message);
      return null;
    }
    return new GrpcMessageStream(methodOrError, head, stream, this.#writer, this.#dispatcher);
  };

  /** Closes the socket. It may run inside a call, so the calls end only later, in `onClosed`. */
  readonly #disconnect = (reason: string): void => {
    this.#logClose(reason);
    this.#receivedChunks.close();
    this.#writer.close();
    this.#partialFrame.close();
    this.#wire.destroy();
  };

  readonly #onException = (error: unknown): void => {
    this.#deps.errors.report('etcd', error, 'connection');
    this.#disconnect('internal error');
  };

  #logClose(reason: string): void {
    const from = this.#wire.address ?? null;
    this.#deps.logger.debug({ from, reason }, 'closing a gRPC connection');
  }
}
