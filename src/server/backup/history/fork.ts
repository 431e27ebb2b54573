// Detects that the store has entries which are not in the cluster's log.
import { sameBytes } from '../../../base/index.ts';
import type { Position } from '../../../core/raft/index.ts';
import type { Continuation } from '../../../protocol/index.ts';
import { type EntryIdentity, identifyEntry, isSameEntry, noHash } from '../entries.ts';
import type { NodeResponse, NodeView } from '../node-view.ts';
import type { StoredLogEnd } from '../stored-end.ts';
import type { Fork } from '../types.ts';
import { createContinuation } from './continuations.ts';

export const toFork = ({ hash, index, term }: Position & Partial<EntryIdentity>): Fork => ({
  index,
  term,
  hash: (hash ?? noHash).toHex(),
});

export const isSameFork = (stored: EntryIdentity | null, { hash, term }: Fork): boolean =>
  stored?.term === term && toFork(stored).hash === hash;

export const describeFork = ({ index, term }: Fork): string =>
  index === 0
    ? 'this node has recorded a conflict, and its file "conflict" is damaged'
    : `the store has had index ${index} of term ${term}, and this cluster has not, because it or another cluster was started from reverted data directories`;

/** Ends an action, which then reports the fork. */
export class ForkError extends Error {
  readonly fork: Fork;

  constructor(stored: Position) {
    super('the store has another history');
    this.fork = toFork(stored);
  }
}

/** `behind`: the node lacks the entry and cannot reach a majority. `compacted`: it has dropped the entry. */
export type Comparison = 'same' | 'behind' | 'compacted';

/** Compares a node's log with the store's. The methods throw ForkError if the two differ. */
export class LogComparer {
  readonly #node: NodeView;
  readonly #signal: AbortSignal;
  readonly #isStopping: boolean;

  constructor(node: NodeView, signal: AbortSignal, isStopping: boolean) {
    this.#isStopping = isStopping;
    this.#node = node;
    this.#signal = signal;
  }

  async compareEnd(
    nodeState: NodeResponse,
    { lastEntry, secondToLastEntry }: Pick<StoredLogEnd, 'lastEntry' | 'secondToLastEntry'>,
  ): Promise<Comparison> {
    if (lastEntry.index === 0) return 'same';
    if (nodeState.committed.index < lastEntry.index) {
      // A stopping node that is behind has nothing to copy, and may have no majority to ask.
      if (this.#isStopping) return 'behind';
      // Only committed entries are stored, so a node that is up to date has all that are its own.
      const current = await this.#node.readCurrentStatus(this.#signal);
      if (current === null) return 'behind';
      if (current.committed.index < lastEntry.index) throw new ForkError(lastEntry);
    }
    const response = await this.#node.readEntriesAfter(secondToLastEntry, 0, this.#signal);
    if (response === null || response.committed.index < lastEntry.index) return 'behind';
    if (response.outcome === 'compacted') return 'compacted';
    const first = secondToLastEntry.index < lastEntry.index ? response.entries[0] : undefined;
    if (response.outcome === 'diverged' || (first && !isSameEntry(identifyEntry(first), lastEntry)))
      throw new ForkError(lastEntry);
    return 'same';
  }

  /** Compares only the term of the continuation's last entry. */
  compareContinuationEnd(nodeState: NodeResponse, { last }: Continuation): Promise<Comparison> {
    const lastEntry = { ...last, hash: noHash };
    return this.compareEnd(nodeState, { lastEntry, secondToLastEntry: lastEntry });
  }

  /**
   * Returns the entries that may be uploaded although another copier has claimed them first, or `null`
   * if the node does not have them yet. `own` starts where that continuation does.
   */
  async follow(own: NodeResponse, continuation: Continuation): Promise<NodeResponse | null> {
    if ((await this.compareContinuationEnd(own, continuation)) === 'behind') return null;
    // The continuation of a full copy does not describe entries.
    if (continuation.hash.length === 0) return own;
    const claimed = await this.#node.readEntriesThrough(own, continuation.last.index, this.#signal);
    if (claimed === null) return null;
    if (!sameBytes(createContinuation(claimed.entries).hash, continuation.hash))
      throw new ForkError(continuation.last);
    return claimed;
  }
}
