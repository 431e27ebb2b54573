import type { NodeId, Prng } from '../../base/index.ts';
import { limits } from '../../base/index.ts';
import type { Clock, Timer } from '../../io/interfaces/index.ts';
import type { PeerHello } from '../../protocol/index.ts';
import type { Link, LinkEvents } from './link.ts';

export type DiallerParts = {
  readonly address: string;
  readonly clock: Clock;
  readonly prng: Prng;
  /** Opens a link. Returns `null` if the address is not valid in a URL. */
  readonly dial: (address: string, events: LinkEvents) => Link | null;
  readonly events: LinkEvents;
  readonly unusable: (reason: string) => void;
  /**
   * Checked before each attempt. Returns false if the peer last seen at this address is already
   * connected.
   */
  readonly isWanted: () => boolean;
};

/** A link that lasts this long resets the backoff. */
const goodLinkMs = 1000;

/** Keeps a link to one address open, and reconnects with exponential backoff and jitter. */
export class Dialler {
  readonly address: string;
  readonly #parts: DiallerParts;
  #link: Link | null = null;
  #timer: Timer | null = null;
  #pauseMs: number = limits.peerRedialMsMin;
  #upAtMs: number | null = null;
  #stopped = false;
  /**
   * The last peer at this address. Reset when the link breaks, since another node may have the
   * address by then.
   */
  #lastPeer: NodeId | null = null;

  constructor(parts: DiallerParts) {
    this.#parts = parts;
    this.address = parts.address;
  }

  /** The hello of the connected peer. */
  get peer(): PeerHello | null {
    return this.#link?.peer ?? null;
  }

  get lastPeer(): NodeId | null {
    return this.#lastPeer;
  }

  start(): void {
    this.#timer = null;
    const { address, clock, dial, events, isWanted } = this.#parts;
    if (!isWanted()) return this.#again();
    const link = dial(address, {
      ...events,
      up: (opened) => {
        this.#upAtMs = clock.now();
        this.#lastPeer = opened.peer?.nodeId ?? null;
        events.up(opened);
      },
      down: (closed, reason, expected) => this.#onDown(closed, reason, expected),
    });
    if (link === null) {
      this.#again();
      this.#parts.unusable(`"${address}" is not a valid address`);
    }
    this.#link = link;
  }

  beat(): void {
    this.#link?.beat();
  }

  /**
   * Resets the backoff and dials immediately. Call when a peer is known to be running at this
   * address.
   */
  wake(): void {
    if (this.#stopped) return;
    this.#pauseMs = limits.peerRedialMsMin;
    if (this.#timer === null) return;
    this.#timer.cancel();
    this.start();
  }

  /** Stops dialling and closes the link gracefully. Its `down` event still fires. */
  stop(code: number, reason: string): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#timer = null;
    this.#link?.close(code, reason, true);
  }

  /** Terminates the link without a closing handshake. */
  end(): void {
    this.#link?.end('stopped');
  }

  get isIdle(): boolean {
    return this.#link === null;
  }

  #onDown(link: Link, reason: string, expected: boolean): void {
    this.#link = null;
    const upAt = this.#upAtMs;
    this.#upAtMs = null;
    if (upAt !== null && this.#parts.clock.now() - upAt >= goodLinkMs) {
      this.#pauseMs = limits.peerRedialMsMin;
    }
    if (!expected) this.#lastPeer = null;
    if (!this.#stopped) this.#again();
    this.#parts.events.down(link, reason, expected);
  }

  #again(): void {
    const { clock, prng } = this.#parts;
    // Randomise half of the delay, so that diallers do not synchronise.
    const half = this.#pauseMs / 2;
    const pauseMs = half + prng.below(half + 1);
    this.#pauseMs = Math.min(limits.peerRedialMsMax, this.#pauseMs * 2);
    this.#timer = clock.after(pauseMs, () => this.start());
  }
}
