import { limits } from '../../../../base/index.ts';
import type { Clock, Timer } from '../../../../io/interfaces/index.ts';
import type { GrpcConnection } from '../../../../protocol/http2/index.ts';
import type { UnsentBudget, Wire } from '../../rpc/index.ts';

/** A TCP or TLS socket, or a simulated connection. */
export type GrpcWire = Pick<
  Wire,
  'address' | 'unsentBytes' | 'isSendBufferFull' | 'pause' | 'resume' | 'destroy'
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
  readonly unsent: UnsentBudget;
  /** Closes the connection at once, and logs the reason. */
  readonly disconnect: (reason: string) => void;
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

/** Writes a connection's output in batches, and counts its backlog in the node's budget. */
export class GrpcWriter {
  readonly onException: (error: unknown) => void;
  /** The streams that wait for the congestion to end. */
  readonly blockedStreams = new Set<{ readonly onDrain: () => void }>();
  readonly #deps: GrpcWriterDeps;
  /** This connection's share of the budget. It is 0 unless the client is behind. */
  #bytesChargedToBudget = 0;
  /** Runs while the acknowledgement of a PING is delayed. */
  #pingTimer: Timer | null = null;
  #bytesSincePing = 0;
  #isScheduled = false;
  #isFlushing = false;
  #isClosed = false;

  constructor(deps: GrpcWriterDeps) {
    this.#deps = deps;
    this.onException = deps.onException;
  }

  get unsentBytes(): number {
    return this.#deps.http2.unsentBytes + this.#deps.wire.unsentBytes;
  }

  /** True if this client is behind, and the backlogs of all clients exceed the budget. */
  get isCongested(): boolean {
    const { unsent } = this.#deps;
    return this.#bytesChargedToBudget > 0 && unsent.usedBytes > unsent.bytesMax;
  }

  /** Returns whether another message may be queued. Closes the connection at twice the budget. */
  admitMessageOrDisconnect(): boolean {
    const { unsent } = this.#deps;
    if (this.#bytesChargedToBudget > 0 && unsent.usedBytes > 2 * unsent.bytesMax) {
      this.#deps.disconnect(
        `the client has not read ${this.#bytesChargedToBudget} bytes of responses`,
      );
    }
    return !this.#isClosed;
  }

  /** Updates the budget. Call it whenever the backlog may have changed. */
  updateBudget(): void {
    const { http2, wire, unsent } = this.#deps;
    // No event reports when a transport that is not full has sent its last bytes.
    const backlog = this.#isClosed
      ? 0
      : http2.unsentBytes + (wire.isSendBufferFull ? wire.unsentBytes : 0);
    const bytes = backlog > limits.http2StreamUnsentBytes ? backlog : 0;
    unsent.usedBytes += bytes - this.#bytesChargedToBudget;
    this.#bytesChargedToBudget = bytes;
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
    this.#pingTimer ??= this.#deps.clock.after(pingAckDelayMs, () => {
      this.#pingTimer = null;
      this.#bytesSincePing = 0;
      this.scheduleWrite();
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#pingTimer?.cancel();
    this.blockedStreams.clear();
    this.updateBudget();
  }

  readonly #flush = (): void => {
    this.#isScheduled = false;
    if (this.#isClosed) return;
    this.#isFlushing = true;
    try {
      this.#write();
    } catch (error) {
      this.onException(error);
    }
    this.#isFlushing = false;
  };

  /** Counts the queued responses, and returns true if they may overtake the acknowledgement. */
  #tryOvertakePingAck(): boolean {
    if (this.#pingTimer === null) return false;
    this.#bytesSincePing += this.#deps.http2.unsentBytes;
    return this.#bytesSincePing < pingAckDelayBytes;
  }

  #write(): void {
    const { http2, wire } = this.#deps;
    if (!wire.isSendBufferFull) {
      const chunks = http2.takeOutput(undefined, this.#tryOvertakePingAck());
      if (this.#isClosed) return;
      if (chunks.length > 0) wire.write(chunks);
      if (http2.isFinished) {
        this.close();
        return wire.close();
      }
      if (http2.hasOutput && !http2.hasOnlyPingAck && !wire.isSendBufferFull) this.scheduleWrite();
    }
    this.updateBudget();
    for (const stream of this.blockedStreams) {
      if (this.isCongested) break;
      this.blockedStreams.delete(stream);
      stream.onDrain();
    }
  }
}
