import { type Membership, must, type NodeId } from '../../src/base/index.ts';
import { Violation } from '../witness.ts';
import { NodeModel } from './node-log.ts';
import {
  findMembershipEntry,
  formatPosition,
  SeenEntries,
  type SeenEntry,
} from './seen-entries.ts';

/**
 * The number of nodes that get a bit in an entry's `holders`. Further nodes are assumed to hold
 * every entry.
 */
const bitsMax = 30;

/** The checkers' model of the cluster: the log of each node, and the committed entries. */
export class ClusterModel {
  readonly seenEntries = new SeenEntries();
  readonly nodes = new Map<NodeId, NodeModel>();
  /** The committed log, starting with the sentinel entry that precedes every log. */
  readonly committedEntries: SeenEntry[] = [this.seenEntries.sentinel];
  /** Maps a term to the highest index known to have been committed in that term or earlier. */
  readonly #commitIndexByTerm = new Map<number, number>();
  /**
   * The highest index that a leader may have committed, because a majority held an entry of its
   * term while it was leader.
   */
  #committableIndex = 0;
  /** The latest committed membership entry. */
  committedMembershipEntry: SeenEntry | null = null;

  getNode(id: NodeId): NodeModel {
    let node = this.nodes.get(id);
    if (node === undefined) {
      const bit = this.nodes.size < bitsMax ? 1 << this.nodes.size : 0;
      node = new NodeModel(id, bit, this.seenEntries.sentinel);
      this.nodes.set(id, node);
    }
    return node;
  }

  get lastCommittedEntry(): SeenEntry {
    return must(this.committedEntries.at(-1), 'the committed log must contain the sentinel entry');
  }

  get membership(): Membership | null {
    return this.committedMembershipEntry?.membership ?? null;
  }

  /** The highest index that was committed in a term before `term`. */
  commitIndexBeforeTerm(term: number): number {
    let highest = 0;
    for (const [by, index] of this.#commitIndexByTerm)
      if (by < term) highest = Math.max(highest, index);
    return highest;
  }

  /**
   * Returns the highest index that is or may be committed. A higher commit index means that the
   * leader miscounted.
   */
  committableIndex(): number {
    return Math.max(this.#committableIndex, this.lastCommittedEntry.index);
  }

  /**
   * Recomputes the committable index. A leader that appends a membership counts already durable
   * entries under the new membership.
   */
  recomputeCommittable(): void {
    for (const node of this.nodes.values()) this.onEntriesDurable(node);
  }

  /**
   * Called when more of a node's log is durable, which may give the leader of that term a majority.
   */
  onEntriesDurable({ lastDurableEntry }: NodeModel): void {
    const { index, term } = lastDurableEntry;
    if (index <= this.#committableIndex) return;
    const leader = this.#findLeaderInTerm(term);
    if (leader === null || !leader.containsEntry(lastDurableEntry)) return;
    for (
      let at: SeenEntry | null = lastDurableEntry;
      at !== null && at.term === term;
      at = at.previous
    ) {
      if (at.index <= this.#committableIndex) return;
      if (
        !this.hasReachedAnyQuorum(at, leader.lastEntry) &&
        !this.#hasNextMembershipQuorum(at, leader)
      )
        continue;
      this.#committableIndex = at.index;
      return;
    }
  }

  /**
   * Once the joint membership is committed, the leader appends the final one and counts with it
   * before saving it.
   */
  #hasNextMembershipQuorum(entry: SeenEntry, { lastEntry }: NodeModel): boolean {
    const membership = findMembershipEntry(lastEntry)?.membership ?? null;
    if (membership === null || membership.outgoing === null) return false;
    return this.hasReachedQuorumOf(entry, { ...membership, outgoing: null });
  }

  #findLeaderInTerm(term: number): NodeModel | null {
    for (const node of this.nodes.values()) {
      if (node.isAlive && node.leaderTerm === term && node.term === term) return node;
    }
    return null;
  }

  /**
   * Records that `node` has applied the log through `entry`, and returns the entries that no node
   * had applied before.
   */
  recordAppliedThrough(node: NodeModel, entry: SeenEntry): SeenEntry[] {
    const { lastCommittedEntry, committedEntries } = this;
    const by = this.#commitIndexByTerm;
    if (entry.index > (by.get(node.term) ?? 0)) by.set(node.term, entry.index);
    if (entry.index <= lastCommittedEntry.index) {
      const other = committedEntries[entry.index];
      if (other !== entry) {
        throw new Violation(
          'stateMachine',
          `${node.id} applied ${formatPosition(entry)}, but other nodes applied ${formatPosition(other ?? lastCommittedEntry)}`,
        );
      }
      return [];
    }
    const fresh: SeenEntry[] = [];
    let at: SeenEntry | null = entry;
    for (; at !== null && at.index > lastCommittedEntry.index; at = at.previous) fresh.push(at);
    if (at !== lastCommittedEntry) {
      throw new Violation(
        'stateMachine',
        `${node.id} applied ${formatPosition(entry)} from a log without ${formatPosition(lastCommittedEntry)}, which other nodes applied`,
      );
    }
    fresh.reverse();
    for (const one of fresh) {
      committedEntries.push(one);
      if (one.membership !== null) this.committedMembershipEntry = one;
    }
    return fresh;
  }

  /**
   * Returns true if `entry` was at some time durable on a majority of `membership` (on both
   * majorities, if it is joint).
   */
  hasReachedQuorumOf(entry: SeenEntry, { voters, outgoing }: Membership): boolean {
    return (
      this.#hasReachedMajority(entry, voters) &&
      (outgoing === null || this.#hasReachedMajority(entry, outgoing))
    );
  }

  /**
   * Returns true if `entry` reached a quorum of any membership in force between `entry` and `upto`.
   */
  hasReachedAnyQuorum(entry: SeenEntry, upto: SeenEntry): boolean {
    const oldest = findMembershipEntry(entry);
    for (let config = findMembershipEntry(upto); config !== null;) {
      if (config.membership !== null && this.hasReachedQuorumOf(entry, config.membership))
        return true;
      if (config === oldest || config.previous === null) return false;
      config = findMembershipEntry(config.previous);
    }
    return oldest === null;
  }

  /**
   * Returns the voter sets of every membership that may be in force: two sets for a joint
   * membership.
   */
  possibleVoterSets(): (readonly NodeId[])[] {
    const lists: (readonly NodeId[])[] = [];
    const add = ({ voters, outgoing }: Membership): void => {
      lists.push(voters);
      if (outgoing !== null) lists.push(outgoing);
    };
    if (this.membership !== null) add(this.membership);
    for (const { lastEntry } of this.nodes.values()) {
      for (let at: SeenEntry | null = findMembershipEntry(lastEntry); at !== null;) {
        if (at.index <= this.lastCommittedEntry.index && this.committedEntries[at.index] === at)
          break;
        if (at.membership !== null) add(at.membership);
        at = at.previous === null ? null : findMembershipEntry(at.previous);
      }
    }
    return lists;
  }

  /** Returns true if every membership that may be in force keeps its quorum without these nodes. */
  hasQuorumWithout(gone: ReadonlySet<NodeId>, lists = this.possibleVoterSets()): boolean {
    return lists.length > 0 && lists.every((voters) => keepsMajority(voters, gone));
  }

  /** Lists the nodes that hold `entry`, for a violation message. */
  formatHolders(entry: SeenEntry): string {
    const ids = [...this.nodes.values()]
      .filter((node) => node.wasEverDurable(entry))
      .map(({ id }) => id);
    return ids.length === 0 ? 'no node' : ids.join(', ');
  }

  #hasReachedMajority(entry: SeenEntry, voters: readonly NodeId[]): boolean {
    let count = 0;
    for (const id of voters) {
      if (this.nodes.get(id)?.wasEverDurable(entry) === true) count++;
    }
    return count * 2 > voters.length;
  }
}

const keepsMajority = (voters: readonly NodeId[], gone: ReadonlySet<NodeId>): boolean =>
  voters.filter((id) => !gone.has(id)).length * 2 > voters.length;
