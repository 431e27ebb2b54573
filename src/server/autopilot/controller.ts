import {
  ClusterError,
  decodeUtf8,
  limits,
  type NodeId,
  parseNodeId,
  utf8,
} from '../../base/index.ts';
import {
  ancestorPaths,
  nodeFile,
  type Path,
  slotPath,
  slotsDirectory,
} from '../../core/paths/index.ts';
import { readRoster } from '../../core/roster/index.ts';
import {
  type Command,
  children,
  fileAt,
  isDirectory,
  type TreeState,
  type UnfilteredView,
} from '../../core/tree/index.ts';
import { repeat } from '../../io/async/index.ts';
import type { Clock, Logger, Timer } from '../../io/interfaces/index.ts';
import { defaultTiming, type NodeHandle, type NodeStatus } from '../node/index.ts';
import { decideMembershipStep, removeUnresponsiveLearner } from './policy.ts';
import { decideRosterStep } from './roster-policy.ts';
import { decideSeedPromotion } from './seed-policy.ts';
import type {
  ControllerOptions,
  MembershipDecision,
  MembershipView,
  OtherMember,
  Slot,
} from './types.ts';

export type MembershipControllerDeps = {
  readonly node: NodeHandle;
  readonly clock: Clock;
  readonly logger: Logger;
  /** See `PeerLinks.isLoading`. */
  readonly isLoading?: (id: NodeId) => boolean;
};

const checkEveryMs = 100;
/** Half of the shortest member timeout, so that a member's silence is noticed before it matters. */
const idleCheckEveryMs = limits.silenceMinMs / 2;
/** The controller is idle after this long with no step to take and no member to wait for. */
const idleAfterMs = 2000;
/**
 * The backoff between leadership transfers. A node that is re-elected after a transfer may be the
 * only possible leader.
 */
const transferBackoffMsMin = 5000;
const transferBackoffMsMax = 60_000;
/**
 * The prefix of the text that the controller writes to a node's `state` file to mark it as down.
 * Clients may write that file too, without affecting the membership.
 */
const downMark = 'down: ';

/**
 * Reconciles the membership with the voter slots in /ctl/cal, the roster and the members' health. Runs
 * every 100 ms, or less often in a stable cluster, on the leader only, and takes one step at a time. It
 * holds no state that a new leader would need.
 */
export class MembershipController {
  readonly #deps: MembershipControllerDeps;
  readonly #options: ControllerOptions;
  readonly #electionTimeoutTicks: number;
  /** When each member last became caught up. */
  readonly #caughtUpSince = new Map<NodeId, number>();
  /**
   * Voters that are down but cannot be marked as such, because a client's file or directory blocks
   * the path of their `state` file.
   */
  readonly #downVotersWithBlockedStateFile = new Set<NodeId>();
  #lastChange = { index: 0, seenAtMs: 0 };
  #idleAtMs = 0;
  #timer: Timer | null = null;
  #isStepInFlight = false;
  #lastTransferAtMs = Number.NEGATIVE_INFINITY;
  #transferBackoffMs = 0;
  #transferAttempts = 0;
  #isStopped = false;
  #lastLoggedRejection = '';

  constructor(deps: MembershipControllerDeps, options: ControllerOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#electionTimeoutTicks = (options.timing ?? defaultTiming).electionTimeoutTicks;
  }

  start(): void {
    if (this.#isStopped) return;
    const { clock } = this.#deps;
    this.#markBusy();
    const getIntervalMs = () => (clock.now() >= this.#idleAtMs ? idleCheckEveryMs : checkEveryMs);
    this.#timer = repeat(clock, getIntervalMs, () => this.#reconcile());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #reconcile(): void {
    const { node, clock } = this.#deps;
    if (!node.isLeader()) {
      this.#caughtUpSince.clear();
      this.#downVotersWithBlockedStateFile.clear();
      return;
    }
    const [status, view] = [node.status(), node.view()];
    this.#trackCaughtUp(status, clock.now());
    if (this.#caughtUpSince.size < status.peers.length || status.missingVoterCount > 0)
      this.#markBusy();
    const { index } = status.raft.membershipAt;
    if (index !== this.#lastChange.index) this.#lastChange = { index, seenAtMs: clock.now() };
    if (this.#isStepInFlight || status.phase !== 'ready' || view.lineage === null) return;
    if (!isSettled(status, view)) return;
    const decision = this.#decide(status, view);
    if (decision === null) return;
    this.#markBusy();
    if (decision.kind === 'transfer' && !this.#hasTransferBackoffElapsed()) return;
    void this.#act(decision, status);
  }

  #markBusy(): void {
    this.#idleAtMs = this.#deps.clock.now() + idleAfterMs;
  }

  #decide(status: NodeStatus, state: TreeState): MembershipDecision | null {
    const options = this.#options;
    const view = this.#createView(status, state, this.#deps.clock.now());
    if (status.missingVoterCount > 0) {
      // Most other steps need a write, which the cluster does not accept yet.
      const absent = readRoster(state).entries.filter(({ nodeId }) => nodeId === null);
      const expectedCount = (options.seedCount ?? 0) - absent.length;
      const awaited = { expectedCount, requiredCount: status.missingVoterCount };
      return (
        decideSeedPromotion(view, options, awaited) ?? removeUnresponsiveLearner(view, options)
      );
    }
    return decideRosterStep(view, state) ?? decideMembershipStep(view, options);
  }

  /**
   * Returns true if the backoff since the last transfer has passed. A long time without transfers
   * resets it.
   */
  #hasTransferBackoffElapsed(): boolean {
    const sinceMs = this.#deps.clock.now() - this.#lastTransferAtMs;
    if (sinceMs < this.#transferBackoffMs) return false;
    if (sinceMs > 2 * transferBackoffMsMax) this.#transferBackoffMs = 0;
    return true;
  }

  /**
   * Doubles the backoff. Failed transfers count too, because the leader accepts no writes during an
   * attempt.
   */
  #recordTransferAndBackOff(): void {
    this.#transferAttempts++;
    this.#lastTransferAtMs = this.#deps.clock.now();
    const twice = Math.max(transferBackoffMsMin, 2 * this.#transferBackoffMs);
    this.#transferBackoffMs = Math.min(twice, transferBackoffMsMax);
  }

  #trackCaughtUp(status: NodeStatus, nowMs: number): void {
    const caughtUp = new Set<NodeId>();
    for (const p of status.raft.followerProgress) {
      if (!p.caughtUp || p.ticksQuiet >= this.#electionTimeoutTicks) continue;
      caughtUp.add(p.id);
      if (!this.#caughtUpSince.has(p.id)) this.#caughtUpSince.set(p.id, nowMs);
    }
    for (const id of this.#caughtUpSince.keys())
      if (!caughtUp.has(id)) this.#caughtUpSince.delete(id);
  }

  #createView(status: NodeStatus, view: TreeState, nowMs: number): MembershipView {
    const { membership, followerProgress } = status.raft;
    const otherMembers = new Map<NodeId, OtherMember>();
    for (const { id, silentMs, unlinkedVoters } of status.peers) {
      const p = followerProgress.find((candidate) => candidate.id === id);
      const since = this.#caughtUpSince.get(id);
      const isResponsive = p !== undefined && p.ticksQuiet < this.#electionTimeoutTicks;
      if (isResponsive) this.#downVotersWithBlockedStateFile.delete(id);
      const isExcused =
        (silentMs ?? 0) < limits.memberLoadingMsMax && this.#deps.isLoading?.(id) === true;
      otherMembers.set(id, {
        id,
        silentMs: isExcused ? 0 : silentMs,
        isResponsive,
        caughtUpForMs: since === undefined ? 0 : nowMs - since,
        lacksLinks: unlinkedVoters.length > 0,
      });
    }
    return {
      self: status.id,
      voters: membership.voters,
      learners: membership.learners,
      parked: membership.parked,
      otherMembers,
      slots: readSlots(view),
      leadingForMs: status.leadingForMs ?? 0,
      sinceVoterChangeMs: status.sinceVoterChangeMs,
      sinceChangeMs: nowMs - this.#lastChange.seenAtMs,
      transferAttempts: this.#transferAttempts,
      markedDown: markedDown(view, [...membership.voters, ...membership.learners]),
    };
  }

  async #act(decision: MembershipDecision, status: NodeStatus): Promise<void> {
    this.#isStepInFlight = true;
    try {
      await this.#execute(decision, status);
      this.#lastLoggedRejection = '';
    } catch (error) {
      this.#logRejection(decision, error);
    } finally {
      this.#isStepInFlight = false;
    }
  }

  async #execute(decision: MembershipDecision, status: NodeStatus): Promise<void> {
    const { node, logger } = this.#deps;
    switch (decision.kind) {
      case 'change': {
        const { change, reason } = decision;
        await node.changeMembership(change, status.raft.membershipAt);
        logger.info({ ...toLogFields(change), why: reason }, 'members changed');
        this.#logIfVoterRemoved(decision, status);
        return;
      }
      case 'writeRoster':
        return this.#propose(decision.command);
      case 'transfer':
        this.#recordTransferAndBackOff();
        await node.transferLeadership(decision.to);
        logger.info({ to: decision.to, why: decision.reason }, 'leadership transferred');
        return;
      case 'markDown':
        if (this.#downVotersWithBlockedStateFile.has(decision.id)) return;
        if (canHoldFile(node.view(), nodeFile(decision.id, 'state'))) {
          await this.#propose({
            kind: 'publish',
            node: decision.id,
            files: [{ name: 'state', body: utf8(downMark + decision.reason) }],
          });
        } else this.#downVotersWithBlockedStateFile.add(decision.id);
        logger.error(
          { voter: decision.id, why: decision.reason },
          'voter is down and cannot be replaced: attach a spare',
        );
        return;
      case 'clearMark':
        await this.#propose({ kind: 'delete', path: nodeFile(decision.id, 'state'), guard: -1 });
        logger.info({ voter: decision.id, why: decision.reason }, 'voter is back');
        return;
    }
  }

  /**
   * Logs an error whenever the cluster shrinks, since the next failure may cost it its quorum
   * (consul#5922, consul#8118).
   */
  #logIfVoterRemoved(
    { change, reason }: MembershipDecision & { kind: 'change' },
    { raft }: NodeStatus,
  ): void {
    const { voters } = raft.membership;
    if (change.kind !== 'remove' || !voters.includes(change.id)) return;
    this.#deps.logger.error(
      { removed: change.id, voters: voters.length - 1, why: reason },
      'a voter was removed without a replacement: attach a spare',
    );
  }

  #propose(command: Command): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#deps.node.propose({
        command,
        waiter: { onApplied: () => resolve(), onFailed: reject },
      });
    });
  }

  /** Logs a rejected step, unless it repeats the previous rejection. */
  #logRejection(decision: MembershipDecision, error: unknown): void {
    if (!(error instanceof ClusterError)) throw error;
    const text = `${decision.kind} ${decision.reason} ${error.message}`;
    if (text === this.#lastLoggedRejection) return;
    this.#lastLoggedRejection = text;
    this.#deps.logger.debug(
      { decision: decision.kind, why: decision.reason, error: error.message },
      'membership step rejected',
    );
  }
}

/**
 * Reads the voter slots in /ctl/cal. Returns none if there are too many, because the leader scans
 * them ten times a second and clients can create any number.
 */
function readSlots(view: UnfilteredView): Slot[] {
  const slots: Slot[] = [];
  if ((view.directories.get(slotsDirectory) ?? 0) > limits.slotsMax) return slots;
  for (const name of children(view, slotsDirectory)) {
    const file = fileAt(view, slotPath(name));
    if (file === null) continue;
    slots.push({ name, holder: parseNodeId(decodeUtf8(file.body)) });
  }
  return slots;
}

/**
 * Returns true if the leader has applied an entry of its own term and the latest membership, with
 * no change pending. Only then are the slots consistent with the membership.
 */
function isSettled({ raft, appliedIndex }: NodeStatus, view: TreeState): boolean {
  if (
    raft.role !== 'leader' ||
    !raft.isEstablishedLeader ||
    raft.isMembershipChanging ||
    raft.isTransferringLeadership
  ) {
    return false;
  }
  return view.appliedTerm === raft.term && appliedIndex >= raft.membershipAt.index;
}

const canHoldFile = (view: UnfilteredView, path: Path): boolean =>
  !isDirectory(view, path) && ancestorPaths(path).every((above) => fileAt(view, above) === null);

function markedDown(view: UnfilteredView, members: readonly NodeId[]): ReadonlySet<NodeId> {
  const isMarked = (id: NodeId) => {
    const file = fileAt(view, nodeFile(id, 'state'));
    return file !== null && decodeUtf8(file.body).startsWith(downMark);
  };
  return new Set(members.filter(isMarked));
}

const toLogFields = (change: object): Record<string, string | boolean> => ({
  ...(change as Record<string, string | boolean>),
});
