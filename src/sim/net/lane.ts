import type { Network, NetworkRoute } from './network.ts';

/** A unit of data in transit on a connection. */
export type Parcel =
  /** Only a `frame`, which travels between nodes, can be lost in transit. */
  | { readonly kind: 'frame' | 'message'; readonly bytes: Uint8Array }
  | { readonly kind: 'opened' }
  | { readonly kind: 'bye'; readonly code: number; readonly reason: string };

/** The receiving side of one direction of a connection. */
export type Receiver = {
  /** Called when data reaches the machine. Returns false if the endpoint is gone. */
  readonly arrived: (take: () => void) => boolean;
  /**
   * Returns false to pause delivery. The receiver calls `Lane.resumeDelivery` when it reads again.
   */
  readonly reads: () => boolean;
  readonly take: (parcel: Parcel) => void;
  /** Called when part of the next message arrives on a route with limited bandwidth. */
  readonly takeChunk: (bytes: number) => void;
};

/** A position in the queue. `parcel` is `null` if the message was lost or evicted. */
type Slot = { parcel: Parcel | null };

/** On a route with limited bandwidth, a message arrives in chunks of this size. */
const chunkBytes = 4096;

const sizeOf = (parcel: Parcel): number => ('bytes' in parcel ? parcel.bytes.length : 0);

/**
 * One direction of a connection, as a queue of messages (parcels). Each message schedules one
 * simulator action, and each action delivers the head of the queue. Messages therefore stay in
 * order, however they are delayed.
 */
export class Lane {
  readonly #network: Network;
  readonly #route: NetworkRoute;
  readonly #to: Receiver;
  /** Called after a message is delivered. */
  readonly #onDelivered: () => void;
  readonly #inTransit: Slot[] = [];
  /** Messages that reached the machine, but that the process has not read. */
  readonly #arrived: Slot[] = [];
  #lastAtMs = 0;
  /** When the last byte of the last message leaves the sender. */
  #sentAtMs = 0;
  /** The number of deliveries deferred while the receiver was paused. */
  #deferred = 0;
  /** The total size of all undelivered messages. */
  bytes = 0;

  constructor(network: Network, route: NetworkRoute, to: Receiver, onDelivered: () => void) {
    this.#network = network;
    this.#route = route;
    this.#to = to;
    this.#onDelivered = onDelivered;
  }

  put(parcel: Parcel): void {
    const { world } = this.#network;
    const slot = { parcel };
    const size = sizeOf(parcel);
    const delayMs = this.#network.delayMs();
    const msPerByte = 1000 / this.#route.bytesPerSecond;
    const startMs = Math.max(this.#sentAtMs, world.nowMs);
    for (let sent = chunkBytes; msPerByte > 0 && sent < size; sent += chunkBytes) {
      world.at(startMs + sent * msPerByte + delayMs, () => this.#arriveChunk(slot));
    }
    this.#sentAtMs = startMs + size * msPerByte;
    this.#lastAtMs = Math.max(this.#lastAtMs, this.#sentAtMs + delayMs);
    this.#inTransit.push(slot);
    this.bytes += size;
    this.#route.sentBytes += size;
    if (parcel.kind === 'frame') this.#evict();
    world.at(this.#lastAtMs, this.#arrive);
  }

  /** True if a ping or pong sent now would wait behind more than one chunk of data. */
  get isBacklogged(): boolean {
    const chunkMs = (1000 * chunkBytes) / this.#route.bytesPerSecond;
    return this.#sentAtMs > this.#network.world.nowMs + chunkMs;
  }

  /** True if the queue is empty or holds only peer frames, which later frames may overtake. */
  get holdsFramesOnly(): boolean {
    const isFrame = ({ parcel }: Slot): boolean => parcel === null || parcel.kind === 'frame';
    return this.#inTransit.every(isFrame) && this.#arrived.every(isFrame);
  }

  /** Delivers the deferred messages when the receiver resumes reading. */
  resumeDelivery(): void {
    while (this.#deferred > 0 && this.#to.reads()) {
      this.#deferred--;
      this.#takeNext();
    }
  }

  readonly #arrive = (): void => {
    const route = this.#route;
    const [next] = this.#inTransit;
    if (next === undefined) return;
    if (route.blocked && route.drops && next.parcel?.kind === 'frame') {
      this.#network.counts.blocked++;
      this.#release(next);
    }
    if (next.parcel !== null && !route.admits(this.#arrive)) return;
    this.#inTransit.shift();
    if (next.parcel === null) return;
    this.#arrived.push(next);
    if (this.#to.arrived(this.#take)) return;
    this.#arrived.pop();
    this.#release(next);
  };

  #arriveChunk(slot: Slot): void {
    if (this.#inTransit[0] !== slot || slot.parcel === null || !this.#route.open) return;
    if (this.#to.reads()) this.#to.arrived(() => this.#to.takeChunk(chunkBytes));
  }

  readonly #take = (): void => {
    if (this.#to.reads()) this.#takeNext();
    else this.#deferred++;
  };

  #takeNext(): void {
    const next = this.#arrived.shift();
    const parcel = next?.parcel;
    if (next === undefined || parcel === null || parcel === undefined) return;
    this.#release(next);
    this.#to.take(parcel);
    this.#onDelivered();
  }

  #release(slot: Slot): void {
    if (slot.parcel !== null) this.bytes -= sizeOf(slot.parcel);
    slot.parcel = null;
  }

  /** Drops a random frame if too many are queued. */
  #evict(): void {
    const { prng, counts, settings } = this.#network;
    if (this.#inTransit.length + this.#arrived.length <= settings.linkFramesMax) return;
    const isFrame = ({ parcel }: Slot): boolean => parcel?.kind === 'frame';
    const frames = [...this.#arrived, ...this.#inTransit].filter(isFrame);
    if (frames.length <= settings.linkFramesMax) return;
    this.#release(frames[prng.below(frames.length)] as Slot);
    counts.evicted++;
  }
}
