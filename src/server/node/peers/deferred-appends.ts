import type { LogIndex } from '../../../base/index.ts';
import type { Entry, Input, Position } from '../../../core/raft/index.ts';
import { encodedEntryLength } from '../../../protocol/index.ts';
import { isLargeBatch } from '../refusals.ts';

type ApplyProgress = {
  readonly applied: Position;
  readonly isFrozen: boolean;
};

/** The unapplied entries may amount to this many appends. */
const backlogAppendsMax = 16;
/** Further appends are dropped, and the leader sends them again. */
const deferredMax = 32;

/**
 * Delays the appends to a follower that is catching up while it has much left to apply. It stores
 * entries faster than it applies them, and would otherwise hold all that it missed in memory.
 */
export class DeferredAppends {
  readonly #applier: ApplyProgress;
  readonly #raft: { readonly commitIndex: LogIndex };
  readonly #inputs: Input[] = [];
  #backlogEntriesMax = 0;

  constructor(applier: ApplyProgress, raft: { readonly commitIndex: LogIndex }) {
    this.#raft = raft;
    this.#applier = applier;
  }

  /** Returns true if it has taken `input`, which carries the given append. */
  defer(
    input: Input,
    { entries, commit }: { entries: readonly Entry[]; commit: LogIndex },
  ): boolean {
    if (this.#inputs.length === 0) {
      // A commit may be waiting for this node's acknowledgement.
      if ((entries.at(-1)?.index ?? Infinity) > commit) return false;
      this.#backlogEntriesMax = backlogAppendsMax * entries.length;
      if (!this.#isApplyBacklogTooLarge || !isLargeBatch(entries.map(encodedEntryLength)))
        return false;
    }
    if (this.#inputs.length < deferredMax) this.#inputs.push(input);
    return true;
  }

  /** Moves the appends to `inbox` once the backlog has shrunk. */
  releaseInto(inbox: Input[]): void {
    if (this.#inputs.length > 0 && !this.#isApplyBacklogTooLarge)
      inbox.push(...this.#inputs.splice(0));
  }

  get #isApplyBacklogTooLarge(): boolean {
    const { applied, isFrozen } = this.#applier;
    return !isFrozen && this.#raft.commitIndex - applied.index > this.#backlogEntriesMax;
  }
}
