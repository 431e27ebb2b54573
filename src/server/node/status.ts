import { logIndex } from '../../base/index.ts';
import type { Components } from './components.ts';
import type { NodeLife, NodeStatus } from './types.ts';

/** Builds the node's status. Call between loop iterations. */
export function statusOf(life: NodeLife, parts: Components): NodeStatus {
  const { clock, core, applier, liveness, lag, digests, starts } = parts;
  const { id, options } = parts;
  const nowMs = clock.now();
  const awakeMs = liveness.awakeMs(nowMs);
  const raft = core.view();
  const { state, applied } = applier;
  const { membership: members, membershipAt: membersAt } = applier.meta();
  const { outvoted, dispute } = digests.judgement;
  const others = [...raft.membership.addresses].filter(([other]) => other !== id);
  return {
    id,
    boot: parts.boot,
    life,
    clusterName: options.clusterName,
    lineage: state.lineage,
    raft,
    appliedIndex: applied.index,
    newestCommit: logIndex(Math.max(raft.commitIndex, parts.age.caughtUp.newest)),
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
      trouble: parts.links.troubleWith?.(other) ?? null,
    })),
    leadingForMs: liveness.leadingForMs(nowMs),
    sinceChangeMs: liveness.sinceChangeMs(nowMs),
    digests: { diverged: parts.quarantine.divergence, outvoted, dispute },
    diskFull: parts.diskRoom.isFull,
    memory: parts.quota.status(),
    keysAtRisk: parts.backup.hasBackup ? parts.keyGuard.atRisk : null,
    isSnapshotTooLarge: parts.snapshotReceiver.isTooLarge,
    isLogFull: parts.snapshotWriter.isLogFull,
    waitsFor: starts.waitsFor,
    isOlderCopy: starts.isOlderCopy,
    replica: null,
  };
}
