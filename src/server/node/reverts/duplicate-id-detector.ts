import { limits, type NodeId } from '../../../base/index.ts';
import type { StartsReport } from '../../../protocol/index.ts';

/** Detects that another process runs under this node's id, from a copy of its data directory. */
export class DuplicateIdDetector {
  readonly #awakeMs: () => number;
  /** For how long a link to a machine that has disappeared can still look alive. */
  readonly #staleLinkMs: number;
  /**
   * The peers that have reported another node with this node's id, or are that node, with the times
   * of their first and last report.
   */
  readonly #sightings = new Map<
    NodeId,
    { readonly firstSeenAtMs: number; readonly lastSeenAtMs: number }
  >();
  /**
   * The last node with the same id that connected while still waiting for startup confirmation, and
   * whether it must give up the id.
   */
  #unconfirmedDuplicate: { readonly nonce: string; readonly mustYieldId: boolean } | null = null;

  constructor(awakeMs: () => number, peerIdleMs: number) {
    this.#staleLinkMs = (limits.peerIdleIntervalsMax + 1) * peerIdleMs + limits.peerRedialMsMax;
    this.#awakeMs = awakeMs;
  }

  /** It is `certain` once a peer has reported another node with this id for longer than a stale link could explain. */
  get finding(): 'certain' | 'suspected' | null {
    if (this.#sightings.size === 0) return null;
    const sightings = [...this.#sightings.values()];
    if (sightings.some((one) => one.lastSeenAtMs - one.firstSeenAtMs >= this.#staleLinkMs))
      return 'certain';
    const nowMs = this.#awakeMs();
    return sightings.some((one) => nowMs - one.lastSeenAtMs < this.#staleLinkMs)
      ? 'suspected'
      : null;
  }

  setUnconfirmedDuplicate(nonce: string, mustYieldId: boolean): void {
    this.#unconfirmedDuplicate = { nonce, mustYieldId };
  }

  /**
   * Records whether `peer` reports another node with this id. `ownNonce` identifies the current
   * start of this node.
   */
  observe(peer: NodeId, report: StartsReport | null, ownNonce: string): void {
    if (report === null || !report.isElsewhere) {
      this.#sightings.delete(peer);
      return;
    }
    const nowMs = this.#awakeMs();
    const nonce = report.waitingElsewhere?.nonce;
    const rival = this.#unconfirmedDuplicate?.nonce === nonce ? this.#unconfirmedDuplicate : null;
    // If both nodes with this id are still waiting for startup confirmation, only one of them must
    // give up the id.
    const otherYields = nonce !== undefined && (rival?.mustYieldId ?? nonce < ownNonce);
    const firstSeenAtMs = otherYields ? nowMs : (this.#sightings.get(peer)?.firstSeenAtMs ?? nowMs);
    this.#sightings.set(peer, { firstSeenAtMs, lastSeenAtMs: nowMs });
  }

  evict(shouldEvict: (peer: NodeId) => boolean): void {
    for (const peer of this.#sightings.keys()) if (shouldEvict(peer)) this.#sightings.delete(peer);
  }
}
