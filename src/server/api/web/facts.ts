import { isVoter, listMembers } from '../../../base/index.ts';
import type { Obstacle } from '../../../core/health/index.ts';
import type { NodeHealth } from '../../../protocol/native/index.ts';
import type { NodeHandle, NodeStatus } from '../../node/index.ts';
import type { LiveStatus } from './messages.ts';
import type { ClusterObservation } from './timeline.ts';

/**
 * A voter that was heard from within this time counts as reachable. Without a leader, voters
 * contact each other more often than this.
 */
const reachableWithinMs = 3000;

const rounded = (ms: number | null): number | null => (ms === null ? null : Math.round(ms));

export function toLiveStatus(
  node: NodeHandle,
  status: NodeStatus,
  obstacles: readonly Obstacle[],
): LiveStatus {
  const { raft } = status;
  const { voters } = raft.membership;
  const silentMs = new Map(status.peers.map((peer) => [peer.id, peer.silentMs]));
  const responsiveVoters = voters.filter(
    (id) =>
      id === status.id ||
      (silentMs.get(id) ?? Number.POSITIVE_INFINITY) < reachableWithinMs * node.timeoutScale,
  );
  const serves = node.isServing();
  return {
    kind: 'now',
    hasEtcd: node.view().etcd !== null,
    revision: status.revision,
    files: serves ? node.view().files.size : 0,
    term: raft.term,
    role: raft.role,
    life: status.phase,
    leader: raft.leader,
    serves,
    obstacle: obstacles[0] ?? null,
    ageMs: rounded(node.stateAgeMs()),
    heard: responsiveVoters.length,
    voters: voters.length,
  };
}

/** Returns true if the status changed in a way that pages must be sent immediately. */
export const isUrgentChange = (a: LiveStatus, b: LiveStatus): boolean =>
  a.leader !== b.leader ||
  a.role !== b.role ||
  a.life !== b.life ||
  a.obstacle?.name !== b.obstacle?.name ||
  a.serves !== b.serves ||
  a.term !== b.term;

/** Every election passes through these states, and the timeline already records elections. */
const electionAlarms: readonly string[] = ['no-leader', 'catching-up'];

export function toClusterObservation(
  status: NodeStatus,
  health: NodeHealth,
  timeoutScale: number,
): ClusterObservation {
  const { membership, raft } = status;
  const members = listMembers(membership).map((id) => {
    const part = isVoter(membership, id) ? 'voter' : toSpareKind(membership.parked.includes(id));
    return [id, { part, address: membership.addresses.get(id) ?? '' }] as const;
  });
  const holderBySlot = new Map<string, string>(health.emptySlots.map((slot) => [slot, '']));
  for (const { id, slot } of health.members) if (slot !== null) holderBySlot.set(slot, id);
  const isLeader = raft.leader === status.id;
  const silentMsMax = reachableWithinMs * timeoutScale;
  // Only the leader exchanges messages with every member, and only voters stay linked to each other.
  const contacts = status.peers
    .filter(
      ({ id }) =>
        isLeader ||
        id === raft.leader ||
        (isVoter(membership, id) && isVoter(membership, status.id)),
    )
    .map(
      ({ id, isLinked, silentMs }) =>
        [id, isLinked && !(isLeader && (silentMs ?? 0) >= silentMsMax)] as const,
    );
  return {
    self: status.id,
    isCurrent:
      raft.leader !== null && !health.alarms.some(({ name }) => electionAlarms.includes(name)),
    isReachableById: new Map(contacts),
    leader: raft.leader,
    term: raft.term,
    members: new Map(members),
    holderBySlot,
    alarms: health.alarms.map(({ name }) => name).filter((name) => !electionAlarms.includes(name)),
  };
}

const toSpareKind = (parked: boolean): 'parked' | 'spare' => (parked ? 'parked' : 'spare');
