// Copies etcd's keys, leases and users into a cluster: once from a snapshot (import/), or continuously
// from a running etcd. Start at `follow` and `cutOver`. At most one side accepts writes at any time.

export { checkNotExposed } from './access.ts';
export { compare } from './compare.ts';
export { checkOrigin, Diverged } from './continuity.ts';
export { abortCutOver, cutOver } from './cut-over.ts';
export {
  compareKeys,
  compareLeases,
  compareUsers,
  listDifferences,
  readUsers,
} from './differences.ts';
export {
  ClaimLost,
  CutOverError,
  explain,
  GrpcError,
  isTransient,
  MirrorError,
  retry,
  SnapshotNeeded,
} from './errors.ts';
export { type EtcdAccess, EtcdClient } from './etcd-client.ts';
export { type Alarms, checkNoAlarms, describeAlarms, Fence } from './fence.ts';
export { follow } from './follow.ts';
export { Follower } from './follower.ts';
export type { MirrorHost } from './host.ts';
export { toImportedAuth } from './import/import-auth.ts';
export { ImportCommands, ImportRejected } from './import/import-commands.ts';
export { relayEtcdAction } from './import/relay-action.ts';
export { SnapshotFile } from './import/snapshot-file.ts';
export {
  checkCluster,
  checkLimits,
  splitLastRevision,
  splitWithUnknownValues,
} from './import/snapshot-limits.ts';
export { toChunks, toProgress, writeSnapshot } from './import/write-snapshot.ts';
export { describePlan } from './plan.ts';
export { Sides } from './sides.ts';
export { orStopped } from './signals.ts';
export { isGrpcProxy, readAuthVersion, readLeases } from './source.ts';
export { MirrorTarget, requireMirror } from './target.ts';
