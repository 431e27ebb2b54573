import { limits, type NodeId } from '../../base/index.ts';
import {
  assignSlot,
  createRosterWrite,
  deleteSlot,
  findEntry,
  getAddress,
  listPeerAddresses,
  type Roster,
  type RosterEntry,
  readRoster,
  type SlotWrite,
} from '../../core/roster/index.ts';
import type { TreeState } from '../../core/tree/index.ts';
import { change } from './policy.ts';
import type { MembershipDecision, MembershipView } from './types.ts';

type Input = { readonly view: MembershipView; readonly state: TreeState; readonly roster: Roster };

/**
 * Returns the next step that etcd's member calls require, or `null`. It changes voters only through
 * their slots, so the checks of `decideMembershipStep` apply. This function is pure.
 */
export function decideRosterStep(
  view: MembershipView,
  state: TreeState,
): MembershipDecision | null {
  const roster = readRoster(state);
  const input = { view, state, roster };
  if (roster.hasUnsavedJoins) return write(input, [], 'a node has taken its reservation');
  for (const id of [...view.learners, ...view.voters]) {
    const entry = findEntry(roster, id);
    const decision = roster.removedNodeIds.includes(id)
      ? completeRemoval(input, id)
      : entry && (assignRole(input, id, entry) ?? updateAddress(input, id, entry));
    if (decision) return decision;
  }
  return null;
}

const write = (
  { roster, state }: Input,
  slots: readonly SlotWrite[],
  reason: string,
): MembershipDecision => ({
  kind: 'writeRoster',
  command: createRosterWrite(state, roster, slots),
  reason,
});

function completeRemoval(input: Input, id: NodeId): MembershipDecision | null {
  const reason = `${id} was removed through the etcd API`;
  if (input.view.learners.includes(id)) return change({ kind: 'remove', id }, reason);
  // The removal deleted the voter's slot, but a concurrent promotion may have given it another.
  const slots = deleteSlot(input.state, id);
  return slots?.length ? write(input, slots, reason) : null;
}

function assignRole(input: Input, id: NodeId, { addedAs }: RosterEntry): MembershipDecision | null {
  const { learners, otherMembers, parked } = input.view;
  if (addedAs === null || !learners.includes(id) || parked.includes(id)) return null;
  const reason = `${id} was added as a ${addedAs}`;
  if (addedAs === 'learner') return change({ kind: 'demote', id, park: true }, reason);
  // A slot for a node that is still catching up would delay the removal of other voters.
  const slots = otherMembers.get(id)?.caughtUpForMs ? assignSlot(input.state, id) : null;
  return slots?.length ? write(input, slots, reason) : null;
}

/** A member is dialled at its old address while it responds, so a mistyped URL cuts off no node. */
function updateAddress(
  { state, view }: Input,
  id: NodeId,
  entry: RosterEntry,
): MembershipDecision | null {
  const member = view.otherMembers.get(id);
  // Heartbeats may be further apart than the limit below.
  const silentMs = member?.isResponsive ? 0 : (member?.silentMs ?? 0);
  // A member that has just announced its old address again needs time to respond there.
  if (Math.min(silentMs, view.sinceChangeMs) < limits.memberUnresponsiveMs) return null;
  const current = getAddress(state, id);
  const listed = listPeerAddresses(entry.peerUrls);
  const [address] = listed;
  if (address === undefined || current !== entry.addressWhenListed || listed.includes(current))
    return null;
  return change({ kind: 'setAddress', id, address }, `${id} has new peer URLs`);
}
