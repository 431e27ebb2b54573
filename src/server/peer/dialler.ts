import type { NodeId, Prng } from '../../base/index.ts';
import { limits } from '../../base/index.ts';
import type { Clock, Timer } from '../../io/interfaces/index.ts';
import type { PeerHello } from '../../protocol/index.ts';
import type { Link, LinkEvents } from './link.ts';

export type DiallerParts = {
  readonly address: string;
  readonly clock: Clock;
  readonly prng: Prng;
  /** `null`: the address makes no URL. */
  readonly dial: (address: string, events: LinkEvents) => Link | null;
  readonly events: LinkEvents;
  readonly unusable: (reason: string) => void;
  /** Asked before each try: is anybody missing who may be there? */
  readonly isWanted: () => boolean;
};

/** A link that lasted this long was a good one: the next pause begins small again. */
const goodLinkMs = 1000;

/** Keeps a link to one address open: dials, and dials again with a pause that grows and jitters. */
export class Dialler {
  readonly address: string;
  readonly #parts: DiallerParts;
  #link: Link | null = null;
  #timer: Timer | null = null;
  #pauseMs: number = limits.peerRedialMsMin;
  #upAtMs: number | null = null;
  #stopped = false;
  /** Who was there last; `null`: nobody, or the link broke since, and it may be another by now. */
  #lastPeer: NodeId | null = null;

  constructor(parts: DiallerParts) {
    this.#parts = parts;
    this.address = parts.address;
  }

  /** Whom it is linked with now. */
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
      this.#parts.unusable(`"${address}" is no address`);
    }
    this.#link = link;
  }

  beat(): void {
    this.#link?.beat();
  }

  /** Somebody is heard of who may be there: a pause can end now. */
  wake(): void {
    if (this.#stopped) return;
    this.#pauseMs = limits.peerRedialMsMin;
    if (this.#timer === null) return;
    this.#timer.cancel();
    this.start();
  }

  /** No more dialling; the link closes in order, and its `down` event comes. */
  stop(code: number, reason: string): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#timer = null;
    this.#link?.close(code, reason, true);
  }

  /** Closes what is still open, without a word. */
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
    // Half of the pause is fixed and half is chance, so that diallers do not fall into step.
    const half = this.#pauseMs / 2;
    const pauseMs = half + prng.below(half + 1);
    this.#pauseMs = Math.min(limits.peerRedialMsMax, this.#pauseMs * 2);
    this.#timer = clock.after(pauseMs, () => this.start());
  }
}
