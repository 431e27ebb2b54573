import { type InternalErrors, limits, programName } from '../../../../base/index.ts';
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
import type { EtcdConnection } from '../index.ts';
import { GrpcCall } from './call.ts';
import { type GrpcWire, Output } from './output.ts';

export type { GrpcWire };

export type GrpcAdapterDeps = {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly errors: InternalErrors;
  readonly unsent: UnsentBudget;
  readonly unfinished: PartialFrameBudget;
};

/** One gRPC client connection. The owner of the transport forwards its events to these methods. */
export class GrpcAdapter implements Connection {
  readonly #deps: GrpcAdapterDeps;
  readonly #wire: GrpcWire;
  readonly #etcd: EtcdConnection;
  readonly #refusal: EtcdError | null;
  readonly #http2: GrpcConnection;
  readonly #output: Output;
  readonly #chunks: RequestQueue<Uint8Array>;
  readonly #partial: PartialFrame;
  /** Closes a connection that does not complete its handshake, or stays after an error. */
  #deadline: Timer | null;
  #program: string | null = null;
  #requestCount = 0;

  /** With a `refusal`, every call fails with it, and the connection closes soon. */
  constructor(
    deps: GrpcAdapterDeps,
    wire: GrpcWire,
    etcd: EtcdConnection,
    refusal: EtcdError | null = null,
  ) {
    const { clock, unfinished, unsent } = deps;
    this.#deps = deps;
    this.#wire = wire;
    this.#etcd = etcd;
    this.#refusal = refusal;
    const http2 = new GrpcConnection({ open: this.#open, wake: () => this.#output.schedule() });
    this.#http2 = http2;
    this.#output = new Output({ http2, wire, clock, unsent, drop: this.#drop, threw: this.#threw });
    // The queue only shares the event loop fairly. Backpressure on the whole connection would also
    // block the WINDOW_UPDATE frames that release its responses.
    const { pause, resume } = wire;
    const handle = this.#receive;
    this.#chunks = new RequestQueue({ clock, handle, mayTake: () => true, pause, resume });
    const paused = () => http2.hasPausedStream;
    this.#partial = new PartialFrame(unfinished, { paused, drop: this.#drop });
    this.#deadline =
      refusal === null
        ? clock.after(limits.httpIdleTimeoutMs, () => {
            this.#deadline = null;
            if (!http2.isEstablished) this.#drop('the HTTP/2 handshake timed out');
          })
        : clock.after(limits.closeGraceMs, () => this.#drop(refusal.message));
  }

  get use(): ConnectionUsage {
    const { client } = this.#etcd;
    const requests = this.#requestCount;
    const { unsentBytes } = this.#output;
    return { protocol: 'etcd', client, program: this.#program ?? '', requests, unsentBytes };
  }

  get idle(): boolean {
    return this.#etcd.idle && this.#output.unsentBytes === 0;
  }

  received(bytes: Uint8Array): void {
    this.#chunks.offer([bytes]);
  }

  drained(): void {
    this.#output.schedule();
  }

  quiesce(): void {
    this.#etcd.quiesce();
    this.#http2.shutdown();
  }

  end(): void {
    this.#etcd.end();
  }

  closed(): void {
    this.#deadline?.cancel();
    this.#chunks.close();
    this.#output.close();
    this.#partial.close();
    this.#etcd.closed();
    this.#http2.close();
  }

  readonly #receive = (chunk: Uint8Array): void => {
    const http2 = this.#http2;
    const completedBefore = http2.completedCount;
    try {
      http2.receive(chunk);
    } catch (error) {
      return this.#threw(error);
    }
    if (this.#chunks.closed) return;
    this.#partial.update(http2.partialBytes, http2.completedCount !== completedBefore);
    if (http2.hasOnlyPingAck) this.#output.delayPingAck();
    const { error } = http2;
    if (error === null) return;
    // The client gets a moment to read the GOAWAY frame, which names its violation.
    this.#logClose(error);
    this.#chunks.close();
    this.#deadline?.cancel();
    this.#deadline = this.#deps.clock.after(limits.closeGraceMs, this.#wire.cut);
  };

  readonly #open = (stream: GrpcStream, head: CallHead): GrpcCall | null => {
    this.#requestCount += 1;
    this.#program ??= programName(head.header('user-agent') ?? '');
    const overload = this.#output.isCongested ? etcdErrors.tooManyRequests : null;
    const found = this.#refusal ?? overload ?? findMethod(head.path);
    if ('path' in found) return new GrpcCall(found, head, stream, this.#output, this.#etcd);
    stream.end(found.code, found.message);
    return null;
  };

  /** Closes the transport. It may run inside a call, so the calls end only later, in `closed`. */
  readonly #drop = (reason: string): void => {
    this.#logClose(reason);
    this.#chunks.close();
    this.#output.close();
    this.#partial.close();
    this.#wire.cut();
  };

  readonly #threw = (error: unknown): void => {
    this.#deps.errors.report('etcd', error, 'connection');
    this.#drop('internal error');
  };

  #logClose(reason: string): void {
    const from = this.#wire.address ?? null;
    this.#deps.logger.debug({ from, reason }, 'closing a gRPC connection');
  }
}
