import { isVoter, limits, membersOf, type NodeId, textOf } from '../../../../base/index.ts';
import { type Alarm, type Judgement, judge } from '../../../../core/health/index.ts';
import { slotPath, slotsFolder } from '../../../../core/paths/index.ts';
import { children, fileAt, newestVersion, type WholeView } from '../../../../core/tree/index.ts';
import type { Host } from '../../../../io/interfaces/index.ts';
import {
  type MemberHealth,
  type NodeHealth,
  nativeProtocol,
} from '../../../../protocol/native/index.ts';
import type { NodeHandle, NodeStatus, PeerStatus } from '../../../node/index.ts';
import type { Replicas } from './feed-readers.ts';

/**
 * Builds the response to a `health` request. Without a host, the process-level fields are empty or
 * have defaults.
 */
export function healthOf(
  node: NodeHandle,
  host: Host | null,
  replicas: Replicas = new Map(),
): NodeHealth {
  const status = node.status();
  const slots = slotsOf(node.view());
  const backup = host?.backup() ?? null;
  const disk = host?.disk() ?? { freeBytes: null, dataBytes: null };
  return {
    clusterName: status.clusterName,
    uptimeMs: Math.round(host?.uptimeMs() ?? 0),
    logLevel: host?.logLevel() ?? 'info',
    protocol: nativeProtocol.newest,
    changePending: status.raft.changePending,
    serves: node.serves(),
    members: membersHealth(status, slots.holders),
    emptySlots: slots.empty,
    alarms: (host?.alarms.standing ?? []).map(shortened),
    diskFreeBytes: disk.freeBytes,
    dataBytes: disk.dataBytes,
    uncommittedMs: rounded(status.commits?.waitingMs),
    sinceCommitMs: rounded(status.commits?.sinceMs),
    syncMs: rounded(host?.syncMs()),
    clockMs: host?.clockMs() ?? null,
    backup: backup && {
      ...backup,
      trouble: backup.trouble?.slice(0, wordsMax) ?? null,
      proofTrouble: backup.proofTrouble?.slice(0, wordsMax) ?? null,
    },
    upgradeWaits: node.view().behaviourVersion < newestVersion && node.behindRelease().length === 0,
    replica: status.replica && { source: status.replica.source, ageMs: rounded(node.ageMs()) },
    replicas: [...replicas.values()].slice(0, limits.replicasShownMax),
    oldSecrets: null,
    memory: status.memory,
  };
}

/** Evaluates the cluster's health. Returns `null` if this node is not the leader. */
export function judgementOf(node: NodeHandle, host: Host | null): Judgement | null {
  const { id, peers, raft } = node.status();
  if (raft.role !== 'leader') return null;
  const health = healthOf(node, host);
  const troubles = new Map(peers.map((peer) => [String(peer.id), troubleOf(peer)]));
  return judge({
    ...health,
    members: health.members.map((one) => ({ ...one, trouble: troubles.get(one.id) ?? null })),
    leaderAddress: raft.membership.addresses.get(id) ?? null,
  });
}

/**
 * Returns the peer's connection error without the peer's address, which callers print separately.
 */
export const troubleOf = ({ address, trouble }: PeerStatus): string | null =>
  trouble?.replace(` ${address}`, '') ?? null;

const rounded = (ms: number | null | undefined): number | null =>
  ms === null || ms === undefined ? null : Math.round(ms);

const wordsMax = 1000;

/** Truncates an alarm's texts to bound the size of the response. */
const shortened = ({ name, cause, next }: Alarm): Alarm => ({
  name,
  cause: cause.slice(0, wordsMax),
  next: next.slice(0, wordsMax),
});

export type Slots = {
  readonly holders: ReadonlyMap<string, string>;
  readonly empty: readonly string[];
};

/**
 * Reads the slots from this node's tree. Stops at `limits.membersMax`, because clients can create
 * any number of slot files.
 */
export function slotsOf(view: WholeView): Slots {
  const holders = new Map<string, string>();
  const empty: string[] = [];
  for (const name of children(view, slotsFolder)) {
    const file = fileAt(view, slotPath(name));
    if (file === null) continue;
    const holder = textOf(file.body);
    if (holder !== '') holders.set(holder, name);
    else empty.push(name);
    if (holders.size + empty.length >= limits.membersMax) break;
  }
  return { holders, empty };
}

function membersHealth(
  status: NodeStatus,
  holders: ReadonlyMap<string, string>,
): readonly MemberHealth[] {
  const { membership, progress } = status.raft;
  const peers = new Map(status.peers.map((peer) => [peer.id, peer]));
  const followers = new Map(progress.map((follower) => [follower.id, follower]));
  const partOf = (id: NodeId): MemberHealth['part'] => {
    if (isVoter(membership, id)) return 'voter';
    return membership.parked.includes(id) ? 'parked' : 'spare';
  };
  return membersOf(membership).map((id) => {
    const [peer, follower, isThis] = [peers.get(id), followers.get(id), id === status.id];
    return {
      id,
      address: membership.addresses.get(id) ?? '',
      part: partOf(id),
      slot: holders.get(id) ?? null,
      silentMs: isThis ? 0 : rounded(peer?.silentMs),
      // 0 means that the follower has not responded in this term.
      matchedIndex: isThis ? status.raft.last.index : follower?.matched || null,
      behindMs: isThis ? 0 : rounded(peer?.behindMs),
      flow: follower?.mode ?? null,
    };
  });
}
