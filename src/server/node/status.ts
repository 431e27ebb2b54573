import { limits, logIndex } from '../../base/index.ts';
import type { Components } from './components.ts';
import type { NodeOptions } from './options.ts';
import type { NodeStatus } from './types.ts';

/** Builds the node's status. Call between loop iterations. */
export function createNodeStatus(
  own: Pick<NodeStatus, 'phase' | 'diskWaitMs' | 'isSuperseded'>,
  components: Components,
): NodeStatus {
  const {
    clock,
    raft: core,
    applier,
    liveness,
    lagTracker,
    digestExchange,
    revertGuard,
  } = components;
  const { id, options } = components;
  const nowMs = clock.now();
  const awakeMs = liveness.awakeMs(nowMs);
  const raft = core.view();
  const { state, applied } = applier;
  const { membership, membershipAt } = applier.snapshotMeta();
  const { divergedPeers, dispute } = digestExchange.comparison;
  const others = [...raft.membership.addresses].filter(([other]) => other !== id);
  return {
    id,
    boot: components.boot,
    phase: own.phase,
    clusterName: options.clusterName,
    lineage: state.lineage,
    raft,
    appliedIndex: applied.index,
    highestKnownCommit: logIndex(
      Math.max(raft.commitIndex, components.stateAge.commitTracker.highestKnownCommit),
    ),
    commitLag: lagTracker.commitLag(awakeMs),
    membership,
    membershipAt,
    revision: state.revision,
    workRevision: applier.lastNonHeartbeatRevision,
    peers: others.map(([other, address]) => ({
      id: other,
      address,
      silentMs: liveness.silentMs(other, nowMs),
      behindMs: lagTracker.behindMs(other, awakeMs),
      unlinkedVoters: components.linkReports.listUnlinkedVoters(other),
      trouble: components.links.lastErrorFor?.(other) ?? null,
      isLinked: components.links.getProtocolVersion(other) !== null,
      isRestarting: components.links.isRestarting?.(other) ?? false,
    })),
    leadingForMs: liveness.leadingForMs(nowMs),
    sinceVoterChangeMs: liveness.sinceVoterChangeMs(nowMs),
    digestComparison: { ownDivergence: components.quarantine.divergence, divergedPeers, dispute },
    valueDamage: components.valueRepair.damage,
    isDiskFull: components.diskSpace.isFull,
    diskSpace: components.diskSpace.space,
    lacksSnapshotSpace: components.snapshotReceiver.awaitedDiskBytes > 0,
    diskWaitMs: own.diskWaitMs,
    isSuperseded: own.isSuperseded,
    memory: components.quota.status('memory'),
    disk: components.quota.status('disk'),
    etcdHistoryCutoffMs: components.historyCompactor.findCutoffMs(),
    historyCapacity: {
      bytes: Math.min(components.memory.historyEventBytes, limits.historyEventBytesMax),
      changes: countUndoableChanges(options),
    },
    hasBackup: components.backupRelay.hasBackup,
    keysAtRisk: components.backupRelay.hasBackup ? components.keyGuard.keysAtRisk : null,
    hasKeyConflict: components.backupRelay.hasBackup && components.keyGuard.hasConflict,
    isSnapshotTooLarge: components.snapshotReceiver.isNeededSnapshotTooLarge,
    isLogFull: components.snapshotWriter.isLogFull,
    missingVoterCount: components.writes.missingSeedVoterCount,
    awaitedConfirmers: revertGuard.awaitedConfirmers,
    isDataDirectoryReverted: revertGuard.isDataDirectoryReverted,
    replica: null,
  };
}

/** Returns `null` if only their size limits the changes that an operator has time to undo. */
function countUndoableChanges(options: NodeOptions): number | null {
  if (options.eventSeconds >= limits.undoSecondsMin) return null;
  return options.historySeconds === undefined ? options.historyRevisions : 0;
}
