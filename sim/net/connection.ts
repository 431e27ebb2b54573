import { assert, type Direction, TransferMeter } from '../../src/base/index.ts';
import type { Wire } from '../../src/server/api/rpc/index.ts';
import type { LinkWire } from '../../src/server/peer/index.ts';
import type { SimProcess } from '../process.ts';
import { Lane, type Parcel, type Receiver } from './lane.ts';
import type { Network, NetworkRoute } from './network.ts';

/**
 * The protocol of a connection. The real listener detects it from the first byte and the request
 * path.
 */
export type WireKind = 'peer' | 'native' | 'doozer' | 'etcd';

/** The size of the kernel's send buffer. The writer sees backpressure beyond it. */
const kernelBytes = 64 * 1024;

/** The percentage of byte stream chunks that are split in two at a random position. */
const splitPercent = 5;

/** The close code for a connection that ended without a close frame (RFC 6455, 7.4.1). */
const abnormalCloseCode = 1006;

/** How long an endpoint waits for the reply to its close frame, as a WebSocket does. */
const closeTimeoutMs = 30_000;

/** The events that an endpoint reports to its owner. */
export type EndpointEvents = {
  /** The peer accepted the connection, so messages may be sent. */
  readonly onOpened?: () => void;
  /** The receiver owns the bytes. */
  readonly onMessage: (bytes: Uint8Array) => void;
  /**
   * Called once, as the last event, even if the connection was never accepted. Not called when the
   * process ends.
   */
  readonly onClosed: (code: number, reason: string) => void;
  /** A slow message made progress. */
  readonly onProgress?: (direction: Direction) => void;
  /** The send buffer has drained. */
  readonly onDrained?: () => void;
};

export type EndpointDeps = {
  readonly network: Network;
  /** The route of outgoing data. */
  readonly route: NetworkRoute;
  readonly process: SimProcess;
  readonly kind: WireKind;
  /** Names the process queue for this endpoint, which keeps incoming data in order. */
  readonly queueName: string;
  readonly onGone: (end: Endpoint) => void;
};

/**
 * One endpoint of a simulated connection. It is `open` once accepted, `closing` after it has sent a
 * close frame and while it waits for the peer's, and finally `closed`.
 */
export class Endpoint implements Wire, Omit<LinkWire, 'ping'>, Receiver {
  readonly address = undefined;
  /** The owner sets the handlers before any event can occur. */
  events: EndpointEvents = { onMessage: () => {}, onClosed: () => {} };
  /** If true, data that arrives after this endpoint is gone does not trigger a reset. */
  suppressesReset = false;
  readonly #deps: EndpointDeps;
  readonly #meter = new TransferMeter(() => this.#deps.process.localMs);
  #outgoingLane: Lane | null = null;
  #remoteEnd: Endpoint | null = null;
  #state: 'opening' | 'open' | 'closing' | 'closed' = 'opening';
  /** True if the process ended, or the connection was cut on this side. */
  #isAborted = false;
  #isReading = true;
  #needsDrainEvent = false;

  constructor(deps: EndpointDeps) {
    this.#deps = deps;
  }

  /** Pairs this endpoint with the other end of the connection. */
  pairWith(other: Endpoint): void {
    const { network, route } = this.#deps;
    this.#remoteEnd = other;
    this.#outgoingLane = new Lane(network, route, other, () => this.#notifyIfDrained());
  }

  get kind(): WireKind {
    return this.#deps.kind;
  }

  get route(): NetworkRoute {
    return this.#deps.route;
  }

  /** The peer endpoint, or `null` until a listener takes the connection. */
  get remoteEnd(): Endpoint | null {
    return this.#remoteEnd;
  }

  get isOpen(): boolean {
    return this.#state === 'open' && !this.#isGone;
  }

  get isClosed(): boolean {
    return this.#state === 'closed' || this.#isAborted;
  }

  get #isGone(): boolean {
    return this.isClosed || this.#deps.process.state === 'ended';
  }

  get #isBacklogged(): boolean {
    return this.#outgoingLane?.isBacklogged === true;
  }

  /** The bytes queued beyond the kernel's send buffer. */
  get unsentBytes(): number {
    return Math.max(0, (this.#outgoingLane?.undeliveredBytes ?? 0) - kernelBytes);
  }

  get isSendBufferFull(): boolean {
    return this.unsentBytes > 0;
  }

  /** Accepts the connection and notifies the peer. */
  accept(): void {
    assert(this.#state === 'opening', 'a connection must be accepted only once');
    this.#state = 'open';
    this.#outgoingLane?.enqueue({ kind: 'opened' });
  }

  /** Sends a message. It is dropped if the connection is not open. */
  send(bytes: Uint8Array): void {
    if (!this.isOpen) return;
    const { kind, network } = this.#deps;
    const isByteStream = kind === 'doozer' || kind === 'etcd';
    const isSplit = isByteStream && bytes.length > 1 && network.drawChance(splitPercent);
    const at = isSplit ? 1 + network.prng.below(bytes.length - 1) : bytes.length;
    this.#outgoingLane?.enqueue({ kind: 'message', bytes: bytes.subarray(0, at) });
    if (isSplit) this.#outgoingLane?.enqueue({ kind: 'message', bytes: bytes.subarray(at) });
    this.#needsDrainEvent ||= this.isSendBufferFull;
  }

  /**
   * Sends a peer frame, subject to the configured loss, duplication and reordering. Reordering
   * models a node that switches between its two connections to a peer, so that the last frame on
   * the old one arrives late.
   */
  sendFrame(bytes: Uint8Array): void {
    const { network, route } = this.#deps;
    const { counts, settings } = network;
    const [lane, other] = [this.#outgoingLane, this.#remoteEnd];
    if (!this.isOpen || lane === null || other === null) return;
    counts.sent++;
    if (network.drawChance(settings.lossPercent)) {
      counts.lost++;
      return;
    }
    // A frame never overtakes the handshake.
    if (network.drawChance(settings.reorderPercent) && lane.holdsFramesOnly) {
      counts.reordered++;
      const arrive = (): void =>
        void other.onArrival(() => other.receive({ kind: 'frame', bytes }));
      route.deliverAfterDelay(arrive, network.drawTailDelayMs());
    } else lane.enqueue({ kind: 'frame', bytes });
    if (network.drawChance(settings.repeatPercent)) {
      counts.repeated++;
      lane.enqueue({ kind: 'frame', bytes: bytes.slice() });
    }
  }

  /** An arrow function, because callers pass it on unbound. */
  readonly isPaused = (): boolean => !this.#isReading;

  pause(): void {
    this.#isReading = false;
  }

  resume(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    this.#runSoon(() => this.#remoteEnd?.resumeDelivery());
  }

  /** Called when the peer resumes reading. */
  resumeDelivery(): void {
    this.#outgoingLane?.resumeDelivery();
  }

  /** Sends a close frame after the pending data. The endpoint closes when the peer replies. */
  close(code: number, reason: string): void {
    if (this.#state !== 'open') return this.destroy(reason);
    if (!this.isOpen) return;
    this.#state = 'closing';
    this.#outgoingLane?.enqueue({ kind: 'bye', code, reason });
    this.#deps.network.world.after(closeTimeoutMs, () => this.closeByNetwork(reason));
  }

  /** Closes immediately. The peer receives a reset if it is reachable. */
  destroy(reason = 'cut'): void {
    if (this.#isGone) return;
    this.#deps.network.counts.resets++;
    this.#remoteEnd?.deliverReset();
    this.closeByNetwork(reason);
  }

  /** Closes as if the network had cut the connection. The owner is notified asynchronously. */
  closeByNetwork(reason: string): void {
    if (this.isClosed) return;
    this.#isAborted = true;
    this.#runSoon(() => this.#finishClose(abnormalCloseCode, reason));
  }

  /** Called when the process ends. With `silently`, the peer receives no reset. */
  onProcessEnded(silently: boolean): void {
    if (this.isClosed) return;
    this.#isAborted = true;
    this.#state = 'closed';
    this.suppressesReset = silently;
    if (!silently) this.#remoteEnd?.deliverReset();
  }

  /** Delivers a reset from the peer. The reset is lost if the route is blocked. */
  deliverReset(): void {
    if (this.isClosed) return;
    const { network, route } = this.#deps;
    const back = network.getRoute(route.to, route.from);
    network.world.after(network.drawDelayMs(), () => {
      if (back.isOpen) this.closeByNetwork('connection reset');
    });
  }

  /** Returns true if a ping sent now would be answered. The ping may trigger a reset instead. */
  simulatePing(): boolean {
    const other = this.#remoteEnd;
    if (other === null || !this.route.isOpen || !other.route.isOpen) return false;
    if (!other.#isGone) return other.#deps.process.state === 'runs' && !other.#isBacklogged;
    if (!other.suppressesReset) this.deliverReset();
    return false;
  }

  // Incoming data

  onArrival(take: () => void): boolean {
    if (this.#isGone) {
      // No reset is needed after a clean close.
      if (this.#isAborted && !this.suppressesReset) this.#remoteEnd?.deliverReset();
      return false;
    }
    this.#deps.process.run(this.#deps.queueName, take);
    return true;
  }

  isReading(): boolean {
    return this.#isReading;
  }

  receive(parcel: Parcel): void {
    if (this.#isGone) return;
    switch (parcel.kind) {
      case 'opened':
        if (this.#state !== 'opening') return;
        this.#state = 'open';
        return this.events.onOpened?.();
      case 'bye':
        if (this.#state !== 'closing') this.#outgoingLane?.enqueue(parcel);
        return this.#finishClose(parcel.code, parcel.reason);
      default:
        if (this.#state === 'closing') return;
        if (parcel.kind === 'frame') this.#deps.network.counts.delivered++;
        this.#meter.recordChunk(0, true);
        this.events.onMessage(parcel.bytes);
    }
  }

  /** Reports progress at both ends, as `observeProgress` does for a WebSocket. */
  receiveChunk(bytes: number): void {
    const other = this.#remoteEnd;
    if (!this.isOpen || other === null || !this.#meter.recordChunk(bytes, false)) return;
    if (!this.#isBacklogged) {
      this.route.deliverAfterDelay(
        () => void other.onArrival(() => other.events.onProgress?.('outbound')),
      );
    }
    this.events.onProgress?.('inbound');
  }

  #notifyIfDrained(): void {
    if (!this.#needsDrainEvent || this.isSendBufferFull) return;
    this.#needsDrainEvent = false;
    this.#runSoon(() => {
      if (!this.isClosed) this.events.onDrained?.();
    });
  }

  #runSoon(then: () => void): void {
    const { queueName, network, process } = this.#deps;
    network.world.after(0, () => process.run(queueName, then));
  }

  #finishClose(code: number, reason: string): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#deps.onGone(this);
    this.events.onClosed(code, reason);
  }
}
