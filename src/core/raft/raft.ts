import {
  assert,
  type LogIndex,
  type Membership,
  type NodeId,
  type Term,
} from '../../base/index.ts';
import { describeState } from './describe.ts';
import type { StateBeforeStep } from './invariants.ts';
import {
  checkLog,
  checkRaft,
  checkStep,
  createStateBeforeStep,
  updateStateBeforeStep,
} from './invariants.ts';
import { collectOutput } from './output.ts';
import { isCaughtUp } from './progress.ts';
import { requestReadIndex, startReadRound } from './reads.ts';
import { sendAppends, sendHeartbeats } from './replication.ts';
import { drawElectionTimeout } from './roles.ts';
import type { RaftState } from './state.ts';
import {
  createRaftState,
  effectiveMembership,
  getLeader,
  isChangePending,
  isEstablishedLeader,
  isSoleVoter,
} from './state.ts';
import { step } from './step.ts';
import type {
  Entry,
  Input,
  Output,
  Position,
  ProgressView,
  RaftOptions,
  RaftView,
  Role,
} from './types.ts';

/**
 * The deterministic consensus core. It takes inputs and returns work for its driver. It never
 * blocks, uses no clock or disk, and draws randomness only from the given PRNG.
 *
 * In each loop iteration, the driver calls `step` for all pending inputs, calls `takeOutput` once, sends
 * `sendNow`, saves `persist`, steps `persisted` with the save's `through` before any other input,
 * and sends `sendAfterPersist`. It may apply `committed` immediately, even during the save. It
 * repeats until an output has nothing to save.
 */
export class Raft {
  readonly #state: RaftState;
  readonly #stateBeforeStep: StateBeforeStep;

  constructor(options: RaftOptions) {
    checkOptions(options);
    this.#state = createRaftState(options);
    // A sole voter cannot disrupt another node, so it campaigns on its first tick.
    if (!isSoleVoter(this.#state)) drawElectionTimeout(this.#state);
    this.#stateBeforeStep = createStateBeforeStep(this.#state);
    checkRaft(this.#state);
  }

  /** Processes one input. The resulting work is queued for the next `takeOutput`. */
  step(input: Input): void {
    updateStateBeforeStep(this.#stateBeforeStep, this.#state);
    step(this.#state, input);
    checkStep(this.#stateBeforeStep, this.#state);
  }

  /**
   * Returns the work queued since the last call, or `null` if there is none.
   *
   * Appends, heartbeats and read rounds are built here, so that one iteration's proposals are sent
   * as one batch. Must not be called between a `persist` output and its `persisted` input.
   */
  takeOutput(): Output | null {
    const state = this.#state;
    if (state.role.kind === 'leader') {
      const hasRound = startReadRound(state, state.role);
      if (hasRound || state.isHeartbeatDue) sendHeartbeats(state, state.role);
      sendAppends(state, state.role);
    } else {
      requestReadIndex(state);
    }
    const output = collectOutput(state);
    checkRaft(state);
    return output;
  }

  get role(): Role['kind'] {
    return this.#state.role.kind;
  }

  get term(): Term {
    return this.#state.term;
  }

  get leader(): NodeId | null {
    return getLeader(this.#state);
  }

  get commitIndex(): LogIndex {
    return this.#state.commitIndex;
  }

  /** The first index of the in-memory log. */
  get firstIndex(): LogIndex {
    return this.#state.log.firstIndex;
  }

  get lastPosition(): Position {
    return this.#state.log.last;
  }

  /** Returns the term at `index`, or `null` if the index is outside the in-memory log. */
  termAt(index: LogIndex): Term | null {
    return this.#state.log.termAt(index);
  }

  /**
   * Returns entries in [from, through], which must be in memory, limited by `countMax` and
   * `bytesMax`. The first entry may exceed `bytesMax`.
   */
  sliceEntries(
    from: LogIndex,
    through: LogIndex,
    countMax: number,
    bytesMax: number,
  ): readonly Entry[] {
    return this.#state.log.sliceLimited(from, through, countMax, bytesMax);
  }

  /** The effective membership, whether or not it is committed (R10). */
  get membership(): Membership {
    return effectiveMembership(this.#state).membership;
  }

  get isTransferringLeadership(): boolean {
    return this.#state.transfer !== null;
  }

  /** Meaningful only on the leader. */
  get ticksUntilHeartbeat(): number {
    return this.#state.options.heartbeatTicks - this.#state.ticksSinceHeartbeat;
  }

  /** Empty unless this node is the leader. */
  get followerProgress(): readonly ProgressView[] {
    return progressViews(this.#state);
  }

  /** Returns the next index that this leader would send to a follower, or `null` if there is none. */
  nextIndexFor(id: NodeId): LogIndex | null {
    const { role } = this.#state;
    return role.kind === 'leader' ? (role.progressById.get(id)?.next ?? null) : null;
  }

  /** Returns an immutable copy of the publicly visible state. */
  view(): RaftView {
    const state = this.#state;
    const { role, term, leader, commitIndex, firstIndex, lastPosition } = this;
    const { membership, isTransferringLeadership, followerProgress } = this;
    return {
      role,
      term,
      leader,
      commitIndex,
      lastPosition,
      firstIndex,
      membership,
      membershipAt: effectiveMembership(state).at,
      isMembershipChanging: isChangePending(state),
      isEstablishedLeader: isEstablishedLeader(state),
      isTransferringLeadership,
      suspect: state.suspect,
      followerProgress,
    };
  }

  /** Formats the state as a few human-readable lines. */
  describe(): string {
    return describeState(this.#state);
  }

  /** Asserts all invariants, including those that scan the whole log. */
  checkInvariants(): void {
    checkRaft(this.#state);
    checkLog(this.#state);
  }
}

function progressViews(state: RaftState): readonly ProgressView[] {
  if (state.role.kind !== 'leader') return [];
  const views: ProgressView[] = [];
  for (const [id, progress] of state.role.progressById) {
    if (progress.pendingRemoval !== null) continue;
    views.push({
      id,
      mode: progress.flow.mode,
      matched: progress.matched,
      ticksQuiet: progress.ticksSinceReply,
      caughtUp: isCaughtUp(progress, state.options.electionTimeoutTicks),
    });
  }
  return views;
}

function checkOptions(options: RaftOptions): void {
  const { heartbeatTicks, electionTimeoutTicks, linkHintTicksMin, linkHintTicksMax } = options;
  assert(heartbeatTicks >= 1, 'heartbeatTicks must be at least 1');
  assert(
    heartbeatTicks * 2 < electionTimeoutTicks,
    'electionTimeoutTicks must exceed two heartbeat intervals',
  );
  assert(linkHintTicksMin >= 1, 'linkHintTicksMin must be at least 1');
  assert(
    linkHintTicksMax >= linkHintTicksMin,
    'linkHintTicksMax must be at least linkHintTicksMin',
  );
  assert(options.appendEntriesMax >= 1, 'appendEntriesMax must be at least 1');
  assert(options.packedEntries >= 1, 'packedEntries must be at least 1');
  assert(options.inFlightMessagesMax >= 1, 'inFlightMessagesMax must be at least 1');
}
