import { assert, type Direction, limits, noBytes } from '../../base/index.ts';
import type { Clock, Timer } from '../../io/interfaces/index.ts';
import type { PeerHello } from '../../protocol/index.ts';
import {
  decodePeerHello,
  decodePeerProof,
  encodePeerHello,
  encodePeerProof,
} from '../../protocol/index.ts';
import { checkHellos, hasSecret, noSecretRefusal } from './hello.ts';
import { closeCodes, isSelf, type Link, type LinkEvents } from './link.ts';

/** The transport under a link: a WebSocket or a simulated connection. */
export type LinkWire = {
  readonly isOpen: boolean;
  readonly unsentBytes: number;
  readonly send: (bytes: Uint8Array) => void;
  /** Sends a ping, which the other end answers with a pong. */
  readonly ping: () => void;
  readonly close: (code: number, reason: string) => void;
  /** Terminates the connection without a closing handshake. */
  readonly destroy: (reason: string) => void;
};

/** The hello messages from both ends of a link, exactly as they were sent. */
export type Hellos = { readonly dialler: Uint8Array; readonly listener: Uint8Array };

/** Creates and compares proofs that an end knows a secret. */
export type SecretProver = {
  /** True for the old secret, which is still accepted during a rotation. */
  readonly isOldSecret: boolean;
  readonly createProof: (by: keyof Hellos, hellos: Hellos) => Uint8Array;
  readonly areProofsEqual: (a: Uint8Array, b: Uint8Array) => boolean;
};

export type PeerLinkDeps = {
  readonly wire: LinkWire;
  readonly clock: Clock;
  readonly createHello: () => PeerHello;
  /**
   * One prover per accepted secret. The dialling end uses the first, and the listening end accepts
   * any. If empty, there is no secret and no proofs are exchanged.
   */
  readonly provers: readonly SecretProver[];
  /** If true, the listening end answers a peer without a secret as if it had none either. */
  readonly acceptsAnonymous?: boolean;
  readonly isPlaintextFallback?: boolean;
  /**
   * Called when the dialling end fails to prove that it knows the secret. Returns the delay in ms
   * before the rejection is sent.
   */
  readonly onWrongProof: () => number;
  /** True if this node dialled, and therefore sends its hello first. */
  readonly isOutbound: boolean;
  /** An extra check of the peer's hello. Returns the reason to reject it, or `null`. */
  readonly checkHello: (theirs: PeerHello) => string | null;
  /** An override for tests. Default: `limits.peerHelloTimeoutMs`. */
  readonly helloTimeoutMs?: number | undefined;
  readonly events: LinkEvents;
};

/**
 * One connection to one peer. The ends exchange hellos, then proofs if there is a secret, then
 * start reports, and then frames. The dialler sends its proof first, so that a caller without the
 * secret receives nothing to guess it from. Any error closes the link, and its owner opens a new
 * one. The transport reports its events through the methods below.
 */
export class PeerLink implements Link {
  readonly isOutbound: boolean;
  readonly #deps: PeerLinkDeps;
  /** The encoded hellos, as sent and received. */
  #ownHelloBytes: Uint8Array | null = null;
  #peerHelloBytes: Uint8Array | null = null;
  /** The peer's hello message, until the peer has proved that it knows the secret. */
  #helloAwaitingProof: PeerHello | null = null;
  /** The peer's hello message, until its boot history (start report) has arrived. */
  #helloAwaitingReport: PeerHello | null = null;
  #peer: PeerHello | null = null;
  /** The secret that the peer has proved it knows. */
  #matchedProver: SecretProver | null = null;
  #wasOwnProofRefused = false;
  #hasPeerNoSecret = false;
  #closeReason: string | null = null;
  #isCloseExpected = false;
  #handshakeTimer: Timer;
  #hasRejectedPeerProof = false;
  #hasReceivedSinceCheck = true;
  #silentIntervalCount = 0;
  #isClosed = false;
  #closeCode: number | null = null;
  #hasFailedToConnect = false;

  constructor(deps: PeerLinkDeps) {
    const { clock, isOutbound, helloTimeoutMs = limits.peerHelloTimeoutMs } = deps;
    this.#deps = deps;
    this.isOutbound = isOutbound;
    this.#handshakeTimer = clock.after(helloTimeoutMs, () =>
      this.terminate(`no hello within ${helloTimeoutMs} ms`),
    );
  }

  get peer(): PeerHello | null {
    return this.#peer;
  }

  get isUp(): boolean {
    return this.#peer !== null && this.#deps.wire.isOpen;
  }

  get usesOldSecret(): boolean {
    return this.#matchedProver?.isOldSecret === true;
  }

  /** True if this node dialled and the other end rejected its proof of the secret. */
  get wasOwnProofRefused(): boolean {
    return this.#wasOwnProofRefused;
  }

  /** True if this node has a secret, and the other end has said that it has none. */
  get hasPeerNoSecret(): boolean {
    return this.#hasPeerNoSecret;
  }

  get isPlaintextFallback(): boolean {
    return this.#deps.isPlaintextFallback === true;
  }

  get unsentBytes(): number {
    return this.#deps.wire.unsentBytes;
  }

  send(bytes: Uint8Array): void {
    assert(this.isUp, 'frames must only be sent on an established link');
    this.#deps.wire.send(bytes);
  }

  /**
   * Pings the peer, and closes the link after several intervals without any message. Call at a
   * fixed interval. Counting intervals instead of milliseconds means that a process resumed after
   * an hour has missed one heartbeat, and does not drop all its peers.
   */
  checkLiveness(): void {
    if (this.#peer === null) return;
    // The cluster may have moved to a behaviour version that the peer does not support.
    const refusal = checkHellos(this.#createHello(), this.#peer);
    if (refusal !== null) return this.close(closeCodes.refused, refusal, false);
    this.#silentIntervalCount = this.#hasReceivedSinceCheck ? 0 : this.#silentIntervalCount + 1;
    this.#hasReceivedSinceCheck = false;
    if (this.#silentIntervalCount >= limits.peerIdleIntervalsMax) {
      this.terminate(`no response to ${this.#silentIntervalCount} heartbeats`);
    } else {
      // Ping even while messages arrive: a peer that is sending a lot may receive nothing else from
      // this node for a while.
      this.#deps.wire.ping();
    }
  }

  close(code: number, reason: string, expected: boolean): void {
    const { wire } = this.#deps;
    this.#closeReason ??= reason;
    this.#isCloseExpected ||= expected;
    if (wire.isOpen) wire.close(code, reason);
    else wire.destroy(reason);
  }

  terminate(reason: string): void {
    this.recordFailure(reason);
    this.#deps.wire.destroy(reason);
  }

  // --- Transport events ---

  /** Starts the handshake. Call only on the dialling end. */
  onOpen(): void {
    this.#sendHello();
  }

  /** Records why the link is about to close, unless a reason is already set. */
  recordFailure(reason: string, isUnreachable = false): void {
    this.#hasFailedToConnect ||= isUnreachable;
    this.#closeReason ??= reason;
  }

  get hasPeerStopped(): boolean {
    return this.#closeCode === closeCodes.stopping;
  }

  get isUnreachable(): boolean {
    return this.#hasFailedToConnect;
  }

  /** Records a ping or a pong. */
  onHeartbeat(): void {
    this.#hasReceivedSinceCheck = true;
  }

  /**
   * Records that a message that is slow to transfer made progress. Pings and pongs may be queued
   * behind it.
   */
  onProgress(direction: Direction): void {
    this.#hasReceivedSinceCheck = true;
    if (this.isUp) this.#deps.events.onProgress(this, direction);
  }

  /** Handles a complete message. `bytes` is `null` for a text message. */
  onMessage(bytes: Uint8Array | null): void {
    this.#hasReceivedSinceCheck = true;
    // Ignore messages that arrive after this end has closed.
    if (!this.#deps.wire.isOpen) return;
    if (bytes === null) this.close(closeCodes.badFrame, 'unexpected text message', false);
    else if (this.#peer !== null) this.#deps.events.onFrame(this, bytes);
    else if (this.#helloAwaitingReport !== null) this.#onReport(bytes, this.#helloAwaitingReport);
    else if (this.#helloAwaitingProof !== null) this.#onProof(bytes, this.#helloAwaitingProof);
    else this.#onHello(bytes);
  }

  onClose(code: number, theirReason: string): void {
    assert(!this.#isClosed, 'a link must close only once');
    this.#isClosed = true;
    this.#closeCode = code;
    this.#handshakeTimer.cancel();
    const isRejectedByPeer = this.#closeReason === null && code === closeCodes.refused;
    this.#wasOwnProofRefused =
      this.isOutbound && this.#helloAwaitingProof !== null && isRejectedByPeer;
    if (this.isOutbound)
      this.#hasPeerNoSecret = isRejectedByPeer && theirReason === noSecretRefusal;
    const closeReason = theirReason === '' ? `closed (${code})` : `closed by peer: ${theirReason}`;
    const expected = this.#isCloseExpected || code === closeCodes.replaced;
    this.#deps.events.onDown(this, this.#closeReason ?? closeReason, expected);
  }

  // --- Handshake ---

  #createHello(): PeerHello {
    const hello = this.#deps.createHello();
    return this.#hasPeerNoSecret ? { ...hello, nonce: noBytes } : hello;
  }

  #sendHello(): void {
    this.#ownHelloBytes = encodePeerHello(this.#createHello());
    this.#deps.wire.send(this.#ownHelloBytes);
  }

  /** Decodes `bytes`. On failure, closes the link and returns `null`. */
  #decode<T>(decode: (bytes: Uint8Array) => T, bytes: Uint8Array): T | null {
    try {
      return decode(bytes);
    } catch (error) {
      this.close(closeCodes.badFrame, String(error), false);
      return null;
    }
  }

  #onHello(bytes: Uint8Array): void {
    const theirs = this.#decode(decodePeerHello, bytes);
    if (theirs === null) return;
    this.#hasPeerNoSecret = this.#deps.acceptsAnonymous === true && !hasSecret(theirs);
    const mine = this.#createHello();
    if (isSelf(mine, theirs)) return this.close(closeCodes.replaced, 'connected to itself', true);
    const refusal = checkHellos(mine, theirs) ?? this.#deps.checkHello(theirs);
    if (refusal !== null) return this.close(closeCodes.refused, refusal, false);
    this.#peerHelloBytes = bytes.slice();
    if (!this.isOutbound) this.#sendHello();
    const { provers, wire } = this.#deps;
    const [first] = provers;
    if (first === undefined || this.#hasPeerNoSecret) return this.#onAuthenticated(theirs);
    this.#helloAwaitingProof = theirs;
    if (this.isOutbound) wire.send(encodePeerProof(this.#createProof(first, 'dialler')));
  }

  #createProof({ createProof }: SecretProver, by: keyof Hellos): Uint8Array {
    const [mine, theirs] = [this.#ownHelloBytes, this.#peerHelloBytes];
    assert(mine !== null && theirs !== null, 'proofs must not be exchanged before both hellos');
    return createProof(
      by,
      this.isOutbound ? { dialler: mine, listener: theirs } : { dialler: theirs, listener: mine },
    );
  }

  #onProof(bytes: Uint8Array, theirs: PeerHello): void {
    // Only one attempt is allowed. Ignore further messages until the delayed rejection is sent.
    if (this.#hasRejectedPeerProof) return;
    const proof = this.#decode(decodePeerProof, bytes);
    const { clock, provers, wire, onWrongProof } = this.#deps;
    if (proof === null) return;
    const known = this.isOutbound ? provers.slice(0, 1) : provers;
    const by = this.isOutbound ? 'listener' : 'dialler';
    const matched = known.find((prover) =>
      prover.areProofsEqual(proof, this.#createProof(prover, by)),
    );
    if (matched !== undefined) {
      this.#matchedProver = matched;
      if (!this.isOutbound) wire.send(encodePeerProof(this.#createProof(matched, 'listener')));
      return this.#onAuthenticated(theirs);
    }
    this.#hasRejectedPeerProof = true;
    this.#handshakeTimer.cancel();
    const refuse = () =>
      this.close(closeCodes.refused, 'secret: peer has a different secret', false);
    if (this.isOutbound) refuse();
    else this.#handshakeTimer = clock.after(onWrongProof(), refuse);
  }

  #onAuthenticated(theirs: PeerHello): void {
    this.#helloAwaitingProof = null;
    this.#helloAwaitingReport = theirs;
    this.#deps.wire.send(this.#deps.events.createStartReport(theirs));
  }

  #onReport(bytes: Uint8Array, theirs: PeerHello): void {
    const refusal = this.#deps.events.onStartReport(theirs, bytes);
    if (refusal !== null) return this.close(closeCodes.refused, refusal, false);
    this.#handshakeTimer.cancel();
    this.#helloAwaitingReport = null;
    this.#peer = theirs;
    this.#deps.events.onUp(this);
  }
}
