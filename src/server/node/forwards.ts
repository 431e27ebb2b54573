import type { BootNumber, NodeId, Term } from '../../base/index.ts';
import type { RefusalReason } from '../../core/raft/index.ts';
import type { NodeMessage } from '../../protocol/index.ts';

export type Forward = Extract<NodeMessage, { kind: 'forward' }>;

/** The batches that one node has forwarded, in its latest boot and the latest term. */
type Seen = {
  readonly boot: BootNumber;
  readonly term: Term;
  /** Recent batch numbers, each with its rejection reason or `null`. */
  readonly recent: Map<number, RefusalReason | null>;
  highest: number;
};

/** A batch that was proposed to the core and has no receipt yet. */
export type Open = { readonly from: NodeId; readonly term: Term; readonly batch: number };

/** The number of batches per node that are tracked. Older batches are treated as duplicates. */
const recentMax = 8192;

/**
 * The leader's side of write forwarding. Proposes each batch to the core once, even if it arrives
 * repeatedly or out of order, and records rejections so that they can be sent to the forwarding
 * node.
 */
export class Forwards {
  readonly #seen = new Map<NodeId, Seen>();
  readonly #open = new Map<number, Open>();

  /**
   * Returns `new` the first time a batch arrives. For a duplicate, returns the original rejection,
   * or `repeat` if there was none.
   */
  look(
    from: NodeId,
    boot: BootNumber,
    { term, batch }: Forward,
  ): 'new' | 'repeat' | { readonly refused: RefusalReason } {
    let seen = this.#seen.get(from);
    if (seen === undefined || boot > seen.boot || (boot === seen.boot && term > seen.term)) {
      seen = { boot, term, recent: new Map(), highest: 0 };
      this.#seen.set(from, seen);
    }
    if (boot < seen.boot || term < seen.term) return 'repeat';
    if (batch <= seen.highest - recentMax) return 'repeat';
    const refused = seen.recent.get(batch);
    if (refused !== undefined) return refused === null ? 'repeat' : { refused };
    remember(seen, batch);
    return 'new';
  }

  opened(ref: number, forward: Open): void {
    this.#open.set(ref, forward);
  }

  /** Removes and returns the forwarded batch that the receipt `ref` belongs to. */
  closed(ref: number): Open | null {
    const open = this.#open.get(ref) ?? null;
    this.#open.delete(ref);
    return open;
  }

  refused({ from, term, batch }: Open, reason: RefusalReason): void {
    const seen = this.#seen.get(from);
    if (seen?.term === term && seen.recent.has(batch)) seen.recent.set(batch, reason);
  }

  forget(isMember: (id: NodeId) => boolean): void {
    for (const id of this.#seen.keys()) if (!isMember(id)) this.#seen.delete(id);
  }
}

function remember(seen: Seen, batch: number): void {
  seen.recent.set(batch, null);
  seen.highest = Math.max(seen.highest, batch);
  // Evict in bulk, because finding the first key of a `Map` scans past all keys that were deleted
  // before it.
  if (seen.recent.size < 2 * recentMax) return;
  for (const old of seen.recent.keys()) {
    if (old <= seen.highest - recentMax) seen.recent.delete(old);
  }
}
