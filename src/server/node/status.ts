import { logIndex } from '../../base/index.ts';
import type { Components } from './components.ts';
import type { NodeStatus } from './types.ts';

/** Builds the node's status. Call between loop iterations. */
export function createNodeStatus(
  own: Pick<NodeStatus, 'life' | 'diskWaitMs' | 'isSuperseded'>,
  components: Components,
): NodeStatus {
  const { clock, core, applier, liveness, lag, digests, starts } = components;
  const { id, options } = components;
  const nowMs = clock.now();
  const awakeMs = liveness.awakeMs(nowMs);
  const raft = core.view();
  const { state, applied } = applier;
  const { membership: members, membershipAt: membersAt } = applier.meta();
  const { outvoted, dispute } = digests.judgement;
  const others = [...raft.membership.addresses].filter(([other]) => other !== id);
  return {
    id,
    boot: components.boot,
    life: own.life,
    clusterName: options.clusterName,
    lineage: state.lineage,
    raft,
    appliedIndex: applied.index,
    newestCommit: logIndex(Math.max(raft.commitIndex, components.age.caughtUp.newest)),
    commits: lag.commits(awakeMs),
    members,
    membersAt,
    revision: state.revision,
    workRevision: applier.workRevision,
    peers: others.map(([other, address]) => ({
      id: other,
      address,
      silentMs: liveness.silentMs(other, nowMs),
      behindMs: lag.behindMs(other, awakeMs),
      trouble: components.links.lastErrorFor?.(other) ?? null,
    })),
    leadingForMs: liveness.leadingForMs(nowMs),
    sinceChangeMs: liveness.sinceChangeMs(nowMs),
    digests: { diverged: components.quarantine.divergence, outvoted, dispute },
    diskFull: components.diskSpace.isFull,
    diskWaitMs: own.diskWaitMs,
    isSuperseded: own.isSuperseded,
    memory: components.quota.status(),
    hasBackup: components.backup.hasBackup,
    keysAtRisk: components.backup.hasBackup ? components.keyGuard.atRisk : null,
    isSnapshotTooLarge: components.snapshotReceiver.isTooLarge,
    isLogFull: components.snapshotWriter.isLogFull,
    missingVoters: components.writes.missingVoters,
    waitsFor: starts.waitsFor,
    isOlderCopy: starts.isOlderCopy,
    replica: null,
  };
}
