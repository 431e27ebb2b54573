import type { BootNumber, NodeId } from '../../src/base/index.ts';
import type { HardState, PersistRequest, Position, RaftView } from '../../src/core/raft/index.ts';
import type { TreeState } from '../../src/core/tree/index.ts';
import { Violation } from '../witness.ts';
import { formatPosition, type SeenEntries, type SeenEntry, sentinelEntry } from './seen-entries.ts';

/** The state that a copy of a data directory must contain. */
export type LogCopy = Readonly<
  Pick<NodeModel, 'boot' | 'lastDurableEntry' | 'durableTerm' | 'durableVote'>
> & {
  readonly pendingBatch: PersistRequest | null;
};

/** The state of an unused data directory. */
export const emptyCopy: LogCopy = {
  boot: null,
  lastDurableEntry: sentinelEntry,
  durableTerm: 0,
  durableVote: null,
  pendingBatch: null,
};

/** A model of one node's disk across all its instances, built from external observation. */
export class NodeModel {
  readonly id: NodeId;
  /** This node's bit in `SeenEntry.holders`, or 0 if there are too many nodes. */
  readonly holderBit: number;
  boot: BootNumber | null = null;
  isAlive = false;
  /** The highest term that the node is known to have reached. */
  term = 0;
  /** The term in which the node reports being leader, or `null` if it is not leader. */
  leaderTerm: number | null = null;
  commitIndex = 0;
  appliedIndex = 0;
  appliedRevision = 0;
  view: TreeState | null = null;
  /** The range of revisions allowed for its next event, or `null` for any. */
  allowedNextRevisionRange: { readonly min: number; readonly max: number } | null = null;
  /** All votes that the node ever sent, by term. */
  readonly votesByTerm = new Map<number, NodeId>();
  /**
   * The durable hard state. `durableVote` is 'any' if a crash left it unknown which of two votes
   * was saved.
   */
  durableTerm = 0;
  durableVote: NodeId | null | 'any' = null;
  /** The position before `log`, which lists the entries that the node submitted for saving. */
  baseEntry: SeenEntry;
  readonly log: SeenEntry[] = [];
  /** The last entry up to which the current log is durable. */
  lastDurableEntry: SeenEntry;
  /** The highest index that was ever durable. */
  everDurableIndex = 0;
  /** The highest index covered by an installed snapshot. */
  snapshotIndex = 0;
  /**
   * True if the data directory was replaced by an outdated copy, so the node may have forgotten
   * votes and acknowledgements that it sent later.
   */
  mayHaveForgottenVotes = false;
  #pendingBatch: PersistRequest | null = null;

  constructor(id: NodeId, holderBit: number, root: SeenEntry) {
    this.id = id;
    this.holderBit = holderBit;
    this.baseEntry = root;
    this.lastDurableEntry = root;
  }

  get lastEntry(): SeenEntry {
    return this.log.at(-1) ?? this.baseEntry;
  }

  /** Returns the entry at `index`, or `null` if there is none or it was compacted. */
  entryAt(index: number): SeenEntry | null {
    if (index === this.baseEntry.index) return this.baseEntry;
    return this.log[index - this.baseEntry.index - 1] ?? null;
  }

  containsEntry(made: SeenEntry): boolean {
    return made.index <= this.baseEntry.index || this.entryAt(made.index) === made;
  }

  hasDurable(made: SeenEntry): boolean {
    let at: SeenEntry | null = this.lastDurableEntry;
    while (at !== null && at.index > made.index) at = at.previous;
    return at === made;
  }

  wasEverDurable(made: SeenEntry): boolean {
    return (
      this.holderBit === 0 ||
      (made.holders & this.holderBit) !== 0 ||
      made.index <= this.snapshotIndex
    );
  }

  /**
   * Records that the node started to save `batch`. Calls `appended` and `truncated` for each
   * affected entry.
   */
  onSaveStarted(
    batch: PersistRequest,
    seenEntries: SeenEntries,
    appended: (made: SeenEntry, fresh: boolean) => void,
    truncated: (made: SeenEntry) => void,
  ): void {
    this.#pendingBatch = batch;
    const { snapshot, hardState, truncateFrom, entries } = batch;
    if (hardState !== null) this.#checkHardState(hardState);
    if (snapshot !== null) this.#installSnapshot(snapshot, seenEntries);
    else if (truncateFrom !== null) this.#truncate(truncateFrom, truncated);
    for (const entry of entries) {
      const { seenEntry, isNew } = seenEntries.add(entry, this.lastEntry, this.id);
      this.log.push(seenEntry);
      appended(seenEntry, isNew);
    }
  }

  onSaved(): void {
    const batch = this.#pendingBatch;
    if (batch === null) return;
    this.#pendingBatch = null;
    if (batch.hardState !== null) {
      this.durableTerm = batch.hardState.term;
      this.durableVote = batch.hardState.votedFor;
    }
    if (batch.snapshot !== null)
      this.snapshotIndex = Math.max(this.snapshotIndex, batch.snapshot.index);
    this.lastDurableEntry = this.lastEntry;
    this.everDurableIndex = Math.max(this.everDurableIndex, this.lastEntry.index);
    this.#markEntriesDurable();
  }

  #markEntriesDurable(): void {
    for (let made: SeenEntry | null = this.lastEntry; made !== null; made = made.previous) {
      if ((made.holders & this.holderBit) !== 0 || made.index <= this.snapshotIndex) break;
      made.holders |= this.holderBit;
    }
  }

  captureDurableState(): LogCopy {
    const { boot, lastDurableEntry, durableTerm, durableVote } = this;
    return { boot, lastDurableEntry, durableTerm, durableVote, pendingBatch: this.#pendingBatch };
  }

  /**
   * Returns true if the node may have voted or acknowledged entries since its data directory was
   * copied.
   */
  hasAdvancedSince({ lastDurableEntry, durableTerm, durableVote }: LogCopy): boolean {
    return (
      lastDurableEntry !== this.lastDurableEntry ||
      durableTerm !== this.durableTerm ||
      durableVote !== this.durableVote
    );
  }

  /** Rolls the model back to the state of the copy. */
  rollBack(copy: LogCopy): void {
    this.mayHaveForgottenVotes ||= this.hasAdvancedSince(copy);
    const { boot, lastDurableEntry, durableTerm, durableVote, pendingBatch } = copy;
    this.boot = boot;
    this.lastDurableEntry = lastDurableEntry;
    this.durableTerm = durableTerm;
    this.durableVote = durableVote;
    this.#pendingBatch = pendingBatch;
  }

  /**
   * Checks and adopts the state that the node recovered. A batch that was being saved during the
   * crash may or may not have survived.
   */
  checkAndAdoptRecoveredState(
    raft: RaftView,
    seenEntries: SeenEntries,
    mayHaveLost: boolean,
  ): void {
    this.#recoverTerm(raft.term);
    const last =
      seenEntries.find(raft.lastPosition) ?? this.#registerBootstrapEntry(raft, seenEntries);
    if (last === null) {
      throw new Violation(
        'logMatching',
        `${this.id} recovered a log that ends at ${formatPosition(raft.lastPosition)}, which no node appended`,
      );
    }
    if (!mayHaveLost) this.#checkDurable(last, raft.suspect);
    this.#rebuild(last, raft.firstIndex - 1);
    this.snapshotIndex = Math.max(this.snapshotIndex, raft.firstIndex - 1);
    this.#markEntriesDurable();
    this.#pendingBatch = null;
    this.lastDurableEntry = last;
    this.commitIndex = 0;
    this.leaderTerm = null;
  }

  #checkHardState({ term, votedFor }: HardState): void {
    if (term < this.durableTerm) {
      throw new Violation('vote', `${this.id} goes back from term ${this.durableTerm} to ${term}`);
    }
    if (term > this.term) this.term = term;
    const { durableVote } = this;
    if (term !== this.durableTerm || durableVote === null || durableVote === 'any') return;
    if (votedFor !== durableVote) {
      throw new Violation(
        'vote',
        `${this.id} votes in term ${term} for ${votedFor ?? 'no node'}, but already voted for ${durableVote}`,
      );
    }
  }

  /** Records a vote that the node sent to a peer. */
  recordVote(term: number, candidate: NodeId): void {
    const before = this.votesByTerm.get(term);
    if (before === undefined) this.votesByTerm.set(term, candidate);
    else if (before !== candidate) {
      throw new Violation(
        'vote',
        `${this.id} votes in term ${term} for ${candidate}, but already voted for ${before}`,
      );
    }
  }

  #installSnapshot(at: Position, seenEntries: SeenEntries): void {
    const made = seenEntries.find(at);
    if (made === null) {
      throw new Violation(
        'logMatching',
        `${this.id} installs a snapshot at ${formatPosition(at)}, which no node appended`,
      );
    }
    this.lastDurableEntry = this.baseEntry;
    this.baseEntry = made;
    this.log.length = 0;
  }

  #truncate(from: number, truncated: (made: SeenEntry) => void): void {
    if (from <= this.baseEntry.index) {
      throw new Violation(
        'durable',
        `${this.id} truncates from ${from}, before the start of its log at ${this.baseEntry.index}`,
      );
    }
    if (from <= this.lastDurableEntry.index)
      this.lastDurableEntry = this.entryAt(from - 1) ?? this.baseEntry;
    for (let index = from; index <= this.lastEntry.index; index++) {
      const made = this.entryAt(index);
      if (made !== null) truncated(made);
    }
    this.log.length = Math.min(this.log.length, from - this.baseEntry.index - 1);
  }

  #recoverTerm(term: number): void {
    if (term < this.durableTerm) {
      throw new Violation(
        'vote',
        `${this.id} recovered in term ${term}, but had made term ${this.durableTerm} durable`,
      );
    }
    const pending = this.#pendingBatch?.hardState ?? null;
    if (term > this.durableTerm) {
      this.durableVote = pending?.term === term ? pending.votedFor : 'any';
    } else if (pending?.term === term && pending.votedFor !== this.durableVote) {
      this.durableVote = 'any';
    }
    this.durableTerm = term;
    this.term = term;
  }

  /**
   * Registers and returns the cluster's bootstrap entry if the log ends with it. Otherwise returns
   * `null`.
   */
  #registerBootstrapEntry(
    { lastPosition, membership }: RaftView,
    seenEntries: SeenEntries,
  ): SeenEntry | null {
    return lastPosition.index === 1
      ? seenEntries.registerBootstrapEntry(lastPosition, membership)
      : null;
  }

  /** Checks that the node recovered every durable entry, or suspects that entries are missing. */
  #checkDurable(last: SeenEntry, suspect: Position | null): void {
    const { lastDurableEntry } = this;
    if (last.index >= lastDurableEntry.index && this.#isAncestorEntry(last, lastDurableEntry))
      return;
    const isSuspected =
      suspect !== null &&
      (suspect.term > lastDurableEntry.term ||
        (suspect.term === lastDurableEntry.term && suspect.index >= lastDurableEntry.index));
    if (isSuspected) return;
    throw new Violation(
      'durable',
      `${this.id} recovered a log that ends at ${formatPosition(last)} without suspecting a loss (${suspect === null ? 'no suspect' : formatPosition(suspect)}), but had made ${formatPosition(lastDurableEntry)} durable`,
    );
  }

  /** Whether the log that ends at `last` holds `made`. */
  #isAncestorEntry(last: SeenEntry, made: SeenEntry): boolean {
    let at: SeenEntry | null = last;
    // Shortcut: most of the recovered log equals the previous one.
    while (at !== null && at.index > made.index) {
      if (this.entryAt(at.index) === at && this.entryAt(made.index) === made) return true;
      at = at.previous;
    }
    return at === made;
  }

  #rebuild(last: SeenEntry, baseIndex: number): void {
    const fresh: SeenEntry[] = [];
    let at: SeenEntry | null = last;
    while (at !== null && at.index > baseIndex && this.entryAt(at.index) !== at) {
      fresh.push(at);
      at = at.previous;
    }
    if (at === null || at.index <= baseIndex || at.index < this.baseEntry.index) {
      // The recovered log shares no entry with the known one.
      this.log.length = 0;
      this.baseEntry = at ?? last;
    } else {
      this.log.length = at.index - this.baseEntry.index;
    }
    for (const made of fresh.reverse()) this.log.push(made);
  }
}
