import { majority, type NodeId } from '../../base/index.ts';
import type {
  ControllerOptions,
  MembershipDecision,
  MembershipView,
  OtherMember,
} from './types.ts';

/**
 * Returns the next step that moves the membership towards the voter slots in /ctl/cal, or `null` if
 * none is needed. An operator's changes to slots come first, then empty slots, then unresponsive
 * members. This function is pure.
 */
export function decideMembershipStep(
  view: MembershipView,
  options: ControllerOptions,
): MembershipDecision | null {
  return (
    unmark(view, options) ??
    handleSlotlessVoter(view, options) ??
    promoteNamed(view, options) ??
    fillEmptySlot(view, options) ??
    removeUnresponsiveVoter(view, options) ??
    removeUnresponsiveLearner(view, options)
  );
}

export const change = (
  c: Extract<MembershipDecision, { kind: 'change' }>['change'],
  reason: string,
): MembershipDecision => ({
  kind: 'change',
  change: c,
  reason,
});

const holders = (view: MembershipView): ReadonlySet<NodeId> =>
  new Set(view.slots.flatMap((slot) => (slot.holder === null ? [] : [slot.holder])));

const acknowledges = (view: MembershipView, id: NodeId): boolean =>
  view.otherMembers.get(id)?.isResponsive === true;

export const isCaughtUp = (view: MembershipView, id: NodeId, options: ControllerOptions): boolean =>
  acknowledges(view, id) &&
  (view.otherMembers.get(id)?.caughtUpForMs ?? 0) >= options.promoteAfterMs;

/** Returns the learners whose id is in a voter slot, in slot order. */
const namedLearners = (view: MembershipView): NodeId[] =>
  view.slots.flatMap((s) =>
    s.holder !== null && view.learners.includes(s.holder) ? [s.holder] : [],
  );

/**
 * Returns the spare for an empty voter slot: the longest-attached learner that is caught up, not
 * named in a slot, and not parked (excluded from automatic promotion after a demotion). Prefers one
 * that reaches all voters.
 */
function findFreeSpare(view: MembershipView, options: ControllerOptions): NodeId | null {
  const named = new Set(namedLearners(view));
  const free = view.learners.filter((id) => !view.parked.includes(id) && !named.has(id));
  const ready = free.filter((id) => isCaughtUp(view, id, options));
  return ready.find((id) => !view.otherMembers.get(id)?.lacksLinks) ?? ready[0] ?? null;
}

/**
 * Demotes or replaces a voter without a slot, after an operator has emptied, deleted or reassigned
 * its slot.
 */
function handleSlotlessVoter(
  view: MembershipView,
  options: ControllerOptions,
): MembershipDecision | null {
  const held = holders(view);
  if (held.size === 0) return null;
  const named = namedLearners(view);
  const ready = named.find((id) => isCaughtUp(view, id, options)) ?? null;
  // Wait for a named successor that is reachable but still catching up, so that the cluster does
  // not shrink temporarily.
  if (ready === null && named.some((id) => acknowledges(view, id))) return null;
  const hasEmpty = view.slots.some((slot) => slot.holder === null);
  const successor = ready ?? (hasEmpty ? findFreeSpare(view, options) : null);
  for (const out of view.voters) {
    if (held.has(out)) continue;
    const decision =
      out === view.self ? replaceLeader(view, successor) : demoteVoter(view, out, successor);
    if (decision !== null) return decision;
  }
  return null;
}

function demoteVoter(
  view: MembershipView,
  out: NodeId,
  successor: NodeId | null,
): MembershipDecision | null {
  const remaining = view.voters.filter((id) => id !== out);
  const after = successor === null ? remaining : [...remaining, successor];
  // The final entry needs a majority of the new voters. Without one, the cluster would be stuck in
  // the joint membership.
  const responsive = after.filter((id) => id === view.self || acknowledges(view, id));
  if (responsive.length < majority(after.length)) return null;
  if (successor !== null) {
    return change(
      { kind: 'replace', out, in: successor, keep: true },
      `the slot of ${out} is reassigned to ${successor}`,
    );
  }
  return change({ kind: 'demote', id: out, park: true }, `${out} no longer has a slot`);
}

/**
 * Handles a leader that has lost its voter slot: promotes the node that now has the slot, then
 * transfers leadership so that the next leader can demote this one.
 */
function replaceLeader(view: MembershipView, successor: NodeId | null): MembershipDecision | null {
  if (successor !== null) {
    return change(
      { kind: 'promote', id: successor },
      `the slot of the leader is reassigned to ${successor}`,
    );
  }
  const held = holders(view);
  const candidates = view.voters.filter(
    (id) => id !== view.self && held.has(id) && acknowledges(view, id),
  );
  // Rotate through the candidates, because a voter with a full disk ignores the transfer.
  const next = candidates[view.transferAttempts % candidates.length];
  if (next === undefined) return null;
  return { kind: 'transfer', to: next, reason: 'the leader no longer has a slot' };
}

function promoteNamed(view: MembershipView, options: ControllerOptions): MembershipDecision | null {
  const named = namedLearners(view).find((id) => isCaughtUp(view, id, options));
  return named === undefined
    ? null
    : change({ kind: 'promote', id: named }, 'the spare is named in a slot');
}

function fillEmptySlot(
  view: MembershipView,
  options: ControllerOptions,
): MembershipDecision | null {
  const empty = view.slots.find((slot) => slot.holder === null);
  if (empty === undefined) return null;
  const spare = findFreeSpare(view, options);
  if (spare === null) return null;
  return change({ kind: 'promote', id: spare }, `slot ${empty.name} is empty`);
}

/**
 * Returns true if the member has sent nothing for the timeout, and this node has been leader for at
 * least that long.
 */
function isUnresponsive(
  view: MembershipView,
  member: OtherMember,
  options: ControllerOptions,
): boolean {
  if (options.silenceMs === 0 || view.leadingForMs < options.silenceMs) return false;
  return member.silentMs !== null && member.silentMs >= options.silenceMs;
}

function unresponsiveVoters(view: MembershipView, options: ControllerOptions): OtherMember[] {
  return view.voters.flatMap((id) => {
    const member = view.otherMembers.get(id);
    return member !== undefined && isUnresponsive(view, member, options) ? [member] : [];
  });
}

/**
 * Replaces a voter that has been unresponsive for --member-timeout with a spare, in one joint change, or
 * removes it if there is no spare. Never shrinks below --min-voters.
 */
function removeUnresponsiveVoter(
  view: MembershipView,
  options: ControllerOptions,
): MembershipDecision | null {
  const silent = unresponsiveVoters(view, options);
  const [out] = silent;
  if (out === undefined) return null;
  const isAtFloor = view.voters.length - 1 < options.minVoters;
  const responsiveCount = view.voters.filter(
    (id) => id === view.self || (acknowledges(view, id) && !silent.some((it) => it.id === id)),
  ).length;
  // These voters all remain, so they are a majority of the new membership too.
  if (responsiveCount >= majority(view.voters.length)) {
    const reason = formatSilence(out);
    const spare = findFreeSpare(view, options);
    if (spare !== null) {
      return change({ kind: 'replace', out: out.id, in: spare, keep: false }, reason);
    }
    // A voter that neither responds nor has timed out is a sign of a flapping network, which must
    // not shrink the cluster step by step.
    const isStable =
      responsiveCount + silent.length === view.voters.length &&
      view.sinceVoterChangeMs >= options.silenceMs;
    if (!isAtFloor && isStable) return change({ kind: 'remove', id: out.id }, reason);
  }
  const unmarked = silent.find(({ id }) => !view.markedDown.has(id));
  if (!isAtFloor || unmarked === undefined) return null;
  return { kind: 'markDown', id: unmarked.id, reason: formatSilence(unmarked) };
}

const formatSilence = ({ silentMs }: OtherMember): string =>
  `silent for ${Math.round((silentMs ?? 0) / 1000)} s`;

/** Clears the "down" mark in the `state` file of a member that responds again. */
function unmark(view: MembershipView, options: ControllerOptions): MembershipDecision | null {
  for (const id of view.markedDown) {
    const member = view.otherMembers.get(id);
    const hasRecovered =
      acknowledges(view, id) && member !== undefined && !isUnresponsive(view, member, options);
    if (id === view.self || hasRecovered)
      return { kind: 'clearMark', id, reason: 'the voter responds again' };
  }
  return null;
}

/**
 * Removes an unresponsive learner, which would otherwise count towards the member limit and delay
 * log compaction.
 */
export function removeUnresponsiveLearner(
  view: MembershipView,
  options: ControllerOptions,
): MembershipDecision | null {
  for (const id of view.learners) {
    const member = view.otherMembers.get(id);
    if (member === undefined || !isUnresponsive(view, member, options)) continue;
    return change({ kind: 'remove', id }, 'the spare is unresponsive');
  }
  return null;
}
