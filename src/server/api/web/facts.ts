import { decodeUtf8, isVoter, listMembers, type NodeId } from '../../../base/index.ts';
import { evaluateCluster, type Obstacle } from '../../../core/health/index.ts';
import { nodeFile } from '../../../core/paths/index.ts';
import { fileAt, type View } from '../../../core/tree/index.ts';
import type { MemberHealth, NodeHealth } from '../../../protocol/native/index.ts';
import type { NodeHandle, NodeStatus } from '../../node/index.ts';
import { toBackupFacts } from './backup-facts.ts';
import type { ClusterFacts, LiveStatus, MemberFacts } from './messages.ts';
import type { ClusterObservation } from './timeline.ts';

/**
 * A voter that was heard from within this time counts as reachable. Without a leader, voters
 * contact each other more often than this.
 */
const reachableWithinMs = 3000;
/** The maximum displayed length of a member's self-reported host name and version. */
const memberTextCharactersMax = 100;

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

/** Returns the time since a member's last heartbeat, and how overdue the next one is. */
export type HeartbeatLookup = (
  id: NodeId,
) => { readonly ageMs: number; readonly overdueMs: number } | null;

export function toClusterFacts(
  status: NodeStatus,
  view: View,
  health: NodeHealth,
  getHeartbeat: HeartbeatLookup,
): ClusterFacts {
  return {
    kind: 'cluster',
    judgement: evaluateAvailability(status, health),
    members: health.members.map((member) =>
      toMemberFacts(status, view, member, getHeartbeat(member.id)),
    ),
    emptySlots: health.emptySlots,
    changePending: health.changePending,
    alarms: health.alarms,
    uptimeMs: health.uptimeMs,
    diskFreeBytes: health.diskFreeBytes,
    dataBytes: health.dataBytes,
    memory: status.memory,
    disk: status.disk,
    backup: toBackupFacts(health, status.hasBackup),
  };
}

function evaluateAvailability(
  { id, raft }: NodeStatus,
  health: NodeHealth,
): ClusterFacts['judgement'] {
  if (raft.role !== 'leader') return null;
  const leaderAddress = raft.membership.addresses.get(id) ?? null;
  const { writes, failureTolerance } = evaluateCluster({ ...health, leaderAddress });
  return { writes, failureTolerance };
}

function toMemberFacts(
  status: NodeStatus,
  view: View,
  member: MemberHealth,
  heartbeat: ReturnType<HeartbeatLookup>,
): MemberFacts {
  const { raft } = status;
  const readNodeFile = (name: string): string | null => {
    const file = fileAt(view, nodeFile(member.id, name));
    return file === null ? null : decodeUtf8(file.body.subarray(0, memberTextCharactersMax));
  };
  const { matchedIndex } = member;
  const leads = raft.role === 'leader' && matchedIndex !== null;
  return {
    id: member.id,
    address: member.address,
    hostname: readNodeFile('hostname'),
    version: readNodeFile('version'),
    part: member.id === raft.leader ? 'leader' : member.part,
    slot: member.slot,
    lagEntries: leads ? Math.max(0, raft.commitIndex - matchedIndex) : null,
    lagRevisions: getLagRevisions(view, member),
    silentMs: member.silentMs,
    pulseMs: rounded(heartbeat?.ageMs ?? null),
    pulseLateMs: rounded(heartbeat?.overdueMs ?? null),
  };
}

/**
 * Compares the revision stored in the member's `applied` file with the revision at which that file
 * was written.
 */
function getLagRevisions(view: View, { id }: MemberHealth): number | null {
  const file = fileAt(view, nodeFile(id, 'applied'));
  if (file === null) return null;
  const applied = Number(decodeUtf8(file.body.subarray(0, 20)));
  return Number.isSafeInteger(applied) ? Math.max(0, file.changed - 1 - applied) : null;
}

/** Every election passes through these states, and the timeline already records elections. */
const electionAlarms: readonly string[] = ['no-leader', 'catching-up'];

export function toClusterObservation(status: NodeStatus, health: NodeHealth): ClusterObservation {
  const { membership, raft } = status;
  const members = listMembers(membership).map((id) => {
    const part = isVoter(membership, id) ? 'voter' : toSpareKind(membership.parked.includes(id));
    return [id, { part, address: membership.addresses.get(id) ?? '' }] as const;
  });
  const holderBySlot = new Map<string, string>(health.emptySlots.map((slot) => [slot, '']));
  for (const { id, slot } of health.members) if (slot !== null) holderBySlot.set(slot, id);
  return {
    leader: raft.leader,
    term: raft.term,
    members: new Map(members),
    holderBySlot,
    alarms: health.alarms.map(({ name }) => name).filter((name) => !electionAlarms.includes(name)),
  };
}

const toSpareKind = (parked: boolean): 'parked' | 'spare' => (parked ? 'parked' : 'spare');
