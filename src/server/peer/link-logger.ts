import type { NodeId } from '../../base/index.ts';
import type { Logger } from '../../io/interfaces/index.ts';

/**
 * The maximum number of failure reasons that are remembered to avoid logging them twice. Beyond it,
 * all are cleared and may be logged again.
 */
const reasonsMax = 512;

/**
 * Logs link state changes. A peer's failure is logged once, not on every retry, until it reconnects
 * or the reason changes.
 */
export class LinkLogger {
  readonly #logger: Logger;
  /** The boot number of each peer that was logged as connected. */
  readonly #bootByConnectedPeer = new Map<NodeId, number>();
  readonly #lastDownReasonByPeer = new Map<string, string>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  logUp(peer: NodeId, boot: number, dialled: boolean): void {
    this.#lastDownReasonByPeer.delete(peer);
    const fields = { peer, boot, dialled };
    // Peers dial each other, so log the second link only at debug level.
    if (this.#bootByConnectedPeer.get(peer) === boot) this.#logger.debug(fields, 'link up');
    else this.#logger.info(fields, 'link up');
    this.#bootByConnectedPeer.set(peer, boot);
  }

  /**
   * Logs a closed link. `peer` is `null` if the other end did not identify itself, and `from` is
   * then used as the key.
   */
  logDown(peer: NodeId | null, reason: string, from: string | null, isUnreachable = false): void {
    const key = peer ?? from ?? '';
    const before = this.#lastDownReasonByPeer.get(key);
    if (before === reason) return;
    if (this.#lastDownReasonByPeer.size >= reasonsMax) this.#lastDownReasonByPeer.clear();
    this.#lastDownReasonByPeer.set(key, reason);
    if (peer !== null) this.#bootByConnectedPeer.delete(peer);
    const fields = { peer, from, reason };
    // It is expected that a peer is unreachable after its link has closed.
    if (before !== undefined && isUnreachable) {
      this.#logger.debug(fields, 'link down');
    } else {
      this.#logger.info(fields, 'link down');
    }
  }

  /**
   * Returns why the last link to `peer` closed or failed to open, or `null` if it is connected or
   * nothing is known.
   */
  lastErrorFor(peer: NodeId): string | null {
    return this.#lastDownReasonByPeer.get(peer) ?? null;
  }

  forget(peer: NodeId): void {
    this.#lastDownReasonByPeer.delete(peer);
    this.#bootByConnectedPeer.delete(peer);
  }
}
