import { type InternalErrors, limits, sanitiseProgramName } from '../../../../base/index.ts';
import type { Clock, Logger, Timer } from '../../../../io/interfaces/index.ts';
import { type EtcdError, etcdErrors, findMethod } from '../../../../protocol/etcd/index.ts';
import {
  type CallHead,
  GrpcConnection,
  type GrpcStream,
  type HttpStream,
  type StreamHandler,
} from '../../../../protocol/http2/index.ts';
import {
  type ClientMemory,
  type Connection,
  type ConnectionUsage,
  type MemoryAccount,
  MessageTimeout,
} from '../../rpc/index.ts';
import type { CallDispatcher } from '../index.ts';
import { ChunkQueue } from './chunk-queue.ts';
import { ConnectionMemory } from './connection-memory.ts';
import type { Http2StreamDeps } from './http2-message-stream.ts';
import { GrpcMessageStream } from './message-stream.ts';
import { type GrpcWire, GrpcWriter } from './writer.ts';

export type { GrpcWire };

export type GrpcTransportDeps = {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly errors: InternalErrors;
  readonly account: MemoryAccount;
  /** Serves the connection's requests other than gRPC, even if it has a refusal. */
  readonly serveHttp?: (
    stream: HttpStream,
    head: CallHead,
    deps: Http2StreamDeps,
  ) => StreamHandler | null;
};

/** Serves gRPC on one socket, whose owner forwards its events to these methods. */
export class GrpcTransport implements Connection {
  readonly #deps: GrpcTransportDeps;
  readonly #wire: GrpcWire;
  readonly #dispatcher: CallDispatcher;
  readonly #refusal: EtcdError | null;
  readonly #http2: GrpcConnection;
  readonly #writer: GrpcWriter;
  readonly #receivedChunks: ChunkQueue;
  readonly #messageTimeout: MessageTimeout;
  readonly #memory: ConnectionMemory;
  readonly #streamDeps: Http2StreamDeps;
  /** Closes a connection that does not complete its handshake, or stays after an error. */
  #closeTimer: Timer | null;
  #clientProgramName: string | null = null;
  #requestCount = 0;
  #nonGrpcRequestCount = 0;

  /** With a `refusal`, every call fails with it, and the connection closes soon. */
  constructor(
    deps: GrpcTransportDeps,
    wire: GrpcWire,
    createDispatcher: (memory: ClientMemory) => CallDispatcher,
    refusal: EtcdError | null = null,
  ) {
    const { account, clock } = deps;
    this.#deps = deps;
    this.#wire = wire;
    this.#refusal = refusal;
    const http2 = new GrpcConnection({
      getMessageBytesMax: (): number => this.#dispatcher.context.messageBytesMax.grpc,
      onCall: this.#openStream,
      onHttpRequest: deps.serveHttp && this.#openHttpStream,
      scheduleFlush: () => this.#writer.scheduleWrite(),
      mayBufferOutput: (): boolean => !this.#memory.shares.responses.isShareOrPoolFull,
    });
    this.#http2 = http2;
    const memory = new ConnectionMemory({
      ...{ account, clock, http2, wire },
      getAdmittedCallCount: () => this.#dispatcher.admittedCallCount,
      disconnect: this.#disconnect,
    });
    const onException = this.#onException;
    this.#memory = memory;
    this.#dispatcher = createDispatcher(memory.shares);
    this.#streamDeps = { dispatcher: this.#dispatcher, memory, onException };
    this.#writer = new GrpcWriter({ http2, wire, clock, memory, onException });
    // The queue only shares the event loop fairly. Backpressure on the whole connection would also
    // block the WINDOW_UPDATE frames that release its responses.
    const { pause: pauseReading, resume: resumeReading } = wire;
    const handle = this.#parseChunk;
    this.#receivedChunks = new ChunkQueue({ clock, handle, pauseReading, resumeReading });
    const isPaused = () =>
      http2.bufferedInputBytes === 0 || (http2.hasPausedStream && http2.getSendProgress() === null);
    this.#messageTimeout = new MessageTimeout({
      clock,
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
      protocol:
        requestCount > 0 && requestCount === this.#nonGrpcRequestCount ? 'etcd-json' : 'etcd',
      client,
      program: this.#clientProgramName ?? '',
      requestCount,
      unsentBytes,
    };
  }

  get isIdle(): boolean {
    return (
      !this.#http2.awaitsShutdownAck &&
      this.#dispatcher.hasOnlyLongLivedCalls &&
      this.#writer.unsentBytes === 0
    );
  }

  onData(bytes: Uint8Array): void {
    this.#receivedChunks.push(bytes);
  }

  onDrained(): void {
    this.#memory.sendBuffer.update();
    this.#writer.scheduleWrite();
  }

  /** Calls that the client starts before it sees the GOAWAY are still served. */
  stopReadingRequests(): void {
    this.#http2.shutdown();
  }

  end(): void {
    this.#dispatcher.endAllCalls();
  }

  onClosed(): void {
    this.#closeTimer?.cancel();
    this.#receivedChunks.close();
    this.#writer.close();
    this.#messageTimeout.close();
    this.#dispatcher.close();
    this.#http2.close();
    this.#memory.close();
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
    this.#memory.update();
    this.#messageTimeout.setBufferedBytes(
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
    this.#countRequest(head);
    const overload = this.#memory.isInputOverdrawn ? etcdErrors.tooManyRequests : null;
    const found = findMethod(head.path);
    const methodOrError = this.#refusal ?? overload ?? found;
    if (!('path' in methodOrError)) {
      if ('path' in found) this.#dispatcher.context.stats.recordRejection(found, methodOrError);
      // A status would keep the stream until the client reads it.
      if (overload !== null && this.#wire.isSendBufferFull) stream.refuse();
      else stream.end(methodOrError.code, methodOrError.message);
      return null;
    }
    return new GrpcMessageStream(methodOrError, stream, this.#streamDeps).openCall(
      head.header('token') ?? head.header('authorization') ?? '',
      head.header('hasleader') === 'true',
      head.timeoutMs,
    );
  };

  readonly #openHttpStream = (stream: HttpStream, head: CallHead): StreamHandler | null => {
    const { clock, serveHttp } = this.#deps;
    this.#countRequest(head);
    if (++this.#nonGrpcRequestCount === 1 && this.#refusal !== null) {
      // Probes work without a certificate and on a full node. Their clients must not reuse the connection.
      this.#http2.shutdown();
      this.#closeTimer?.cancel();
      this.#closeTimer = clock.after(limits.httpIdleTimeoutMs, this.#wire.destroy);
    }
    if (serveHttp && !this.#memory.isInputOverdrawn)
      return serveHttp(stream, head, this.#streamDeps);
    stream.refuse();
    return null;
  };

  #countRequest(head: CallHead): void {
    this.#requestCount += 1;
    this.#clientProgramName ??= sanitiseProgramName(head.header('user-agent') ?? '');
  }

  /** Closes the socket. It may run inside a call, so the calls end only later, in `onClosed`. */
  readonly #disconnect = (reason: string): void => {
    this.#logClose(reason);
    this.#receivedChunks.close();
    this.#writer.close();
    this.#messageTimeout.close();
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
