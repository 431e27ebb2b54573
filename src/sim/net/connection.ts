import { assert, type Direction, TransferMeter } from '../../base/index.ts';
import type { LinkWire } from '../../links/index.ts';
import type { Wire } from '../../server/index.ts';
import type { Process } from '../process.ts';
import { Lane, type Parcel, type Receiver } from './lane.ts';
import type { Network, Way } from './network.ts';

/** What a connection is for. The real thing tells by the first byte and the path asked for. */
export type WireKind = 'peer' | 'native' | 'doozer';

/** What the kernel takes of a stream before the writer notices that nobody reads. */
const kernelBytes = 64 * 1024;

/** So many of a hundred chunks of a byte stream arrive in two, cut anywhere. */
const cutPercent = 5;

/** Closing code when nobody said good-bye (RFC 6455, 7.4.1). */
const noByeCode = 1006;

/** How long an end waits for the answer to its good-bye, as a WebSocket does. */
const byeMs = 30_000;

/** What an end tells its owner. */
export type EndEvents = {
  /** The other end took the connection; now messages may be sent. */
  readonly opened?: () => void;
  /** Bytes are the receiver's to keep. */
  readonly message: (bytes: Uint8Array) => void;
  /** Called once, last, also when nobody took the connection; not when the process ends. */
  readonly closed: (code: number, reason: string) => void;
  /** A slow message made progress. */
  readonly progress?: (direction: Direction) => void;
  /** Everything that waited has left. */
  readonly drained?: () => void;
};

export type EndParts = {
  readonly network: Network;
  /** What is sent here goes this way. */
  readonly way: Way;
  readonly process: Process;
  readonly kind: WireKind;
  /** Of one connection, from one end: what comes keeps its order. */
  readonly name: string;
  readonly gone: (end: End) => void;
};

/**
 * One end of a made-up connection. `open` after both know of each other; `closing` when this end said
 * good-bye and awaits the other's; `closed` for good.
 */
export class End implements Wire, Omit<LinkWire, 'ping'>, Receiver {
  readonly address = undefined;
  /** Its owner sets them before anything can happen. */
  events: EndEvents = { message: () => {}, closed: () => {} };
  /** What comes here when nobody is here any more is not even answered with a reset. */
  isMute = false;
  readonly #parts: EndParts;
  readonly #meter = new TransferMeter(() => this.#parts.process.localMs);
  #lane: Lane | null = null;
  #other: End | null = null;
  #state: 'opening' | 'open' | 'closing' | 'closed' = 'opening';
  /** Nobody is here any more: the process ended, or the connection was cut at this side alone. */
  #dead = false;
  #reading = true;
  #stuck = false;

  constructor(parts: EndParts) {
    this.#parts = parts;
  }

  /** The two are ends of one connection. */
  join(other: End): void {
    const { network, way } = this.#parts;
    this.#other = other;
    this.#lane = new Lane(network, way, other, () => this.#drain());
  }

  get kind(): WireKind {
    return this.#parts.kind;
  }

  get way(): Way {
    return this.#parts.way;
  }

  /** `null` until somebody has taken the call. */
  get other(): End | null {
    return this.#other;
  }

  get isOpen(): boolean {
    return this.#state === 'open' && !this.#isGone;
  }

  get isClosed(): boolean {
    return this.#state === 'closed' || this.#dead;
  }

  get #isGone(): boolean {
    return this.isClosed || this.#parts.process.state === 'ended';
  }

  get #isBacklogged(): boolean {
    return this.#lane?.isBacklogged === true;
  }

  /** Bytes the kernel has not taken. */
  get unsentBytes(): number {
    return Math.max(0, (this.#lane?.bytes ?? 0) - kernelBytes);
  }

  get isFull(): boolean {
    return this.unsentBytes > 0;
  }

  /** This end takes the connection; the other one is told. */
  accept(): void {
    assert(this.#state === 'opening', 'a connection is taken once');
    this.#state = 'open';
    this.#lane?.put({ kind: 'opened' });
  }

  /** On a connection that is going it is lost. */
  send(bytes: Uint8Array): void {
    if (!this.isOpen) return;
    const { kind, network } = this.#parts;
    const isCut = kind === 'doozer' && bytes.length > 1 && network.hits(cutPercent);
    const at = isCut ? 1 + network.chance.below(bytes.length - 1) : bytes.length;
    this.#lane?.put({ kind: 'message', bytes: bytes.subarray(0, at) });
    if (isCut) this.#lane?.put({ kind: 'message', bytes: bytes.subarray(at) });
    this.#stuck ||= this.isFull;
  }

  /**
   * A frame between nodes, with what the settings do to it. It overtakes others only as in the real thing, where a
   * node goes over from one of the two links with a peer to the other: the last one on the old link is late.
   */
  sendFrame(bytes: Uint8Array): void {
    const { network, way } = this.#parts;
    const { counts, settings } = network;
    const [lane, other] = [this.#lane, this.#other];
    if (!this.isOpen || lane === null || other === null) return;
    counts.sent++;
    if (network.hits(settings.lossPercent)) {
      counts.lost++;
      return;
    }
    // No frame comes before the hello of its link.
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

  /** Handed on without its end. */
  readonly isPaused = (): boolean => !this.#reading;

  pause(): void {
    this.#reading = false;
  }

  resume(): void {
    if (this.#reading) return;
    this.#reading = true;
    this.#soon(() => this.#other?.goOn());
  }

  /** The other end reads again. */
  goOn(): void {
    this.#lane?.goOn();
  }

  /** Says good-bye after what was sent; closed once the other end has answered. */
  close(code: number, reason: string): void {
    if (this.#state !== 'open') return this.cut(reason);
    if (!this.isOpen) return;
    this.#state = 'closing';
    this.#lane?.put({ kind: 'bye', code, reason });
    this.#parts.network.world.after(byeMs, () => this.cutFromOutside(reason));
  }

  /** Ends at once; the other end hears of a reset, if it can. */
  cut(reason = 'cut'): void {
    if (this.#isGone) return;
    this.#parts.network.counts.resets++;
    this.#other?.resetComes();
    this.cutFromOutside(reason);
  }

  /** As if something between the two had cut it: this end hears of it now, in its own turn. */
  cutFromOutside(reason: string): void {
    if (this.isClosed) return;
    this.#dead = true;
    this.#soon(() => this.#over(noByeCode, reason));
  }

  /** Its process ended. `silently`: nobody hears of it. */
  die(silently: boolean): void {
    if (this.isClosed) return;
    this.#dead = true;
    this.#state = 'closed';
    this.isMute = silently;
    if (!silently) this.#other?.resetComes();
  }

  /** The other end says that it knows nothing of this connection. Lost if it cannot arrive now. */
  resetComes(): void {
    if (this.isClosed) return;
    const { network, way } = this.#parts;
    const back = network.way(way.to, way.from);
    network.world.after(network.delayMs(), () => {
      if (back.open) this.cutFromOutside('connection reset');
    });
  }

  /** Whether a sign of life asked for now would come. Asking may bring a reset instead. */
  answersSigns(): boolean {
    const other = this.#other;
    if (other === null || !this.way.open || !other.way.open) return false;
    if (!other.#isGone) return other.#parts.process.state === 'runs' && !other.#isBacklogged;
    if (!other.isMute) this.resetComes();
    return false;
  }

  // --- what the other end's lane brings -------------------------------------------------------------

  arrived(take: () => void): boolean {
    if (this.#isGone) {
      // After a good-bye on both sides there is nothing to say.
      if (this.#dead && !this.isMute) this.#other?.resetComes();
      return false;
    }
    this.#parts.process.run(this.#parts.name, take);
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
        return this.#over(parcel.code, parcel.reason);
      default:
        if (this.#state === 'closing') return;
        if (parcel.kind === 'frame') this.#parts.network.counts.delivered++;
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
    const { name, network, process } = this.#parts;
    network.world.after(0, () => process.run(name, then));
  }

  #over(code: number, reason: string): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#parts.gone(this);
    this.events.closed(code, reason);
  }
}
