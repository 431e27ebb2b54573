import { isVoter, membersOf, type NodeId, textOf } from '../../../base/index.ts';
import { judge } from '../../../core/health/index.ts';
import { nodeFile } from '../../../core/paths/index.ts';
import { fileAt, type View } from '../../../core/tree/index.ts';
import type { MemberHealth, NodeHealth } from '../../../protocol/native/index.ts';
import type { NodeHandle, NodeStatus } from '../../node/index.ts';
import type { ClusterFacts, MemberFacts, Now } from './messages.ts';
import type { Scene } from './timeline.ts';

/**
 * A voter that was heard from within this time counts as reachable. Without a leader, voters
 * contact each other more often than this.
 */
const heardLatelyMs = 3000;
/** The maximum displayed length of a member's self-reported host name and version. */
const wordCharactersMax = 100;

const rounded = (ms: number | null): number | null => (ms === null ? null : Math.round(ms));

export function nowOf(node: NodeHandle, status: NodeStatus): Now {
  const { raft } = status;
  const { voters } = raft.membership;
  const silentMs = new Map(status.peers.map((peer) => [peer.id, peer.silentMs]));
  const heard = voters.filter(
    (id) => id === status.id || (silentMs.get(id) ?? Number.POSITIVE_INFINITY) < heardLatelyMs,
  );
  const serves = node.serves();
  return {
    kind: 'now',
    revision: status.revision,
    files: serves ? node.view().files.size : 0,
    term: raft.term,
    role: raft.role,
    life: status.life,
    leader: raft.leader,
    serves,
    ageMs: rounded(node.ageMs()),
    heard: heard.length,
    voters: voters.length,
  };
}

/** Returns true if the status changed in a way that pages must be sent immediately. */
export const isNewsBeside = (a: Now, b: Now): boolean =>
  a.leader !== b.leader ||
  a.role !== b.role ||
  a.life !== b.life ||
  a.serves !== b.serves ||
  a.term !== b.term;

/** Returns the time since a member's last heartbeat, and how overdue the next one is. */
export type PulseOf = (id: NodeId) => { readonly sinceMs: number; readonly lateMs: number } | null;

export function clusterFactsOf(
  status: NodeStatus,
  view: View,
  health: NodeHealth,
  pulseOf: PulseOf,
): ClusterFacts {
  return {
    kind: 'cluster',
    judgement: judgementOf(status, health),
    members: health.members.map((member) => memberOf(status, view, member, pulseOf(member.id))),
    emptySlots: health.emptySlots,
    changePending: health.changePending,
    alarms: health.alarms,
    uptimeMs: health.uptimeMs,
    diskFreeBytes: health.diskFreeBytes,
    dataBytes: health.dataBytes,
    memory: status.memory,
    backup: backupOf(health),
  };
}

function backupOf({ backup, clockMs }: NodeHealth): ClusterFacts['backup'] {
  if (backup === null || clockMs === null || backup.newestMs === null) return null;
  return { ageMs: Math.max(0, clockMs - backup.newestMs), behindMs: backup.behindMs };
}

function judgementOf({ id, raft }: NodeStatus, health: NodeHealth): ClusterFacts['judgement'] {
  if (raft.role !== 'leader') return null;
  const leaderAddress = raft.membership.addresses.get(id) ?? null;
  const { writes, failureTolerance } = judge({ ...health, leaderAddress });
  return { writes, failureTolerance };
}

function memberOf(
  status: NodeStatus,
  view: View,
  member: MemberHealth,
  pulse: ReturnType<PulseOf>,
): MemberFacts {
  const { raft } = status;
  const said = (name: string): string | null => {
    const file = fileAt(view, nodeFile(member.id, name));
    return file === null ? null : textOf(file.body.subarray(0, wordCharactersMax));
  };
  const { matchedIndex } = member;
  const leads = raft.role === 'leader' && matchedIndex !== null;
  return {
    id: member.id,
    address: member.address,
    hostname: said('hostname'),
    version: said('version'),
    part: member.id === raft.leader ? 'leader' : member.part,
    slot: member.slot,
    lagEntries: leads ? Math.max(0, raft.commitIndex - matchedIndex) : null,
    lagRevisions: lagOf(view, member),
    silentMs: member.silentMs,
    pulseMs: rounded(pulse?.sinceMs ?? null),
    pulseLateMs: rounded(pulse?.lateMs ?? null),
  };
}

/**
 * Compares the revision stored in the member's `applied` file with the revision at which that file
 * was written.
 */
function lagOf(view: View, { id }: MemberHealth): number | null {
  const file = fileAt(view, nodeFile(id, 'applied'));
  if (file === null) return null;
  const applied = Number(textOf(file.body.subarray(0, 20)));
  return Number.isSafeInteger(applied) ? Math.max(0, file.changed - 1 - applied) : null;
}

export function sceneOf(status: NodeStatus, health: NodeHealth): Scene {
  const { members: membership, raft } = status;
  const members = membersOf(membership).map((id) => {
    const part = isVoter(membership, id) ? 'voter' : spareOf(membership.parked.includes(id));
    return [id, { part, address: membership.addresses.get(id) ?? '' }] as const;
  });
  const slots = new Map<string, string>(health.emptySlots.map((slot) => [slot, '']));
  for (const { id, slot } of health.members) if (slot !== null) slots.set(slot, id);
  return {
    leader: raft.leader,
    term: raft.term,
    members: new Map(members),
    slots,
    alarms: health.alarms.map(({ name }) => name),
  };
}

const spareOf = (parked: boolean): 'parked' | 'spare' => (parked ? 'parked' : 'spare');
