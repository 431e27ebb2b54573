import type { Clock, Timer } from '../../../../io/interfaces/index.ts';
import type { GrpcConnection } from '../../../../protocol/http2/index.ts';
import type { Wire } from '../../rpc/index.ts';
import type { ConnectionMemory } from './connection-memory.ts';

/** A TCP or TLS socket, or a simulated connection. */
export type GrpcWire = Pick<
  Wire,
  'address' | 'unsentBytes' | 'isSendBufferFull' | 'readProgress' | 'pause' | 'resume' | 'destroy'
> & {
  /** Sends the chunks in one write. */
  readonly write: (chunks: readonly Uint8Array[]) => void;
  /** Closes after flushing the send buffer. */
  readonly close: () => void;
};

export type GrpcWriterDeps = {
  readonly http2: GrpcConnection;
  readonly wire: GrpcWire;
  readonly clock: Clock;
  readonly memory: ConnectionMemory;
  readonly onException: (error: unknown) => void;
};

/** Schedules microtasks without the async context that `queueMicrotask` creates for each call. */
const resolvedPromise = Promise.resolve();

/** How long the acknowledgement of a PING is delayed. Clients allow at least a second. */
const pingAckDelayMs = 250;
/**
 * The most response bytes that overtake the acknowledgement. A gRPC client counts them to size its
 * flow-control window, which starts at 64 KiB, so larger transfers need a timely acknowledgement.
 */
const pingAckDelayBytes = 32 * 1024;

/** Writes a connection's output in batches. */
export class GrpcWriter {
  readonly #deps: GrpcWriterDeps;
  /** Runs while the acknowledgement of a PING is delayed. */
  #pingAckDelayTimer: Timer | null = null;
  #bytesSincePing = 0;
  #isScheduled = false;
  #isFlushing = false;
  #isClosed = false;

  constructor(deps: GrpcWriterDeps) {
    this.#deps = deps;
  }

  get unsentBytes(): number {
    return this.#deps.http2.unsentBytes + this.#deps.wire.unsentBytes;
  }

  /** Schedules one write for all the responses that the current task produces. */
  scheduleWrite(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    // A chain of microtasks would hold the event loop for as long as a fast client keeps reading.
    if (this.#isFlushing) this.#deps.clock.soon(this.#flush);
    else void resolvedPromise.then(this.#flush);
  }

  /** Schedules a later write for the acknowledgement of a PING. */
  delayPingAck(): void {
    this.#pingAckDelayTimer ??= this.#deps.clock.after(pingAckDelayMs, () => {
      this.#pingAckDelayTimer = null;
      this.#bytesSincePing = 0;
      this.scheduleWrite();
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#pingAckDelayTimer?.cancel();
  }

  readonly #flush = (): void => {
    this.#isScheduled = false;
    if (this.#isClosed) return;
    this.#isFlushing = true;
    try {
      this.#write();
    } catch (error) {
      this.#deps.onException(error);
    }
    this.#isFlushing = false;
  };

  /** Counts the queued responses, and returns true if they may overtake the acknowledgement. */
  #tryOvertakePingAck(): boolean {
    if (this.#pingAckDelayTimer === null) return false;
    this.#bytesSincePing += this.#deps.http2.unsentBytes;
    return this.#bytesSincePing < pingAckDelayBytes;
  }

  #write(): void {
    const { http2, memory, wire } = this.#deps;
    if (!wire.isSendBufferFull) {
      const chunks = http2.takeOutput(undefined, this.#tryOvertakePingAck());
      if (this.#isClosed) return;
      if (chunks.length > 0) {
        wire.write(chunks);
        memory.sendBuffer.onWrite();
      }
      if (http2.isFinished) {
        this.close();
        return wire.close();
      }
      if (http2.hasOutput && !http2.hasOnlyPingAck && !wire.isSendBufferFull) this.scheduleWrite();
    }
    memory.update();
  }
}
