import { type BootNumber, type NodeId, ShortLivedMap, type Term } from '../../../base/index.ts';
import type { RefusalReason } from '../../../core/raft/index.ts';
import type { NodeMessage } from '../../../protocol/index.ts';

export type Forward = Extract<NodeMessage, { kind: 'forward' }>;

/** The batches that one node has forwarded, in its latest boot and the latest term. */
type ForwardHistory = {
  readonly boot: BootNumber;
  readonly term: Term;
  /** Recent batch numbers, each with its rejection reason or `null`. */
  readonly refusalByBatch: Map<number, RefusalReason | null>;
  highestBatch: number;
};

/**
 * A forwarded batch that was proposed to the Raft core, which has not yet accepted or rejected it.
 */
export type PendingForward = { readonly from: NodeId; readonly term: Term; readonly batch: number };

/** The number of batches per node that are tracked. Older batches are treated as duplicates. */
const recentMax = 8192;

/**
 * The leader's side of write forwarding. Proposes each batch to the core once, even if it arrives
 * repeatedly or out of order, and records rejections so that they can be sent to the forwarding
 * node.
 */
export class ForwardTracker {
  readonly #histories = new Map<NodeId, ForwardHistory>();
  readonly #pending = new ShortLivedMap<number, PendingForward>();

  /**
   * Returns `new` the first time a batch arrives. For a duplicate, returns the original rejection,
   * or `repeat` if there was none.
   */
  recordAndClassify(
    from: NodeId,
    boot: BootNumber,
    { term, batch }: Forward,
  ): 'new' | 'repeat' | { readonly refused: RefusalReason } {
    let history = this.#histories.get(from);
    if (
      history === undefined ||
      boot > history.boot ||
      (boot === history.boot && term > history.term)
    ) {
      history = { boot, term, refusalByBatch: new Map(), highestBatch: 0 };
      this.#histories.set(from, history);
    }
    if (boot < history.boot || term < history.term) return 'repeat';
    if (batch <= history.highestBatch - recentMax) return 'repeat';
    const refused = history.refusalByBatch.get(batch);
    if (refused !== undefined) return refused === null ? 'repeat' : { refused };
    recordBatch(history, batch);
    return 'new';
  }

  addPending(requestId: number, forward: PendingForward): void {
    this.#pending.set(requestId, forward);
  }

  /** Removes and returns the batch that was proposed to the Raft core with this request. */
  takePending(requestId: number): PendingForward | null {
    const forward = this.#pending.get(requestId) ?? null;
    this.#pending.delete(requestId);
    return forward;
  }

  recordRefusal({ from, term, batch }: PendingForward, reason: RefusalReason): void {
    const history = this.#histories.get(from);
    if (history?.term === term && history.refusalByBatch.has(batch))
      history.refusalByBatch.set(batch, reason);
  }

  evictNonMembers(isMember: (id: NodeId) => boolean): void {
    for (const id of this.#histories.keys()) if (!isMember(id)) this.#histories.delete(id);
  }
}

function recordBatch(history: ForwardHistory, batch: number): void {
  history.refusalByBatch.set(batch, null);
  history.highestBatch = Math.max(history.highestBatch, batch);
  // Evict in bulk, because finding the first key of a `Map` scans past all keys that were deleted
  // before it.
  if (history.refusalByBatch.size < 2 * recentMax) return;
  for (const old of history.refusalByBatch.keys()) {
    if (old <= history.highestBatch - recentMax) history.refusalByBatch.delete(old);
  }
}
