import { limits } from '../../../base/index.ts';
import type { Tick } from './decide.ts';

/**
 * How long a node that is a quorum by itself waits for peers, any of which may have seen a later start of it. In this
 * time, members that joined later can dial it, and it can find known members at their current addresses.
 */
const aloneMs = limits.peerRedialMsMax + limits.startConfirmMs;

/** Times a restarted node's wait for the confirmation of its start. */
export class StartWait {
  /** Since when a quorum has confirmed the start without interruption. */
  #quorumAtMs: number | null = null;
  /** When the peers were last asked for their reports. */
  #requestedAtMs: number | null = null;

  measure(nowMs: number, hasQuorum: boolean): Tick['waited'] {
    this.#quorumAtMs = hasQuorum ? (this.#quorumAtMs ?? nowMs) : null;
    const waitedMs = nowMs - (this.#quorumAtMs ?? nowMs);
    if (waitedMs >= aloneMs) return 'forAnyPeer';
    return waitedMs >= limits.startConfirmMs ? 'forLinkedPeers' : 'briefly';
  }

  /** Returns true at intervals while there is no quorum. */
  shouldQueryAgain(nowMs: number): boolean {
    if (this.#quorumAtMs !== null) return false;
    this.#requestedAtMs ??= nowMs;
    if (nowMs - this.#requestedAtMs < aloneMs) return false;
    this.#requestedAtMs = nowMs;
    return true;
  }
}
