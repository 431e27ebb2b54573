import { limits, type NodeId, type Prng } from '../../base/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';

/** Failures that last this long are no ordinary failover. */
const failoverMs = limits.requestTimeoutMs;
/** Failures that are further apart are unrelated. A pending request fails more often. */
const unrelatedMs = 2 * limits.requestTimeoutMs;
/** The minimum interval between searches, to which up to half is added as jitter. */
const searchIntervalMs = 1000;

/**
 * What to do about a node that fails to serve a request: `leave` it at once, `search` for another
 * node and leave only if one responds, or `stay` for now.
 */
type SwitchDecision = 'leave' | 'search' | 'stay';

/**
 * Keeps a client from reconnecting over and over while no node has a majority. The client must still
 * try other nodes regularly, because it cannot tell that from a partition of its own node.
 */
export class SwitchBackoff {
  readonly #deps: { readonly clock: Clock; readonly prng: Prng };
  /** The failures since the cluster last served a request. */
  #failures: { readonly firstMs: number; readonly lastMs: number; readonly node: NodeId } | null =
    null;
  #nextSearchMs = 0;

  constructor(deps: { readonly clock: Clock; readonly prng: Prng }) {
    this.#deps = deps;
  }

  /** Call after a response that needed a majority. */
  reset(): void {
    this.#failures = null;
  }

  recordFailure(node: NodeId): SwitchDecision {
    const nowMs = this.#deps.clock.now();
    const known = this.#failures;
    const earlier = known !== null && nowMs - known.lastMs < unrelatedMs ? known : null;
    const firstMs = earlier?.firstMs ?? nowMs;
    this.#failures = { firstMs, lastMs: nowMs, node };
    // If the same node fails twice in a row, leaving it has led back to it.
    if (nowMs - firstMs < failoverMs) return earlier?.node === node ? 'search' : 'leave';
    if (nowMs < this.#nextSearchMs) return 'stay';
    this.#nextSearchMs = nowMs + searchIntervalMs + this.#deps.prng.below(searchIntervalMs / 2);
    return 'search';
  }
}
