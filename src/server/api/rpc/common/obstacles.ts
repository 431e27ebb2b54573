import { limits } from '../../../../base/index.ts';
import {
  evaluateNode,
  fullThresholdPercent,
  type Obstacle,
} from '../../../../core/health/index.ts';
import { findRaiseObstacle, isEtcdLoading, isEtcdMirror } from '../../../../core/tree/index.ts';
import type { Host } from '../../../../io/interfaces/index.ts';
import type { NodeHandle, NodeStatus } from '../../../node/index.ts';

/** Returns true if the data has reached the quota, so that writes that add data are rejected. */
export const isQuotaReached = ({
  usedBytes,
  quotaBytes,
}: NonNullable<NodeStatus['memory']>): boolean =>
  100 * usedBytes >= fullThresholdPercent * quotaBytes;

/** Returns the memory quota that limits the writes of this node's clients. */
export const getClusterMemory = ({ memory, replica }: NodeStatus): NodeStatus['memory'] =>
  replica === null ? memory : replica.clusterMemory;

/** Alerts divide the size by the quota, and must fire before either quota rejects writes. */
export function findFullestQuota(status: NodeStatus): NodeStatus['memory'] {
  const { disk } = status;
  const memory = getClusterMemory(status);
  if (disk === null || memory === null) return disk ?? memory;
  return memory.usedBytes / memory.quotaBytes > disk.usedBytes / disk.quotaBytes ? memory : disk;
}

/** Collects the facts about a node and returns the reasons why it cannot serve. */
export function listObstacles(
  node: NodeHandle,
  host: Host | null,
  isEtcdStarting = false,
): readonly Obstacle[] {
  const status = node.status();
  const memory = getClusterMemory(status);
  const alarms = host?.alarms.active ?? [];
  return evaluateNode({
    program: host?.program,
    life: status.phase,
    isDiverged: !node.isServing(),
    isSuperseded: status.isSuperseded,
    hasLeader: status.raft.leader !== null,
    isAwaitingSeeds: status.missingVoterCount > 0,
    hasReservedFiles: findRaiseObstacle(node.view()) !== null,
    stalenessMs: node.stateAgeMs(true),
    diskWaitMs: status.diskWaitMs,
    unresponsiveMs: limits.memberUnresponsiveMs * node.timeoutScale,
    isCertificateExpired: alarms.some(({ name }) => name === 'certificate-expired'),
    isImporting: isEtcdLoading(node.view()),
    isEtcdMirror: isEtcdMirror(node.view()),
    isEtcdStarting,
    isRepairingValues: status.valueDamage.isRepairing,
    hasLostValues: status.valueDamage.lostCount > 0,
    isDiskFull: status.isDiskFull,
    isDiskQuotaFull: status.disk !== null && isQuotaReached(status.disk),
    isQuotaFull: memory !== null && isQuotaReached(memory),
  });
}
