import type { Network, Way } from './network.ts';

/** One thing on its way over a connection. */
export type Parcel =
  /** A frame between nodes: the only thing that gets lost on its way. */
  | { readonly kind: 'frame' | 'message'; readonly bytes: Uint8Array }
  | { readonly kind: 'opened' }
  | { readonly kind: 'bye'; readonly code: number; readonly reason: string };

/** Who takes what a lane brings. */
export type Receiver = {
  /** Something has arrived at the machine; false: there is nobody for it any more. */
  readonly arrived: (take: () => void) => boolean;
  /** False: it waits, and the receiver calls `Lane.goOn` when it reads again. */
  readonly reads: () => boolean;
  readonly take: (parcel: Parcel) => void;
  /** A part of the next parcel has arrived, on a way with limited bandwidth. */
  readonly takeChunk: (bytes: number) => void;
};

/** `null`: it was lost or evicted. */
type Place = { parcel: Parcel | null };

/** With limited bandwidth a parcel arrives in chunks of this size. */
const chunkBytes = 4096;

const sizeOf = (parcel: Parcel): number => ('bytes' in parcel ? parcel.bytes.length : 0);

/**
 * One direction of one connection: a queue. Each parcel has one action, and an action brings the
 * next of the queue, whichever that is: so nothing overtakes, whatever is held or clogged on the way.
 */
export class Lane {
  readonly #network: Network;
  readonly #way: Way;
  readonly #to: Receiver;
  /** Something was taken. */
  readonly #took: () => void;
  readonly #underWay: Place[] = [];
  /** At the machine, and not taken by the process. */
  readonly #arrived: Place[] = [];
  #lastAtMs = 0;
  /** When the last byte of the last parcel leaves the sender. */
  #sentAtMs = 0;
  /** Taken while the receiver did not read. */
  #owed = 0;
  /** Not taken yet. */
  bytes = 0;

  constructor(network: Network, way: Way, to: Receiver, took: () => void) {
    this.#network = network;
    this.#way = way;
    this.#to = to;
    this.#took = took;
  }

  put(parcel: Parcel): void {
    const { world } = this.#network;
    const place = { parcel };
    const size = sizeOf(parcel);
    const delayMs = this.#network.delayMs();
    const msPerByte = 1000 / this.#way.bytesPerSecond;
    const startMs = Math.max(this.#sentAtMs, world.nowMs);
    for (let sent = chunkBytes; msPerByte > 0 && sent < size; sent += chunkBytes) {
      world.at(startMs + sent * msPerByte + delayMs, () => this.#arriveChunk(place));
    }
    this.#sentAtMs = startMs + size * msPerByte;
    this.#lastAtMs = Math.max(this.#lastAtMs, this.#sentAtMs + delayMs);
    this.#underWay.push(place);
    this.bytes += size;
    this.#way.sentBytes += size;
    if (parcel.kind === 'frame') this.#evict();
    world.at(this.#lastAtMs, this.#arrive);
  }

  /** A ping or pong that is sent now would wait behind more than a chunk of data. */
  get isBacklogged(): boolean {
    const chunkMs = (1000 * chunkBytes) / this.#way.bytesPerSecond;
    return this.#sentAtMs > this.#network.world.nowMs + chunkMs;
  }

  /** Only frames are on their way, or nothing: they may be overtaken. */
  get holdsFramesOnly(): boolean {
    const isFrame = ({ parcel }: Place): boolean => parcel === null || parcel.kind === 'frame';
    return this.#underWay.every(isFrame) && this.#arrived.every(isFrame);
  }

  /** The receiver reads again. */
  goOn(): void {
    while (this.#owed > 0 && this.#to.reads()) {
      this.#owed--;
      this.#takeNext();
    }
  }

  readonly #arrive = (): void => {
    const way = this.#way;
    const [next] = this.#underWay;
    if (next === undefined) return;
    if (way.blocked && way.drops && next.parcel?.kind === 'frame') {
      this.#network.counts.blocked++;
      this.#forget(next);
    }
    if (next.parcel !== null && !way.admits(this.#arrive)) return;
    this.#underWay.shift();
    if (next.parcel === null) return;
    this.#arrived.push(next);
    if (this.#to.arrived(this.#take)) return;
    this.#arrived.pop();
    this.#forget(next);
  };

  #arriveChunk(place: Place): void {
    if (this.#underWay[0] !== place || place.parcel === null || !this.#way.open) return;
    if (this.#to.reads()) this.#to.arrived(() => this.#to.takeChunk(chunkBytes));
  }

  readonly #take = (): void => {
    if (this.#to.reads()) this.#takeNext();
    else this.#owed++;
  };

  #takeNext(): void {
    const next = this.#arrived.shift();
    const parcel = next?.parcel;
    if (next === undefined || parcel === null || parcel === undefined) return;
    this.#forget(next);
    this.#to.take(parcel);
    this.#took();
  }

  #forget(place: Place): void {
    if (place.parcel !== null) this.bytes -= sizeOf(place.parcel);
    place.parcel = null;
  }

  /** A random frame, if there are too many. */
  #evict(): void {
    const { chance, counts, settings } = this.#network;
    if (this.#underWay.length + this.#arrived.length <= settings.linkFramesMax) return;
    const isFrame = ({ parcel }: Place): boolean => parcel?.kind === 'frame';
    const frames = [...this.#arrived, ...this.#underWay].filter(isFrame);
    if (frames.length <= settings.linkFramesMax) return;
    this.#forget(frames[chance.below(frames.length)] as Place);
    counts.evicted++;
  }
}
