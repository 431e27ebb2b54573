import { assert, type Direction, TransferMeter } from '../../base/index.ts';
import type { Wire } from '../../server/api/rpc/index.ts';
import type { LinkWire } from '../../server/peer/index.ts';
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
export type EndEvents = {
  /** The peer accepted the connection, so messages may be sent. */
  readonly opened?: () => void;
  /** The receiver owns the bytes. */
  readonly message: (bytes: Uint8Array) => void;
  /**
   * Called once, as the last event, even if the connection was never accepted. Not called when the
   * process ends.
   */
  readonly closed: (code: number, reason: string) => void;
  /** A slow message made progress. */
  readonly progress?: (direction: Direction) => void;
  /** The send buffer has drained. */
  readonly drained?: () => void;
};

export type EndDeps = {
  readonly network: Network;
  /** The route of outgoing data. */
  readonly way: NetworkRoute;
  readonly process: SimProcess;
  readonly kind: WireKind;
  /** Names the process queue for this endpoint, which keeps incoming data in order. */
  readonly name: string;
  readonly gone: (end: Endpoint) => void;
};

/**
 * One endpoint of a simulated connection. It is `open` once accepted, `closing` after it has sent a
 * close frame and while it waits for the peer's, and finally `closed`.
 */
export class Endpoint implements Wire, Omit<LinkWire, 'ping'>, Receiver {
  readonly address = undefined;
  /** The owner sets the handlers before any event can occur. */
  events: EndEvents = { message: () => {}, closed: () => {} };
  /** If true, data that arrives after this endpoint is gone does not trigger a reset. */
  suppressesReset = false;
  readonly #deps: EndDeps;
  readonly #meter = new TransferMeter(() => this.#deps.process.localMs);
  #lane: Lane | null = null;
  #other: Endpoint | null = null;
  #state: 'opening' | 'open' | 'closing' | 'closed' = 'opening';
  /** True if the process ended, or the connection was cut on this side. */
  #dead = false;
  #reading = true;
  #stuck = false;

  constructor(deps: EndDeps) {
    this.#deps = deps;
  }

  /** Pairs this endpoint with the other end of the connection. */
  join(other: Endpoint): void {
    const { network, way } = this.#deps;
    this.#other = other;
    this.#lane = new Lane(network, way, other, () => this.#drain());
  }

  get kind(): WireKind {
    return this.#deps.kind;
  }

  get way(): NetworkRoute {
    return this.#deps.way;
  }

  /** The peer endpoint, or `null` until a listener takes the connection. */
  get other(): Endpoint | null {
    return this.#other;
  }

  get isOpen(): boolean {
    return this.#state === 'open' && !this.#isGone;
  }

  get isClosed(): boolean {
    return this.#state === 'closed' || this.#dead;
  }

  get #isGone(): boolean {
    return this.isClosed || this.#deps.process.state === 'ended';
  }

  get #isBacklogged(): boolean {
    return this.#lane?.isBacklogged === true;
  }

  /** The bytes queued beyond the kernel's send buffer. */
  get unsentBytes(): number {
    return Math.max(0, (this.#lane?.bytes ?? 0) - kernelBytes);
  }

  get isFull(): boolean {
    return this.unsentBytes > 0;
  }

  /** Accepts the connection and notifies the peer. */
  accept(): void {
    assert(this.#state === 'opening', 'a connection must be accepted only once');
    this.#state = 'open';
    this.#lane?.put({ kind: 'opened' });
  }

  /** Sends a message. It is dropped if the connection is not open. */
  send(bytes: Uint8Array): void {
    if (!this.isOpen) return;
    const { kind, network } = this.#deps;
    const isByteStream = kind === 'doozer' || kind === 'etcd';
    const isSplit = isByteStream && bytes.length > 1 && network.hits(splitPercent);
    const at = isSplit ? 1 + network.prng.below(bytes.length - 1) : bytes.length;
    this.#lane?.put({ kind: 'message', bytes: bytes.subarray(0, at) });
    if (isSplit) this.#lane?.put({ kind: 'message', bytes: bytes.subarray(at) });
    this.#stuck ||= this.isFull;
  }

  /**
   * Sends a peer frame, subject to the configured loss, duplication and reordering. Reordering
   * models a node that switches between its two connections to a peer, so that the last frame on
   * the old one arrives late.
   */
  sendFrame(bytes: Uint8Array): void {
    const { network, way } = this.#deps;
    const { counts, settings } = network;
    const [lane, other] = [this.#lane, this.#other];
    if (!this.isOpen || lane === null || other === null) return;
    counts.sent++;
    if (network.hits(settings.lossPercent)) {
      counts.lost++;
      return;
    }
    // A frame never overtakes the handshake.
    if (network.hits(settings.reorderPercent) && lane.holdsFramesOnly) {
      counts.reordered++;
      const arrive = (): void => void other.arrived(() => other.take({ kind: 'frame', bytes }));
      way.carry(arrive, network.tailMs());
    } else lane.put({ kind: 'frame', bytes });
    if (network.hits(settings.repeatPercent)) {
      counts.repeated++;
      lane.put({ kind: 'frame', bytes: bytes.slice() });
    }
  }

  /** An arrow function, because callers pass it on unbound. */
  readonly isPaused = (): boolean => !this.#reading;

  pause(): void {
    this.#reading = false;
  }

  resume(): void {
    if (this.#reading) return;
    this.#reading = true;
    this.#soon(() => this.#other?.resumeDelivery());
  }

  /** Called when the peer resumes reading. */
  resumeDelivery(): void {
    this.#lane?.resumeDelivery();
  }

  /** Sends a close frame after the pending data. The endpoint closes when the peer replies. */
  close(code: number, reason: string): void {
    if (this.#state !== 'open') return this.cut(reason);
    if (!this.isOpen) return;
    this.#state = 'closing';
    this.#lane?.put({ kind: 'bye', code, reason });
    this.#deps.network.world.after(closeTimeoutMs, () => this.cutFromOutside(reason));
  }

  /** Closes immediately. The peer receives a reset if it is reachable. */
  cut(reason = 'cut'): void {
    if (this.#isGone) return;
    this.#deps.network.counts.resets++;
    this.#other?.deliverReset();
    this.cutFromOutside(reason);
  }

  /** Closes as if the network had cut the connection. The owner is notified asynchronously. */
  cutFromOutside(reason: string): void {
    if (this.isClosed) return;
    this.#dead = true;
    this.#soon(() => this.#finishClose(abnormalCloseCode, reason));
  }

  /** Called when the process ends. With `silently`, the peer receives no reset. */
  die(silently: boolean): void {
    if (this.isClosed) return;
    this.#dead = true;
    this.#state = 'closed';
    this.suppressesReset = silently;
    if (!silently) this.#other?.deliverReset();
  }

  /** Delivers a reset from the peer. The reset is lost if the route is blocked. */
  deliverReset(): void {
    if (this.isClosed) return;
    const { network, way } = this.#deps;
    const back = network.way(way.to, way.from);
    network.world.after(network.delayMs(), () => {
      if (back.open) this.cutFromOutside('connection reset');
    });
  }

  /** Returns true if a ping sent now would be answered. The ping may trigger a reset instead. */
  answersPings(): boolean {
    const other = this.#other;
    if (other === null || !this.way.open || !other.way.open) return false;
    if (!other.#isGone) return other.#deps.process.state === 'runs' && !other.#isBacklogged;
    if (!other.suppressesReset) this.deliverReset();
    return false;
  }

  // Incoming data

  arrived(take: () => void): boolean {
    if (this.#isGone) {
      // No reset is needed after a clean close.
      if (this.#dead && !this.suppressesReset) this.#other?.deliverReset();
      return false;
    }
    this.#deps.process.run(this.#deps.name, take);
    return true;
  }

  reads(): boolean {
    return this.#reading;
  }

  take(parcel: Parcel): void {
    if (this.#isGone) return;
    switch (parcel.kind) {
      case 'opened':
        if (this.#state !== 'opening') return;
        this.#state = 'open';
        return this.events.opened?.();
      case 'bye':
        if (this.#state !== 'closing') this.#lane?.put(parcel);
        return this.#finishClose(parcel.code, parcel.reason);
      default:
        if (this.#state === 'closing') return;
        if (parcel.kind === 'frame') this.#deps.network.counts.delivered++;
        this.#meter.received(0, true);
        this.events.message(parcel.bytes);
    }
  }

  /** Reports progress at both ends, as `observeProgress` does for a WebSocket. */
  takeChunk(bytes: number): void {
    const other = this.#other;
    if (!this.isOpen || other === null || !this.#meter.received(bytes, false)) return;
    if (!this.#isBacklogged) {
      this.way.carry(() => void other.arrived(() => other.events.progress?.('outbound')));
    }
    this.events.progress?.('inbound');
  }

  #drain(): void {
    if (!this.#stuck || this.isFull) return;
    this.#stuck = false;
    this.#soon(() => {
      if (!this.isClosed) this.events.drained?.();
    });
  }

  #soon(then: () => void): void {
    const { name, network, process } = this.#deps;
    network.world.after(0, () => process.run(name, then));
  }

  #finishClose(code: number, reason: string): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#deps.gone(this);
    this.events.closed(code, reason);
  }
}
