import type { Prng } from '../../src/base/index.ts';
import type { NativeReply, NativeRequest } from '../../src/protocol/native/index.ts';
import { createTally } from '../tally.ts';
import type { World } from '../world.ts';
import type { PartitionShape } from './shapes.ts';

/**
 * The baseline behaviour of the network. The plan draws it for each run and may change it during
 * the run.
 */
export type NetSettings = {
  /** The minimum delay. */
  readonly delayMs: number;
  /** The mean of an additional, exponentially distributed delay. */
  readonly delayMeanMs: number;
  /** The percentage of messages that take up to `tailMs` longer. */
  readonly tailPercent: number;
  readonly tailMs: number;
  /**
   * Percentages of the frames between nodes. Client connections are streams: they may be delayed or
   * closed, but never lose, duplicate or reorder data.
   */
  readonly lossPercent: number;
  readonly repeatPercent: number;
  readonly reorderPercent: number;
  /**
   * The maximum number of frames in transit on one directed link. Beyond it, a random frame is
   * evicted.
   */
  readonly linkFramesMax: number;
};

/** A fast network without faults. */
export const calmSettings: NetSettings = {
  delayMs: 0.2,
  delayMeanMs: 0.3,
  tailPercent: 0,
  tailMs: 0,
  lossPercent: 0,
  repeatPercent: 0,
  reorderPercent: 0,
  linkFramesMax: 4096,
};

/** Observes the requests and replies on each native client connection. */
export type NativeTap = {
  readonly onRequest: (connection: object, request: NativeRequest) => void;
  readonly onReply: (connection: object, reply: NativeReply) => void;
  readonly onClosed: (connection: object) => void;
};

/** The pseudo-address of all processes that have no address. */
export const clientsAddress = 'workloads';

/** The kernel retransmits within this time once a route is open again. */
const resendMs = 200;

/** One direction between two machines, with its faults and the data that they hold back. */
export class NetworkRoute {
  readonly #network: Network;
  readonly from: string;
  readonly to: string;
  isBlocked = false;
  /** If true, peer frames are lost while the route is blocked. Otherwise they are delayed. */
  dropsFramesWhenBlocked = false;
  stalledUntilMs = 0;
  /** The total size of all messages sent on this route. */
  sentBytes = 0;
  #heldDeliveries: (() => void)[] = [];

  constructor(network: Network, from: string, to: string) {
    this.#network = network;
    this.from = from;
    this.to = to;
  }

  /** True if the route is neither blocked nor temporarily stalled by `stallRoute`. */
  get isOpen(): boolean {
    return !this.isBlocked && this.stalledUntilMs <= this.#network.world.nowMs;
  }

  /** The bandwidth of each connection on this route, or `Infinity` if it is unlimited. */
  get bytesPerSecond(): number {
    const network = this.#network;
    return Math.min(network.bandwidthAt(this.from), network.bandwidthAt(this.to));
  }

  /** Opens the route and retransmits the held data in order, after a short delay. */
  unblock(): void {
    if (!this.isBlocked) return;
    this.isBlocked = false;
    const { world, prng } = this.#network;
    const atMs = world.nowMs + this.#network.drawDelayMs() + prng.below(resendMs);
    const held = this.#heldDeliveries;
    this.#heldDeliveries = [];
    for (const then of held) world.at(atMs, then);
  }

  /**
   * Returns true if data can arrive now. Otherwise schedules `again` for when the route may be
   * open.
   */
  admitOrRetryLater(again: () => void): boolean {
    const { world, counts } = this.#network;
    if (this.isBlocked) {
      counts.blocked++;
      this.#heldDeliveries.push(again);
      return false;
    }
    if (this.stalledUntilMs > world.nowMs) {
      counts.clogged++;
      world.at(this.stalledUntilMs, again);
      return false;
    }
    return true;
  }

  /** Runs `then` at the remote end after a network delay, retrying while the route is closed. */
  deliverAfterDelay(then: () => void, lateMs = 0): void {
    const arrive = (): void => {
      if (this.admitOrRetryLater(arrive)) then();
    };
    this.#network.world.after(this.#network.drawDelayMs() + lateMs, arrive);
  }
}

/**
 * The routes between simulated machines, and their faults. Faults are directional and identify
 * machines by address. A process without an address uses `clientsAddress`.
 */
export class Network {
  readonly world: World;
  readonly prng: Prng;
  settings: NetSettings = calmSettings;
  /** Coverage counters. Frames are those between nodes. */
  readonly counts = createTally([
    'sent',
    'delivered',
    'lost',
    'repeated',
    'reordered',
    /** Frames evicted from an overfull link. */
    'evicted',
    /** Arrivals that a blocked route dropped or held back. */
    'blocked',
    /** Arrivals delayed because `stallRoute` had stalled their route. */
    'clogged',
    /** Connection resets, each counted once. */
    'resets',
    /** Connection attempts, and those that were refused. */
    'dials',
    'refusedDials',
  ]);
  readonly #routes = new Map<string, NetworkRoute>();
  readonly #bandwidthByAddress = new Map<string, number>();

  constructor(world: World) {
    this.world = world;
    this.prng = world.createPrng('net');
  }

  /** Returns true with the given probability. `percent` may have two decimals. */
  drawChance(percent: number): boolean {
    return percent > 0 && this.prng.below(10_000) < percent * 100;
  }

  /** Draws a message delay. */
  drawDelayMs(): number {
    const { delayMs, delayMeanMs, tailPercent } = this.settings;
    let ms = delayMs;
    if (delayMeanMs > 0) ms -= delayMeanMs * Math.log(1 - this.prng.below(65_536) / 65_536);
    if (this.drawChance(tailPercent)) ms += this.drawTailDelayMs();
    return ms;
  }

  /** Draws the additional delay of a slow message. */
  drawTailDelayMs(): number {
    const { tailMs } = this.settings;
    return tailMs >= 1 ? this.prng.below(Math.floor(tailMs)) + 1 : 0;
  }

  getRoute(from: string, to: string): NetworkRoute {
    const name = `${from} ${to}`;
    const route = this.#routes.getOrInsertComputed(name, () => new NetworkRoute(this, from, to));
    return route;
  }

  /**
   * Blocks traffic from `from` to `to`. Stream data, including peer handshakes, arrives after
   * healing. Peer frames are either all lost or all delayed, chosen at random for each block.
   */
  block(from: string, to: string): void {
    const route = this.getRoute(from, to);
    if (route.isBlocked) return;
    route.isBlocked = true;
    route.dropsFramesWhenBlocked = this.prng.below(2) === 0;
  }

  /** Blocks all directions in `shape`, and returns a function that unblocks them. */
  partition(shape: PartitionShape): () => void {
    for (const [from, to] of shape) this.block(from, to);
    return () => {
      for (const [from, to] of shape) this.getRoute(from, to).unblock();
    };
  }

  /** Limits each connection to or from `address`, in each direction. Returns a function that lifts the limit. */
  throttle(address: string, bytesPerSecond: number): () => void {
    this.#bandwidthByAddress.set(address, bytesPerSecond);
    return () => void this.#bandwidthByAddress.delete(address);
  }

  bandwidthAt(address: string): number {
    return this.#bandwidthByAddress.get(address) ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Unblocks every route and lifts bandwidth limits. Routes stalled by `stallRoute` stay stalled
   * until their delay ends.
   */
  healAll(): void {
    this.#bandwidthByAddress.clear();
    for (const route of this.#routes.values()) route.unblock();
  }

  /** Delays all arrivals on the route until `forMs` has passed. */
  stallRoute(from: string, to: string, forMs: number): void {
    const route = this.getRoute(from, to);
    route.stalledUntilMs = Math.max(route.stalledUntilMs, this.world.nowMs + forMs);
  }

  /** The time at which the last stall ends. */
  get stalledUntilMs(): number {
    return Math.max(0, ...[...this.#routes.values()].map((route) => route.stalledUntilMs));
  }
}
