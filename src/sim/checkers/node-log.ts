import type { BootNumber, NodeId } from '../../base/index.ts';
import type { HardState, Persist, Position, RaftView } from '../../core/raft/index.ts';
import type { TreeState } from '../../core/tree/index.ts';
import { Violation } from '../witness.ts';
import { formatPosition, root, type SeenEntries, type SeenEntry } from './seen-entries.ts';

/** The state that a copy of a data directory must contain. */
export type LogCopy = Readonly<
  Pick<NodeLog, 'boot' | 'durable' | 'durableTerm' | 'durableVote'>
> & {
  readonly pending: Persist | null;
};

/** The state of an unused data directory. */
export const emptyCopy: LogCopy = {
  boot: null,
  durable: root,
  durableTerm: 0,
  durableVote: null,
  pending: null,
};

/** A model of one node's disk across all its instances, built from external observation. */
export class NodeLog {
  readonly id: NodeId;
  /** This node's bit in `SeenEntry.holders`, or 0 if there are too many nodes. */
  readonly bit: number;
  boot: BootNumber | null = null;
  alive = false;
  /** The highest term that the node is known to have reached. */
  term = 0;
  /** The term in which the node reports being leader, or `null` if it is not leader. */
  leadsIn: number | null = null;
  commit = 0;
  applied = 0;
  appliedRevision = 0;
  view: TreeState | null = null;
  /** The range of revisions allowed for its next event, or `null` for any. */
  nextEvent: { readonly least: number; readonly most: number } | null = null;
  /** All votes that the node ever sent, by term. */
  readonly votes = new Map<number, NodeId>();
  /**
   * The durable hard state. `durableVote` is 'any' if a crash left it unknown which of two votes
   * was saved.
   */
  durableTerm = 0;
  durableVote: NodeId | null | 'any' = null;
  /** The position before `log`, which lists the entries that the node submitted for saving. */
  base: SeenEntry;
  readonly log: SeenEntry[] = [];
  /** The last entry up to which the current log is durable. */
  durable: SeenEntry;
  /** The highest index that was ever durable. */
  everDurable = 0;
  /** The highest index covered by an installed snapshot. */
  installed = 0;
  /**
   * True if the data directory was replaced by an outdated copy, so the node may have forgotten
   * votes and acknowledgements that it sent later.
   */
  forgot = false;
  #pending: Persist | null = null;

  constructor(id: NodeId, bit: number, root: SeenEntry) {
    this.id = id;
    this.bit = bit;
    this.base = root;
    this.durable = root;
  }

  get tip(): SeenEntry {
    return this.log.at(-1) ?? this.base;
  }

  /** Returns the entry at `index`, or `null` if there is none or it was compacted. */
  at(index: number): SeenEntry | null {
    if (index === this.base.index) return this.base;
    return this.log[index - this.base.index - 1] ?? null;
  }

  holds(made: SeenEntry): boolean {
    return made.index <= this.base.index || this.at(made.index) === made;
  }

  hasDurable(made: SeenEntry): boolean {
    let at: SeenEntry | null = this.durable;
    while (at !== null && at.index > made.index) at = at.previous;
    return at === made;
  }

  held(made: SeenEntry): boolean {
    return this.bit === 0 || (made.holders & this.bit) !== 0 || made.index <= this.installed;
  }

  /**
   * Records that the node started to save `batch`. Calls `appended` and `truncated` for each
   * affected entry.
   */
  save(
    batch: Persist,
    seenEntries: SeenEntries,
    appended: (made: SeenEntry, fresh: boolean) => void,
    truncated: (made: SeenEntry) => void,
  ): void {
    this.#pending = batch;
    const { snapshot, hardState, truncateFrom, entries } = batch;
    if (hardState !== null) this.#promiseTerm(hardState);
    if (snapshot !== null) this.#install(snapshot, seenEntries);
    else if (truncateFrom !== null) this.#truncate(truncateFrom, truncated);
    for (const entry of entries) {
      const { made, fresh } = seenEntries.add(entry, this.tip, this.id);
      this.log.push(made);
      appended(made, fresh);
    }
  }

  saved(): void {
    const batch = this.#pending;
    if (batch === null) return;
    this.#pending = null;
    if (batch.hardState !== null) {
      this.durableTerm = batch.hardState.term;
      this.durableVote = batch.hardState.votedFor;
    }
    if (batch.snapshot !== null) this.installed = Math.max(this.installed, batch.snapshot.index);
    this.durable = this.tip;
    this.everDurable = Math.max(this.everDurable, this.tip.index);
    this.#recordHeld();
  }

  #recordHeld(): void {
    for (let made: SeenEntry | null = this.tip; made !== null; made = made.previous) {
      if ((made.holders & this.bit) !== 0 || made.index <= this.installed) break;
      made.holders |= this.bit;
    }
  }

  copy(): LogCopy {
    const { boot, durable, durableTerm, durableVote } = this;
    return { boot, durable, durableTerm, durableVote, pending: this.#pending };
  }

  /**
   * Returns true if the node may have voted or acknowledged entries since its data directory was
   * copied.
   */
  hasAdvancedSince({ durable, durableTerm, durableVote }: LogCopy): boolean {
    return (
      durable !== this.durable ||
      durableTerm !== this.durableTerm ||
      durableVote !== this.durableVote
    );
  }

  /** Rolls the model back to the state of the copy. */
  rollBack(copy: LogCopy): void {
    this.forgot ||= this.hasAdvancedSince(copy);
    const { boot, durable, durableTerm, durableVote, pending } = copy;
    this.boot = boot;
    this.durable = durable;
    this.durableTerm = durableTerm;
    this.durableVote = durableVote;
    this.#pending = pending;
  }

  /**
   * Checks and adopts the state that the node recovered. A batch that was being saved during the
   * crash may or may not have survived.
   */
  recover(raft: RaftView, seenEntries: SeenEntries, mayHaveLost: boolean): void {
    this.#recoverTerm(raft.term);
    const last = seenEntries.find(raft.last) ?? this.#registerBootstrapEntry(raft, seenEntries);
    if (last === null) {
      throw new Violation(
        'logMatching',
        `${this.id} recovered a log that ends at ${formatPosition(raft.last)}, which no node appended`,
      );
    }
    if (!mayHaveLost) this.#checkDurable(last, raft.suspect);
    this.#rebuild(last, raft.firstIndex - 1);
    this.installed = Math.max(this.installed, raft.firstIndex - 1);
    this.#recordHeld();
    this.#pending = null;
    this.durable = last;
    this.commit = 0;
    this.leadsIn = null;
  }

  #promiseTerm({ term, votedFor }: HardState): void {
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
  vote(term: number, candidate: NodeId): void {
    const before = this.votes.get(term);
    if (before === undefined) this.votes.set(term, candidate);
    else if (before !== candidate) {
      throw new Violation(
        'vote',
        `${this.id} votes in term ${term} for ${candidate}, but already voted for ${before}`,
      );
    }
  }

  #install(at: Position, seenEntries: SeenEntries): void {
    const made = seenEntries.find(at);
    if (made === null) {
      throw new Violation(
        'logMatching',
        `${this.id} installs a snapshot at ${formatPosition(at)}, which no node appended`,
      );
    }
    this.durable = this.base;
    this.base = made;
    this.log.length = 0;
  }

  #truncate(from: number, truncated: (made: SeenEntry) => void): void {
    if (from <= this.base.index) {
      throw new Violation(
        'durable',
        `${this.id} truncates from ${from}, before the start of its log at ${this.base.index}`,
      );
    }
    if (from <= this.durable.index) this.durable = this.at(from - 1) ?? this.base;
    for (let index = from; index <= this.tip.index; index++) {
      const made = this.at(index);
      if (made !== null) truncated(made);
    }
    this.log.length = Math.min(this.log.length, from - this.base.index - 1);
  }

  #recoverTerm(term: number): void {
    if (term < this.durableTerm) {
      throw new Violation(
        'vote',
        `${this.id} recovered in term ${term}, but had made term ${this.durableTerm} durable`,
      );
    }
    const pending = this.#pending?.hardState ?? null;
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
    { last, membership }: RaftView,
    seenEntries: SeenEntries,
  ): SeenEntry | null {
    return last.index === 1 ? seenEntries.first(last, membership) : null;
  }

  /** Checks that the node recovered every durable entry, or suspects that entries are missing. */
  #checkDurable(last: SeenEntry, suspect: Position | null): void {
    const { durable } = this;
    if (last.index >= durable.index && this.#reaches(last, durable)) return;
    const isSuspected =
      suspect !== null &&
      (suspect.term > durable.term ||
        (suspect.term === durable.term && suspect.index >= durable.index));
    if (isSuspected) return;
    throw new Violation(
      'durable',
      `${this.id} recovered a log that ends at ${formatPosition(last)} without suspecting a loss (${suspect === null ? 'no suspect' : formatPosition(suspect)}), but had made ${formatPosition(durable)} durable`,
    );
  }

  /** Whether the log that ends at `last` holds `made`. */
  #reaches(last: SeenEntry, made: SeenEntry): boolean {
    let at: SeenEntry | null = last;
    // Shortcut: most of the recovered log equals the previous one.
    while (at !== null && at.index > made.index) {
      if (this.at(at.index) === at && this.at(made.index) === made) return true;
      at = at.previous;
    }
    return at === made;
  }

  #rebuild(last: SeenEntry, baseIndex: number): void {
    const fresh: SeenEntry[] = [];
    let at: SeenEntry | null = last;
    while (at !== null && at.index > baseIndex && this.at(at.index) !== at) {
      fresh.push(at);
      at = at.previous;
    }
    if (at === null || at.index <= baseIndex || at.index < this.base.index) {
      // The recovered log shares no entry with the known one.
      this.log.length = 0;
      this.base = at ?? last;
    } else {
      this.log.length = at.index - this.base.index;
    }
    for (const made of fresh.reverse()) this.log.push(made);
  }
}
