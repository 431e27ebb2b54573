import { isMember, isVoter, type NodeId } from '../../src/base/index.ts';
import { rosterFile } from '../../src/core/paths/index.ts';
import { listEtcdMembers, parseRoster, type RosterEntry } from '../../src/core/roster/index.ts';
import type { TreeState } from '../../src/core/tree/index.ts';
import { Violation } from '../witness.ts';
import type { EtcdCounts } from './counts.ts';

function check(condition: boolean, id: bigint | string, problem: string): void {
  if (!condition) throw new Violation('etcdMembers', `member ${id.toString(16)} ${problem}`);
}

/** Checks the rule `etcdMembers`: the committed log agrees with the operators' member calls. */
export class MemberCheck {
  readonly acknowledgedAdds = new Set<bigint>();
  readonly acknowledgedRemovals = new Set<bigint>();
  readonly requestedRemovals = new Set<bigint>();
  readonly requestedPromotions = new Set<bigint>();
  /** Nodes that gave up an intact data directory, to rejoin under a new id. */
  readonly rejoinedNodeIds = new Set<NodeId>();
  /** True if the run also promotes members through the native protocol. */
  hasNativePromotions = false;
  readonly #counts: EtcdCounts;
  readonly #seenIds = new Set<bigint>();
  /** Nodes that were still members when their removal was committed. */
  readonly #removedNodeIds = new Set<NodeId>();
  #entries: readonly RosterEntry[] = [];
  #state: TreeState | null = null;

  constructor(counts: EtcdCounts) {
    this.#counts = counts;
  }

  onReplayed(state: TreeState): void {
    const { files, membership } = state;
    const { entries, removedNodeIds } = parseRoster(files.get(rosterFile)?.body);
    for (const { memberId, nodeId } of this.#entries) {
      const next = entries.find((entry) => entry.memberId === memberId);
      if (nodeId !== null) {
        const isKept = next ? next.nodeId === nodeId : !isMember(membership, nodeId);
        check(isKept, memberId, `is no longer the id of ${nodeId}`);
      } else if (next === undefined) {
        check(this.requestedRemovals.has(memberId), memberId, 'has lost its reservation');
      } else if (next.nodeId !== null) this.#counts.reservationsTaken++;
    }
    for (const entry of entries) this.#checkEntry(entry, entries, state);
    for (const id of removedNodeIds) if (isMember(membership, id)) this.#removedNodeIds.add(id);
    this.#entries = entries;
    this.#state = state;
  }

  finish(): void {
    for (const id of this.acknowledgedAdds) check(this.#seenIds.has(id), id, 'was never reserved');
    for (const { id } of this.#state ? listEtcdMembers(this.#state) : [])
      check(!this.acknowledgedRemovals.has(id), id, 'is listed after its removal');
    for (const id of this.#removedNodeIds)
      check(!this.rejoinedNodeIds.has(id), id, 'tried to rejoin after its removal');
    this.#counts.membersRemoved += this.#removedNodeIds.size;
  }

  #checkEntry(entry: RosterEntry, entries: readonly RosterEntry[], state: TreeState): void {
    const { addedAs, memberId, nodeId, peerUrls } = entry;
    if (addedAs !== null && !this.#seenIds.has(memberId)) this.#counts.reservations++;
    this.#seenIds.add(memberId);
    if (nodeId === null) {
      const same = entries.filter((it) => it.nodeId === null && it.peerUrls[0] === peerUrls[0]);
      return check(same.length === 1, memberId, 'has the URL of another reservation');
    }
    if (addedAs !== 'learner' || !isVoter(state.membership, nodeId)) return;
    const mayVote = this.hasNativePromotions || this.requestedPromotions.has(memberId);
    check(mayVote, memberId, 'was added as a learner, but votes without a promotion');
  }
}
