// Quorum calculations. A joint membership needs a majority of both voter sets (thesis 4.3).
import type { LogIndex, Membership, NodeId } from '../../base/index.ts';
import { listVoters, majority } from '../../base/index.ts';
import type { VoteAnswer } from './types.ts';

/**
 * `wonByAll` means that too many voters may have lost entries for a regular win, but every voter
 * granted its vote, so none has a longer log.
 */
export type VoteOutcome = 'won' | 'wonByAll' | 'lost' | 'open';

function hasMajority(voters: readonly NodeId[], agrees: (id: NodeId) => boolean): boolean {
  let count = 0;
  for (const id of voters) if (agrees(id)) count++;
  return count >= majority(voters.length);
}

/** Returns true if a quorum agrees. A membership without voters never has a quorum. */
export function hasQuorum(m: Membership, agrees: (id: NodeId) => boolean): boolean {
  return hasMajority(m.voters, agrees) && (m.outgoing === null || hasMajority(m.outgoing, agrees));
}

/**
 * Returns true if the agreeing voters intersect every quorum. With an even number of voters, half
 * is enough.
 */
function intersectsEveryQuorum(m: Membership, agrees: (id: NodeId) => boolean): boolean {
  const intersects = (voters: readonly NodeId[]): boolean =>
    voters.length > 0 && !hasMajority(voters, (id) => !agrees(id));
  return intersects(m.voters) && (m.outgoing === null || intersects(m.outgoing));
}

/** Returns the highest index that a quorum has stored. */
export const quorumIndex = (m: Membership, getMatched: (id: NodeId) => LogIndex): LogIndex =>
  quorumValue(m, getMatched) as LogIndex;

/** Returns the highest value that a quorum has reached. */
export function quorumValue(m: Membership, getValue: (id: NodeId) => number): number {
  const value = majorityValue(m.voters, getValue);
  return m.outgoing === null ? value : Math.min(value, majorityValue(m.outgoing, getValue));
}

function majorityValue(voters: readonly NodeId[], getValue: (id: NodeId) => number): number {
  const held = voters.map(getValue).sort((a, b) => b - a);
  return held[majority(voters.length) - 1] ?? 0;
}

/**
 * Tallies an election. It is lost once the outstanding votes can no longer change the result.
 *
 * A vote with a doubt means that the voter may have acknowledged, and then lost, entries that the
 * candidate lacks. A candidate can win in two ways:
 *
 * - A quorum grants its vote, and the votes without a doubt intersect every quorum. The missing
 *   entries then cannot have been committed.
 * - Every voter grants its vote. No voter then has a longer log, so the lost entries cannot be
 *   recovered.
 *
 * A sole voter never overrides its own doubt (R12).
 */
export function voteOutcome(m: Membership, answers: ReadonlyMap<NodeId, VoteAnswer>): VoteOutcome {
  const isGrantedWithoutDoubt = (id: NodeId) => {
    const answer = answers.get(id);
    return answer?.granted === true && answer.doubt === null;
  };
  const isGranted = (id: NodeId) => answers.get(id)?.granted === true;
  if (hasQuorum(m, isGranted) && intersectsEveryQuorum(m, isGrantedWithoutDoubt)) return 'won';
  const voters = listVoters(m);
  const areAll = (agrees: (id: NodeId) => boolean) => voters.length > 1 && voters.every(agrees);
  if (areAll(isGranted)) return 'wonByAll';
  const mayBeAll = areAll((id) => answers.get(id)?.granted !== false);
  const orUnanswered = (agrees: (id: NodeId) => boolean) => (id: NodeId) =>
    !answers.has(id) || agrees(id);
  const mayWin =
    hasQuorum(m, orUnanswered(isGranted)) &&
    intersectsEveryQuorum(m, orUnanswered(isGrantedWithoutDoubt));
  return mayBeAll || mayWin ? 'open' : 'lost';
}
