import type { NodeId, Prng } from '../../base/index.ts';
import { limits } from '../../base/index.ts';
import type { Clock, Timer } from '../../io/interfaces/index.ts';
import type { PeerHello } from '../../protocol/index.ts';
import type { Link, LinkEvents } from './link.ts';

export type DiallerDeps = {
  readonly address: string;
  readonly clock: Clock;
  readonly prng: Prng;
  /** Opens a link. Returns the reason if the address cannot be dialled. */
  readonly dial: (address: string, events: LinkEvents) => Link | string;
  readonly events: LinkEvents;
  readonly onUnusableAddress: (reason: string) => void;
  /**
   * Checked before each attempt. Returns false if the peer last seen at this address is already
   * connected.
   */
  readonly shouldDial: () => boolean;
};

/** A link that lasts this long resets the backoff. */
const stableLinkMs = 1000;

/** Keeps a link to one address open, and reconnects with exponential backoff and jitter. */
export class Dialler {
  readonly address: string;
  readonly #deps: DiallerDeps;
  #link: Link | null = null;
  #timer: Timer | null = null;
  #backoffMs: number = limits.peerRedialMsMin;
  #upAtMs: number | null = null;
  #isStopped = false;
  /**
   * The last peer at this address. Reset when the link breaks, since another node may have the
   * address by then.
   */
  #lastPeer: NodeId | null = null;

  constructor(deps: DiallerDeps) {
    this.#deps = deps;
    this.address = deps.address;
  }

  /** The hello message of the connected peer. */
  get peer(): PeerHello | null {
    return this.#link?.peer ?? null;
  }

  get lastPeer(): NodeId | null {
    return this.#lastPeer;
  }

  start(): void {
    this.#timer = null;
    const { address, clock, dial, events, shouldDial } = this.#deps;
    if (!shouldDial()) return this.#scheduleRetry();
    const link = dial(address, {
      ...events,
      onUp: (opened) => {
        this.#upAtMs = clock.now();
        this.#lastPeer = opened.peer?.nodeId ?? null;
        events.onUp(opened);
      },
      onDown: (closed, reason, expected) => this.#onDown(closed, reason, expected),
    });
    if (typeof link === 'string') {
      this.#scheduleRetry();
      this.#deps.onUnusableAddress(link);
    } else this.#link = link;
  }

  checkLiveness(): void {
    this.#link?.checkLiveness();
  }

  /**
   * Resets the backoff and dials immediately. Call when a peer is known to be running at this
   * address.
   */
  dialNow(): void {
    if (this.#isStopped) return;
    this.#backoffMs = limits.peerRedialMsMin;
    if (this.#timer === null) return;
    this.#timer.cancel();
    this.start();
  }

  /** Stops dialling and closes the link gracefully. Its `onDown` event still fires. */
  stop(code: number, reason: string): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#timer = null;
    this.#link?.close(code, reason, true);
  }

  /** Terminates the link without a closing handshake. */
  terminate(): void {
    this.#link?.terminate('stopped');
  }

  get hasNoLink(): boolean {
    return this.#link === null;
  }

  #onDown(link: Link, reason: string, expected: boolean): void {
    this.#link = null;
    const upAt = this.#upAtMs;
    this.#upAtMs = null;
    if (upAt !== null && this.#deps.clock.now() - upAt >= stableLinkMs) {
      this.#backoffMs = limits.peerRedialMsMin;
    }
    if (!expected) this.#lastPeer = null;
    if (!this.#isStopped) this.#scheduleRetry();
    this.#deps.events.onDown(link, reason, expected);
  }

  #scheduleRetry(): void {
    const { clock, prng } = this.#deps;
    // Randomise half of the delay, so that diallers do not synchronise.
    const half = this.#backoffMs / 2;
    const delayMs = half + prng.below(half + 1);
    this.#backoffMs = Math.min(limits.peerRedialMsMax, this.#backoffMs * 2);
    this.#timer = clock.after(delayMs, () => this.start());
  }
}
