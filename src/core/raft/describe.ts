// Formats Raft state as text, for logs and scenarios.
import type { Membership, NodeId } from '../../base/index.ts';
import type { RaftState } from './state.ts';
import { effectiveMembership, getLeader } from './state.ts';
import type { FollowerProgress, Position } from './types.ts';

export const describePosition = ({ index, term }: Position): string => `${index}@${term}`;

export function describeMembership(m: Membership): string {
  const parts = [`voters=${m.voters.join()}`];
  if (m.outgoing !== null) parts.push(`outgoing=${m.outgoing.join()}`);
  if (m.learners.length > 0) parts.push(`learners=${m.learners.join()}`);
  if (m.learnersNext.length > 0) parts.push(`learnersNext=${m.learnersNext.join()}`);
  if (m.parked.length > 0) parts.push(`parked=${m.parked.join()}`);
  return parts.join(' ');
}

/** Formats the state as one line, plus one line per follower if this node is the leader. */
export function describeState(raft: RaftState): string {
  const { at, membership } = effectiveMembership(raft);
  const parts = [
    `${raft.id} ${raft.role.kind} term=${raft.term}`,
    `leader=${getLeader(raft) ?? 'none'} vote=${raft.votedFor ?? 'none'}`,
    `commit=${raft.commitIndex} applied=${raft.appliedIndex} durable=${raft.durableIndex}`,
    `last=${describePosition(raft.log.last)} first=${raft.log.firstIndex}`,
    `${describeMembership(membership)} at=${describePosition(at)}`,
  ];
  if (raft.suspect !== null) parts.push(`suspect=${describePosition(raft.suspect)}`);
  if (raft.transfer !== null) parts.push(`transferring to=${raft.transfer.to}`);
  if (raft.earlyCampaign !== null) parts.push(`hinted tries=${raft.earlyCampaign.triesLeft}`);
  const lines = [parts.join(' ')];
  if (raft.role.kind === 'leader') {
    for (const [id, progress] of raft.role.progressById) lines.push(describeProgress(id, progress));
  }
  return lines.join('\n');
}

function describeProgress(id: NodeId, p: FollowerProgress): string {
  const parts = [`  ${id} ${p.flow.mode} matched=${p.matched} next=${p.next}`];
  switch (p.flow.mode) {
    case 'probe':
      if (p.flow.isPaused) parts.push('paused');
      break;
    case 'replicate':
      if (p.flow.inFlight.length > 0) parts.push(`inFlight=${p.flow.inFlight.length}`);
      break;
    case 'snapshot':
      parts.push(`pending=${p.flow.snapshotIndex}`);
      break;
  }
  if (!p.hasReplied) parts.push('unheard');
  if (p.pendingRemoval !== null) parts.push('leaving');
  return parts.join(' ');
}
