import type { Prng } from '../../base/index.ts';
import type { NativeReply, NativeRequest } from '../../protocol/client/index.ts';
import { tallyOf } from '../tally.ts';
import type { World } from '../world.ts';
import type { Shape } from './shapes.ts';

/** How a network behaves without any fault: drawn by the plan for a run, and changed in its course. */
export type NetSettings = {
  /** Nothing arrives sooner. */
  readonly delayMs: number;
  /** Added to it: exponential, with this mean. */
  readonly delayMeanMs: number;
  /** So many of a hundred take up to `tailMs` longer than that. */
  readonly tailPercent: number;
  readonly tailMs: number;
  /**
   * Of a hundred frames between nodes. Clients' connections are streams: late or closed, never with a
   * gap, a repeat or another order.
   */
  readonly lossPercent: number;
  readonly repeatPercent: number;
  readonly reorderPercent: number;
  /** Frames on their way over one directed link. Beyond: a random one of them is evicted. */
  readonly linkFramesMax: number;
};

/** A quick network without faults. */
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

/** Hears what clients of the native protocol ask nodes, and what these answer, connection by connection. */
export type NativeTap = {
  readonly request: (connection: object, request: NativeRequest) => void;
  readonly reply: (connection: object, reply: NativeReply) => void;
  readonly closed: (connection: object) => void;
};

/** The way of everybody who has no address. */
export const clientsWay = 'workloads';

/** Sent again by the kernel within this long, once it can arrive. */
const resendMs = 200;

/** One direction between two machines: what is wrong with it, and what waits for it to be better. */
export class Way {
  readonly #network: Network;
  readonly from: string;
  readonly to: string;
  /** Nothing arrives. */
  blocked = false;
  /** Frames between nodes that would arrive while it is blocked are lost; else they come late. */
  drops = false;
  clogUntilMs = 0;
  /** Of all messages that were sent this way. */
  sentBytes = 0;
  #held: (() => void)[] = [];

  constructor(network: Network, from: string, to: string) {
    this.#network = network;
    this.from = from;
    this.to = to;
  }

  /** Something can arrive now. */
  get open(): boolean {
    return !this.blocked && this.clogUntilMs <= this.#network.world.nowMs;
  }

  /** The bandwidth of each connection on this way; `Infinity` if it is not limited. */
  get bytesPerSecond(): number {
    const network = this.#network;
    return Math.min(network.bandwidthAt(this.from), network.bandwidthAt(this.to));
  }

  /** What was held is sent again, in its order, after a moment. */
  unblock(): void {
    if (!this.blocked) return;
    this.blocked = false;
    const { world, chance } = this.#network;
    const atMs = world.nowMs + this.#network.delayMs() + chance.below(resendMs);
    const held = this.#held;
    this.#held = [];
    for (const then of held) world.at(atMs, then);
  }

  /** False: it cannot arrive now, and `again` is called when it may. */
  admits(again: () => void): boolean {
    const { world, counts } = this.#network;
    if (this.blocked) {
      counts.blocked++;
      this.#held.push(again);
      return false;
    }
    if (this.clogUntilMs > world.nowMs) {
      counts.clogged++;
      world.at(this.clogUntilMs, again);
      return false;
    }
    return true;
  }

  /** `then` happens at the other end, sooner or later: what is lost is sent again. */
  carry(then: () => void, lateMs = 0): void {
    const arrive = (): void => {
      if (this.admits(arrive)) then();
    };
    this.#network.world.after(this.#network.delayMs() + lateMs, arrive);
  }
}

/**
 * The ways between made-up machines, and what is wrong with them. Faults have a direction and name machines by their
 * addresses; a process that was never given an address goes by `clientsWay`.
 */
export class Network {
  readonly world: World;
  readonly chance: Prng;
  settings: NetSettings = calmSettings;
  /** What happened so far; frames are those between nodes. */
  readonly counts = tallyOf([
    'sent',
    'delivered',
    'lost',
    'repeated',
    'reordered',
    /** From a link with too many. */
    'evicted',
    /** Arrivals that a blocked way threw away, or kept until it is open again. */
    'blocked',
    /** Arrivals that waited for the end of a clog. */
    'clogged',
    /** Connections cut, each counted once. */
    'resets',
    /** Attempts to open a connection, and those that nobody listened to. */
    'dials',
    'refusedDials',
  ]);
  readonly #ways = new Map<string, Way>();
  readonly #bandwidths = new Map<string, number>();

  constructor(world: World) {
    this.world = world;
    this.chance = world.chance('net');
  }

  /** Whether it happens this time; `percent` may have two decimals. */
  hits(percent: number): boolean {
    return percent > 0 && this.chance.below(10_000) < percent * 100;
  }

  /** A delay, drawn. */
  delayMs(): number {
    const { delayMs, delayMeanMs, tailPercent } = this.settings;
    let ms = delayMs;
    if (delayMeanMs > 0) ms -= delayMeanMs * Math.log(1 - this.chance.below(65_536) / 65_536);
    if (this.hits(tailPercent)) ms += this.tailMs();
    return ms;
  }

  /** How much longer one takes that takes long. */
  tailMs(): number {
    const { tailMs } = this.settings;
    return tailMs >= 1 ? this.chance.below(Math.floor(tailMs)) + 1 : 0;
  }

  way(from: string, to: string): Way {
    const name = `${from} ${to}`;
    let way = this.#ways.get(name);
    if (way === undefined) {
      way = new Way(this, from, to);
      this.#ways.set(name, way);
    }
    return way;
  }

  /**
   * Nothing arrives at `to` from `from`. What a stream carries, hellos of links included, comes after
   * healing; frames between nodes are lost while one such fault lasts, or come after it, by chance.
   */
  block(from: string, to: string): void {
    const way = this.way(from, to);
    if (way.blocked) return;
    way.blocked = true;
    way.drops = this.chance.below(2) === 0;
  }

  /** Blocks all of these; returns what opens them again. */
  cut(shape: Shape): () => void {
    for (const [from, to] of shape) this.block(from, to);
    return () => {
      for (const [from, to] of shape) this.way(from, to).unblock();
    };
  }

  /** Limits each connection to or from `address`, in each direction. Returns a function that lifts the limit. */
  throttle(address: string, bytesPerSecond: number): () => void {
    this.#bandwidths.set(address, bytesPerSecond);
    return () => void this.#bandwidths.delete(address);
  }

  bandwidthAt(address: string): number {
    return this.#bandwidths.get(address) ?? Number.POSITIVE_INFINITY;
  }

  /** Opens every way and lifts bandwidth limits; clogs end when they end. */
  healAll(): void {
    this.#bandwidths.clear();
    for (const way of this.#ways.values()) way.unblock();
  }

  /** What would arrive on that way within `forMs` waits until then. */
  clog(from: string, to: string, forMs: number): void {
    const way = this.way(from, to);
    way.clogUntilMs = Math.max(way.clogUntilMs, this.world.nowMs + forMs);
  }
}
