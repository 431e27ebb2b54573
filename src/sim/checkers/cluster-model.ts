import { type Membership, must, type NodeId } from '../../base/index.ts';
import { Violation } from '../witness.ts';
import { NodeLog } from './node-log.ts';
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
  readonly nodes = new Map<NodeId, NodeLog>();
  /** The committed log, starting with the sentinel entry that precedes every log. */
  readonly committed: SeenEntry[] = [this.seenEntries.root];
  /** Maps a term to the highest index known to have been committed in that term or earlier. */
  readonly #committedBy = new Map<number, number>();
  /**
   * The highest index that a leader may have committed, because a majority held an entry of its
   * term while it was leader.
   */
  #countable = 0;
  /** The latest committed membership entry. */
  config: SeenEntry | null = null;

  node(id: NodeId): NodeLog {
    let node = this.nodes.get(id);
    if (node === undefined) {
      const bit = this.nodes.size < bitsMax ? 1 << this.nodes.size : 0;
      node = new NodeLog(id, bit, this.seenEntries.root);
      this.nodes.set(id, node);
    }
    return node;
  }

  get tip(): SeenEntry {
    return must(this.committed.at(-1), 'the committed log must contain the sentinel entry');
  }

  get membership(): Membership | null {
    return this.config?.membership ?? null;
  }

  /** The highest index that was committed in a term before `term`. */
  committedBefore(term: number): number {
    let highest = 0;
    for (const [by, index] of this.#committedBy) if (by < term) highest = Math.max(highest, index);
    return highest;
  }

  /**
   * Returns the highest index that is or may be committed. A higher commit index means that the
   * leader miscounted.
   */
  committable(): number {
    return Math.max(this.#countable, this.tip.index);
  }

  /**
   * Recomputes the committable index. A leader that appends a membership counts already durable
   * entries under the new membership.
   */
  recount(): void {
    for (const node of this.nodes.values()) this.held(node);
  }

  /**
   * Called when more of a node's log is durable, which may give the leader of that term a majority.
   */
  held({ durable }: NodeLog): void {
    const { index, term } = durable;
    if (index <= this.#countable) return;
    const leader = this.#leaderIn(term);
    if (leader === null || !leader.holds(durable)) return;
    for (let at: SeenEntry | null = durable; at !== null && at.term === term; at = at.previous) {
      if (at.index <= this.#countable) return;
      if (!this.isHeld(at, leader.tip) && !this.#isHeldByNext(at, leader)) continue;
      this.#countable = at.index;
      return;
    }
  }

  /**
   * Once the joint membership is committed, the leader appends the final one and counts with it
   * before saving it.
   */
  #isHeldByNext(entry: SeenEntry, { tip }: NodeLog): boolean {
    const membership = findMembershipEntry(tip)?.membership ?? null;
    if (membership === null || membership.outgoing === null) return false;
    return this.isHeldBy(entry, { ...membership, outgoing: null });
  }

  #leaderIn(term: number): NodeLog | null {
    for (const node of this.nodes.values()) {
      if (node.alive && node.leadsIn === term && node.term === term) return node;
    }
    return null;
  }

  /**
   * Records that `node` has applied the log through `entry`, and returns the entries that no node
   * had applied before.
   */
  commit(node: NodeLog, entry: SeenEntry): SeenEntry[] {
    const { tip, committed } = this;
    const by = this.#committedBy;
    if (entry.index > (by.get(node.term) ?? 0)) by.set(node.term, entry.index);
    if (entry.index <= tip.index) {
      const other = committed[entry.index];
      if (other !== entry) {
        throw new Violation(
          'stateMachine',
          `${node.id} applied ${formatPosition(entry)}, but other nodes applied ${formatPosition(other ?? tip)}`,
        );
      }
      return [];
    }
    const fresh: SeenEntry[] = [];
    let at: SeenEntry | null = entry;
    for (; at !== null && at.index > tip.index; at = at.previous) fresh.push(at);
    if (at !== tip) {
      throw new Violation(
        'stateMachine',
        `${node.id} applied ${formatPosition(entry)} from a log without ${formatPosition(tip)}, which other nodes applied`,
      );
    }
    fresh.reverse();
    for (const one of fresh) {
      committed.push(one);
      if (one.membership !== null) this.config = one;
    }
    return fresh;
  }

  /**
   * Returns true if `entry` was at some time durable on a majority of `membership` (on both
   * majorities, if it is joint).
   */
  isHeldBy(entry: SeenEntry, { voters, outgoing }: Membership): boolean {
    return (
      this.#isMajority(entry, voters) && (outgoing === null || this.#isMajority(entry, outgoing))
    );
  }

  /**
   * Returns true if `entry` reached a quorum of any membership in force between `entry` and `upto`.
   */
  isHeld(entry: SeenEntry, upto: SeenEntry): boolean {
    const oldest = findMembershipEntry(entry);
    for (let config = findMembershipEntry(upto); config !== null; ) {
      if (config.membership !== null && this.isHeldBy(entry, config.membership)) return true;
      if (config === oldest || config.previous === null) return false;
      config = findMembershipEntry(config.previous);
    }
    return oldest === null;
  }

  /**
   * Returns the voter sets of every membership that may be in force: two sets for a joint
   * membership.
   */
  effectiveVoterSets(): (readonly NodeId[])[] {
    const lists: (readonly NodeId[])[] = [];
    const add = ({ voters, outgoing }: Membership): void => {
      lists.push(voters);
      if (outgoing !== null) lists.push(outgoing);
    };
    if (this.membership !== null) add(this.membership);
    for (const { tip } of this.nodes.values()) {
      for (let at: SeenEntry | null = findMembershipEntry(tip); at !== null; ) {
        if (at.index <= this.tip.index && this.committed[at.index] === at) break;
        if (at.membership !== null) add(at.membership);
        at = at.previous === null ? null : findMembershipEntry(at.previous);
      }
    }
    return lists;
  }

  /** Returns true if every membership that may be in force keeps its quorum without these nodes. */
  hasQuorumWithout(gone: ReadonlySet<NodeId>, lists = this.effectiveVoterSets()): boolean {
    return lists.length > 0 && lists.every((voters) => keepsMajority(voters, gone));
  }

  /** Lists the nodes that hold `entry`, for a violation message. */
  formatHolders(entry: SeenEntry): string {
    const ids = [...this.nodes.values()].filter((node) => node.held(entry)).map(({ id }) => id);
    return ids.length === 0 ? 'no node' : ids.join(', ');
  }

  #isMajority(entry: SeenEntry, voters: readonly NodeId[]): boolean {
    let count = 0;
    for (const id of voters) {
      if (this.nodes.get(id)?.held(entry) === true) count++;
    }
    return count * 2 > voters.length;
  }
}

const keepsMajority = (voters: readonly NodeId[], gone: ReadonlySet<NodeId>): boolean =>
  voters.filter((id) => !gone.has(id)).length * 2 > voters.length;
