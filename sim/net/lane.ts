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
  readonly onArrival: (take: () => void) => boolean;
  /**
   * Returns false to pause delivery. The receiver calls `Lane.resumeDelivery` when it reads again.
   */
  readonly isReading: () => boolean;
  readonly receive: (parcel: Parcel) => void;
  /** Called when part of the next message arrives on a route with limited bandwidth. */
  readonly receiveChunk: (bytes: number) => void;
};

/** A position in the queue. `parcel` is `null` if the message was lost or evicted. */
type QueueSlot = { parcel: Parcel | null };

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
  readonly #receiver: Receiver;
  /** Called after a message is delivered. */
  readonly #onDelivered: () => void;
  readonly #inTransit: QueueSlot[] = [];
  /** Messages that reached the machine, but that the process has not read. */
  readonly #unreadSlots: QueueSlot[] = [];
  #lastScheduledArrivalMs = 0;
  /** When the last byte of the last message leaves the sender. */
  #lastByteSentAtMs = 0;
  /** The number of deliveries deferred while the receiver was paused. */
  #deferredDeliveryCount = 0;
  /** The total size of all undelivered messages. */
  undeliveredBytes = 0;

  constructor(network: Network, route: NetworkRoute, receiver: Receiver, onDelivered: () => void) {
    this.#network = network;
    this.#route = route;
    this.#receiver = receiver;
    this.#onDelivered = onDelivered;
  }

  enqueue(parcel: Parcel): void {
    const { world } = this.#network;
    const slot = { parcel };
    const size = sizeOf(parcel);
    const delayMs = this.#network.drawDelayMs();
    const msPerByte = 1000 / this.#route.bytesPerSecond;
    const startMs = Math.max(this.#lastByteSentAtMs, world.nowMs);
    for (let sent = chunkBytes; msPerByte > 0 && sent < size; sent += chunkBytes) {
      world.at(startMs + sent * msPerByte + delayMs, () => this.#onChunkArrival(slot));
    }
    this.#lastByteSentAtMs = startMs + size * msPerByte;
    this.#lastScheduledArrivalMs = Math.max(
      this.#lastScheduledArrivalMs,
      this.#lastByteSentAtMs + delayMs,
    );
    this.#inTransit.push(slot);
    this.undeliveredBytes += size;
    this.#route.sentBytes += size;
    if (parcel.kind === 'frame') this.#evictExcessFrame();
    world.at(this.#lastScheduledArrivalMs, this.#onArrival);
  }

  /** True if a ping or pong sent now would wait behind more than one chunk of data. */
  get isBacklogged(): boolean {
    const chunkMs = (1000 * chunkBytes) / this.#route.bytesPerSecond;
    return this.#lastByteSentAtMs > this.#network.world.nowMs + chunkMs;
  }

  /** True if the queue is empty or holds only peer frames, which later frames may overtake. */
  get holdsFramesOnly(): boolean {
    const isFrame = ({ parcel }: QueueSlot): boolean => parcel === null || parcel.kind === 'frame';
    return this.#inTransit.every(isFrame) && this.#unreadSlots.every(isFrame);
  }

  /** Delivers the deferred messages when the receiver resumes reading. */
  resumeDelivery(): void {
    while (this.#deferredDeliveryCount > 0 && this.#receiver.isReading()) {
      this.#deferredDeliveryCount--;
      this.#deliverNext();
    }
  }

  readonly #onArrival = (): void => {
    const route = this.#route;
    const [next] = this.#inTransit;
    if (next === undefined) return;
    if (route.isBlocked && route.dropsFramesWhenBlocked && next.parcel?.kind === 'frame') {
      this.#network.counts.blocked++;
      this.#emptySlot(next);
    }
    if (next.parcel !== null && !route.admitOrRetryLater(this.#onArrival)) return;
    this.#inTransit.shift();
    if (next.parcel === null) return;
    this.#unreadSlots.push(next);
    if (this.#receiver.onArrival(this.#deliverOrDefer)) return;
    this.#unreadSlots.pop();
    this.#emptySlot(next);
  };

  #onChunkArrival(slot: QueueSlot): void {
    if (this.#inTransit[0] !== slot || slot.parcel === null || !this.#route.isOpen) return;
    if (this.#receiver.isReading())
      this.#receiver.onArrival(() => this.#receiver.receiveChunk(chunkBytes));
  }

  readonly #deliverOrDefer = (): void => {
    if (this.#receiver.isReading()) this.#deliverNext();
    else this.#deferredDeliveryCount++;
  };

  #deliverNext(): void {
    const next = this.#unreadSlots.shift();
    const parcel = next?.parcel;
    if (next === undefined || parcel === null || parcel === undefined) return;
    this.#emptySlot(next);
    this.#receiver.receive(parcel);
    this.#onDelivered();
  }

  #emptySlot(slot: QueueSlot): void {
    if (slot.parcel !== null) this.undeliveredBytes -= sizeOf(slot.parcel);
    slot.parcel = null;
  }

  /** Drops a random frame if too many are queued. */
  #evictExcessFrame(): void {
    const { prng, counts, settings } = this.#network;
    if (this.#inTransit.length + this.#unreadSlots.length <= settings.linkFramesMax) return;
    const isFrame = ({ parcel }: QueueSlot): boolean => parcel?.kind === 'frame';
    const frames = [...this.#unreadSlots, ...this.#inTransit].filter(isFrame);
    if (frames.length <= settings.linkFramesMax) return;
    this.#emptySlot(frames[prng.below(frames.length)] as QueueSlot);
    counts.evicted++;
  }
}
