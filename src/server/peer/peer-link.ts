import { assert, type Direction, limits } from '../../base/index.ts';
import type { Clock, Timer } from '../../io/interfaces/index.ts';
import type { PeerHello } from '../../protocol/index.ts';
import {
  decodePeerHello,
  decodePeerProof,
  encodePeerHello,
  encodePeerProof,
} from '../../protocol/index.ts';
import { refusalOf } from './greeting.ts';
import { closeCodes, isSelf, type Link, type LinkEvents, reportsFrom } from './link.ts';

/** What carries a link: a WebSocket, or what the simulator makes up. */
export type LinkWire = {
  readonly isOpen: boolean;
  readonly unsentBytes: number;
  readonly send: (bytes: Uint8Array) => void;
  /** Asks the other end for a sign of life. */
  readonly ping: () => void;
  readonly close: (code: number, reason: string) => void;
  /** Ends at once, without a word. */
  readonly cut: (reason: string) => void;
};

/** Both hellos of a link, as they were on the wire. */
export type Hellos = { readonly dialler: Uint8Array; readonly listener: Uint8Array };

/** How ends show each other that they know the secret. */
export type Proofs = {
  /** Of a secret that another has replaced, and that is still accepted. */
  readonly isOld: boolean;
  readonly make: (by: keyof Hellos, hellos: Hellos) => Uint8Array;
  readonly isSame: (a: Uint8Array, b: Uint8Array) => boolean;
};

export type PeerLinkParts = {
  readonly wire: LinkWire;
  readonly clock: Clock;
  readonly hello: () => PeerHello;
  /** Who dials shows the first, and who is dialled takes any of them. Empty: there is no secret, and hellos are all. */
  readonly proofs: readonly Proofs[];
  /** Who dialled has no proof; answers after how many ms that is said. */
  readonly wrongProof: () => number;
  /** We dialled: we say our hello first. */
  readonly dialled: boolean;
  /** Why this hello is not the one expected, beyond what always holds; `null` when it is. */
  readonly expect: (theirs: PeerHello) => string | null;
  /** For tests; `limits.peerHelloTimeoutMs` unless given. */
  readonly helloTimeoutMs?: number | undefined;
  readonly events: LinkEvents;
};

/**
 * One connection to one peer, from its opening to its end. First a hello each way; with a secret a proof each way,
 * the dialler's first, so that who does not know the secret hears nothing to guess it from; then frames. Whatever
 * goes wrong ends it; its owner opens another. Whoever owns the wire tells it what happens there.
 */
export class PeerLink implements Link {
  readonly dialled: boolean;
  readonly #parts: PeerLinkParts;
  /** The hellos, as sent and heard. */
  #mine: Uint8Array | null = null;
  #theirs: Uint8Array | null = null;
  /** Heard and fit, and still to be proven. */
  #unproven: PeerHello | null = null;
  /** Proven, and still to say what it knows of starts. */
  #unreported: PeerHello | null = null;
  #peer: PeerHello | null = null;
  /** What the other end knows, once that is shown. */
  #fitting: Proofs | null = null;
  #isProofRefused = false;
  #reason: string | null = null;
  #expected = false;
  #deadline: Timer;
  #refused = false;
  #heard = true;
  #quietTimes = 0;
  #closed = false;
  #isUnreachable = false;

  constructor(parts: PeerLinkParts) {
    const { clock, dialled, helloTimeoutMs = limits.peerHelloTimeoutMs } = parts;
    this.#parts = parts;
    this.dialled = dialled;
    this.#deadline = clock.after(helloTimeoutMs, () =>
      this.end(`no hello within ${helloTimeoutMs} ms`),
    );
  }

  get peer(): PeerHello | null {
    return this.#peer;
  }

  get isUp(): boolean {
    return this.#peer !== null && this.#parts.wire.isOpen;
  }

  get usesOldSecret(): boolean {
    return this.#fitting?.isOld === true;
  }

  /** We dialled, and the other end does not know the secret that we showed. */
  get isProofRefused(): boolean {
    return this.#isProofRefused;
  }

  get unsentBytes(): number {
    return this.#parts.wire.unsentBytes;
  }

  send(bytes: Uint8Array): void {
    assert(this.isUp, 'frames are sent on a link that is up');
    this.#parts.wire.send(bytes);
  }

  /**
   * Called in even steps of time. A peer that stays silent through several of them although it was
   * asked for a sign of life is taken for gone. Steps are counted, not milliseconds: a process
   * that was stopped for an hour and goes on has missed one step, not all its peers.
   */
  beat(): void {
    if (this.#peer === null) return;
    // The cluster may follow rules by now that the peer does not know.
    const refusal = refusalOf(this.#parts.hello(), this.#peer);
    if (refusal !== null) return this.close(closeCodes.refused, refusal, false);
    this.#quietTimes = this.#heard ? 0 : this.#quietTimes + 1;
    this.#heard = false;
    if (this.#quietTimes >= limits.peerQuietTimesMax) {
      this.end(`silent through ${this.#quietTimes} signs of life asked for`);
    } else {
      // Also while it is heard: where it sends us much, a ping of ours is all that comes its way soon.
      this.#parts.wire.ping();
    }
  }

  close(code: number, reason: string, expected: boolean): void {
    const { wire } = this.#parts;
    this.#reason ??= reason;
    this.#expected ||= expected;
    if (wire.isOpen) wire.close(code, reason);
    else wire.cut(reason);
  }

  end(reason: string): void {
    this.failed(reason);
    this.#parts.wire.cut(reason);
  }

  // --- what the wire tells ------------------------------------------------------------------------

  /** To be called at the end that dialled. */
  opened(): void {
    this.#sayHello();
  }

  /** Why it is about to close, if nothing else was the reason. */
  failed(reason: string, isUnreachable = false): void {
    this.#isUnreachable ||= isUnreachable;
    this.#reason ??= reason;
  }

  get isUnreachable(): boolean {
    return this.#isUnreachable;
  }

  /** A sign of life. */
  sign(): void {
    this.#heard = true;
  }

  /** A slow message made progress. Pings and pongs may be queued behind it. */
  progressed(direction: Direction): void {
    this.#heard = true;
    if (this.isUp) this.#parts.events.progress(this, direction);
  }

  /** @param bytes  a whole message; `null`: it was text. */
  received(bytes: Uint8Array | null): void {
    this.#heard = true;
    // What comes after we closed is not heard any more.
    if (!this.#parts.wire.isOpen) return;
    if (bytes === null) this.close(closeCodes.badFrame, 'a text message', false);
    else if (this.#peer !== null) this.#parts.events.frame(this, bytes);
    else if (this.#unreported !== null) this.#onReport(bytes, this.#unreported);
    else if (this.#unproven !== null) this.#onProof(bytes, this.#unproven);
    else this.#onHello(bytes);
  }

  closed(code: number, theirReason: string): void {
    assert(!this.#closed, 'a link closes once');
    this.#closed = true;
    this.#deadline.cancel();
    const isTheirs = this.#reason === null && code === closeCodes.refused;
    this.#isProofRefused = this.dialled && this.#unproven !== null && isTheirs;
    const said = theirReason === '' ? `closed (${code})` : `closed by peer: ${theirReason}`;
    const expected = this.#expected || code === closeCodes.replaced;
    this.#parts.events.down(this, this.#reason ?? said, expected);
  }

  // --- hellos, proofs, reports --------------------------------------------------------------------

  #sayHello(): void {
    this.#mine = encodePeerHello(this.#parts.hello());
    this.#parts.wire.send(this.#mine);
  }

  /** `null`, and the link closed, when `decode` cannot read `bytes`. */
  #decoded<T>(decode: (bytes: Uint8Array) => T, bytes: Uint8Array): T | null {
    try {
      return decode(bytes);
    } catch (error) {
      this.close(closeCodes.badFrame, String(error), false);
      return null;
    }
  }

  #onHello(bytes: Uint8Array): void {
    const theirs = this.#decoded(decodePeerHello, bytes);
    if (theirs === null) return;
    const mine = this.#parts.hello();
    if (isSelf(mine, theirs)) return this.close(closeCodes.replaced, 'this node itself', true);
    const refusal = refusalOf(mine, theirs) ?? this.#parts.expect(theirs);
    if (refusal !== null) return this.close(closeCodes.refused, refusal, false);
    this.#theirs = bytes.slice();
    if (!this.dialled) this.#sayHello();
    const { proofs, wire } = this.#parts;
    const [first] = proofs;
    if (first === undefined) return this.#proven(theirs);
    this.#unproven = theirs;
    if (this.dialled) wire.send(encodePeerProof(this.#proof(first, 'dialler')));
  }

  #proof({ make }: Proofs, by: keyof Hellos): Uint8Array {
    const [mine, theirs] = [this.#mine, this.#theirs];
    assert(mine !== null && theirs !== null, 'proofs come after both hellos');
    return make(
      by,
      this.dialled ? { dialler: mine, listener: theirs } : { dialler: theirs, listener: mine },
    );
  }

  #onProof(bytes: Uint8Array, theirs: PeerHello): void {
    // Its one try was wrong, and what it says until it is told so is not heard.
    if (this.#refused) return;
    const proof = this.#decoded(decodePeerProof, bytes);
    const { clock, proofs, wire, wrongProof } = this.#parts;
    if (proof === null) return;
    const known = this.dialled ? proofs.slice(0, 1) : proofs;
    const by = this.dialled ? 'listener' : 'dialler';
    const fitting = known.find((one) => one.isSame(proof, this.#proof(one, by)));
    if (fitting !== undefined) {
      this.#fitting = fitting;
      if (!this.dialled) wire.send(encodePeerProof(this.#proof(fitting, 'listener')));
      return this.#proven(theirs);
    }
    this.#refused = true;
    this.#deadline.cancel();
    const refuse = () => this.close(closeCodes.refused, 'secret: peer has another', false);
    if (this.dialled) refuse();
    else this.#deadline = clock.after(wrongProof(), refuse);
  }

  #proven(theirs: PeerHello): void {
    this.#unproven = null;
    if (theirs.version < reportsFrom) return this.#onReport(null, theirs);
    this.#unreported = theirs;
    this.#parts.wire.send(this.#parts.events.report(theirs));
  }

  #onReport(bytes: Uint8Array | null, theirs: PeerHello): void {
    const refusal = this.#parts.events.reported(theirs, bytes);
    if (refusal !== null) return this.close(closeCodes.refused, refusal, false);
    this.#deadline.cancel();
    this.#unreported = null;
    this.#peer = theirs;
    this.#parts.events.up(this);
  }
}
