// Leadership transfer: the leader brings the target up to date, then tells it to campaign (thesis
// 3.10).
import type { NodeId } from '../../base/index.ts';
import { completeRequest, queueRequest, rejectRequest } from './output.ts';
import { isRecentlyActive } from './progress.ts';
import type { Leader } from './replication.ts';
import type { RaftState } from './state.ts';
import { effectiveMembership } from './state.ts';
import type { Input } from './types.ts';

export function onTransfer(
  raft: RaftState,
  { requestId, to }: Extract<Input, { kind: 'transfer' }>,
): void {
  if (raft.role.kind !== 'leader') {
    rejectRequest(raft, requestId, 'notLeader', 'only the leader can transfer leadership');
    return;
  }
  const { transfer } = raft;
  if (to === raft.id || (transfer !== null && (to === null || to === transfer.to))) {
    completeRequest(raft, requestId);
    return;
  }
  if (transfer !== null) {
    rejectRequest(
      raft,
      requestId,
      'transferring',
      `a leadership transfer to ${transfer.to} is in progress`,
    );
    return;
  }
  if (to !== null && !effectiveMembership(raft).membership.voters.includes(to)) {
    rejectRequest(raft, requestId, 'notAMember', `${to} is not a voter`);
    return;
  }
  const successor = to ?? pickTransferTarget(raft, raft.role);
  if (successor === null || !canTakeOver(raft, raft.role, successor)) {
    rejectRequest(raft, requestId, 'notCaughtUp', 'no voter is ready to take over leadership');
    return;
  }
  raft.transfer = { to: successor, elapsedTicks: 0, hasSentTimeoutNow: false };
  completeRequest(raft, requestId);
}

/** Picks the responsive voter with the highest match index. The voter listed first wins a tie. */
function pickTransferTarget(raft: RaftState, leader: Leader): NodeId | null {
  let best: NodeId | null = null;
  for (const id of effectiveMembership(raft).membership.voters) {
    if (!canTakeOver(raft, leader, id)) continue;
    const matched = leader.progressById.get(id)?.matched ?? 0;
    if (best === null || matched > (leader.progressById.get(best)?.matched ?? 0)) best = id;
  }
  return best;
}

function canTakeOver(raft: RaftState, leader: Leader, id: NodeId): boolean {
  const progress = leader.progressById.get(id);
  return progress !== undefined && isRecentlyActive(progress, raft.options.electionTimeoutTicks);
}

/**
 * Tells the target to campaign once it has the whole log. The leader appends nothing during a
 * transfer.
 */
export function advanceTransfer(raft: RaftState): void {
  const { transfer, role } = raft;
  if (transfer === null || transfer.hasSentTimeoutNow || role.kind !== 'leader') return;
  const { last } = raft.log;
  if (role.progressById.get(transfer.to)?.matched !== last.index) return;
  transfer.hasSentTimeoutNow = true;
  queueRequest(raft, transfer.to, { kind: 'timeoutNow', term: raft.term, last });
}

/** Aborts the transfer if the target has not taken over within an election timeout. */
export function tickTransfer(raft: RaftState): void {
  const { transfer } = raft;
  if (transfer === null) return;
  transfer.elapsedTicks++;
  if (transfer.elapsedTicks >= raft.options.electionTimeoutTicks) raft.transfer = null;
}
