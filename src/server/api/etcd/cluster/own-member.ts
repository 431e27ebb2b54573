import { isVoter, type Membership } from '../../../../base/index.ts';
import { rosterFile } from '../../../../core/paths/index.ts';
import { findEntry, getMemberId, readRoster } from '../../../../core/roster/index.ts';
import type { NodeHandle } from '../../../node/index.ts';

/** Caches what the roster says about this node, because every call needs it. */
export class OwnMember {
  readonly #node: NodeHandle;
  #membership: Membership | null = null;
  #rosterRevision: number | undefined;
  #id = 0n;
  #isAddedLearner = false;

  constructor(node: NodeHandle) {
    this.#node = node;
  }

  get id(): bigint {
    this.#refresh();
    return this.#id;
  }

  /** True if `MemberAdd` added this node as a learner, and it does not vote. */
  get isAddedLearner(): boolean {
    this.#refresh();
    return this.#isAddedLearner;
  }

  #refresh(): void {
    const state = this.#node.view();
    const { files, membership } = state;
    const rosterRevision = files.get(rosterFile)?.changed;
    if (membership === this.#membership && rosterRevision === this.#rosterRevision) return;
    this.#membership = membership;
    this.#rosterRevision = rosterRevision;
    const { id } = this.#node;
    const roster = readRoster(state);
    this.#id = getMemberId(roster, id);
    this.#isAddedLearner = findEntry(roster, id)?.addedAs === 'learner' && !isVoter(membership, id);
  }
}
