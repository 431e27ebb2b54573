// Describes a copier's state to its node, its peers and the operator.
import type { BackupProgress } from '../../../protocol/index.ts';
import { describeSuccessor } from '../epochs.ts';
import { describeConflict } from '../history/conflict.ts';
import type { CopierDeps, CopyReport } from '../types.ts';
import { getBacklogAgeMs } from './backlog.ts';
import { getConflictKind, isOverdue } from './decide.ts';
import { hasSeparateStore } from './peer-copiers.ts';
import { type CopierState, getDivergence } from './state.ts';

const gapMessage =
  'the store has lost objects, so the latest state cannot be restored until they are copied again; remove any expiry rule';
const separateStoresWarning =
  "the nodes do not share their store, so each writes a backup of its own. A backup on a server's disk is lost with that server, a restore from another may lack the last writes and repeat short keys, and a start from disk images is not detected; to survive these, use a bucket or a shared directory";
const overdueMessage =
  'the store has not confirmed recent writes in time; check the store and the network';

export function toReport(deps: CopierDeps, state: CopierState, nowMs: number): CopyReport {
  const { end, epoch, failure, fork, storedIndex, successor: found } = state;
  const wallMs = end?.lastEntryWallMs || null;
  const catchUpAgeMs = wallMs && storedIndex < state.catchUpIndex ? deps.wallMs() - wallMs : 0;
  // The backlog is unknown since the failures started.
  const failingForMs = failure === null ? 0 : nowMs - failure.sinceMs;
  const kind = getConflictKind(state);
  const conflict = kind && epoch && describeConflict(deps, epoch.lineage.clusterId, kind);
  const successor = found && epoch && describeSuccessor(deps, epoch.clusterName, found);
  const divergence = `the backup and the cluster have diverged: ${getDivergence(state)}; ${conflict?.next}`;
  const delay = end !== null && storedIndex < state.listedIndex ? gapMessage : null;
  return {
    state: toReportedState(state),
    index: end?.lastEntry.index ?? 0,
    wallMs,
    behindMs: Math.round(
      Math.max(getBacklogAgeMs(state.backlog, nowMs), failingForMs, catchUpAgeMs),
    ),
    trouble: failure
      ? (failure.error?.message ?? successor?.why ?? divergence)
      : (delay ?? (isOverdue(state, nowMs) ? overdueMessage : null)),
    successor,
    conflict,
    record: epoch && (fork ?? found) !== null ? { ...epoch, fork, successor: found } : null,
    ...(end && hasSeparateStore(state.peers, nowMs) && { warning: separateStoresWarning }),
    ...(failure?.error?.code.startsWith('ERR_STORE_') && { isStoreAway: true }),
    progress: toProgress(state, nowMs),
  };
}

function toReportedState(state: CopierState): CopyReport['state'] {
  if (state.successor !== null) return 'stopped';
  if (state.failure !== null) return 'failing';
  if (state.grant === null) return 'starting';
  return state.isActive ? 'copying' : 'standby';
}

function toProgress(state: CopierState, nowMs: number): BackupProgress | null {
  const { address, end, epoch, failure, grant, leads, storedIndex, watchedAtMs } = state;
  if (epoch === null || grant === null) return null;
  const lastObject = end?.objectName ?? null;
  const isWorking = failure === null && watchedAtMs !== null && lastObject !== null;
  const active = isWorking
    ? { leads, checkedAgoMs: Math.ceil(nowMs - watchedAtMs), lastObject }
    : null;
  return { lineage: epoch.lineage, address, storedIndex, active };
}
