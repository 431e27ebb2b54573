// Alarms and the evaluation of health. `Alarms` tracks the alarms of one node, `evaluateNode` decides
// whether a node can serve, and `evaluateCluster` derives write availability and failure tolerance
// from a view of the members. All are pure, so the probes, `doozer status`, the metrics and the web
// view always agree.
export type { Alarm, AlarmListener, RaisedAlarm } from './alarms.ts';
export { Alarms, isWarning } from './alarms.ts';
export { type BackupCondition, evaluateBackup } from './backup.ts';
export { checkBackupKeep, formatBackupKeep, parseBackupKeep } from './backup-keep.ts';
export type {
  ClusterAlarm,
  ClusterEvaluation,
  ClusterView,
  MemberHealth,
} from './cluster-evaluation.ts';
export {
  adviseOnRejection,
  clusterAlarmNames,
  evaluateCluster,
  formatRestartAdvice,
  isRejection,
  listVotersInAlarm,
} from './cluster-evaluation.ts';
export type { DirectoryQuotaUse, QuotaLevel } from './directory-quota.ts';
export {
  formatQuotaUse,
  fullThresholdPercent,
  getQuotaLevel,
  getQuotaShare,
  listQuotasAround,
  sortFullestFirst,
} from './directory-quota.ts';
export type { MirrorRecord, MirrorStatus } from './etcd-mirror.ts';
export { checkMirror, evaluateMirror, parseMirrorRecord } from './etcd-mirror.ts';
export { shouldRankByMemory } from './fullest-quota.ts';
export {
  isCaughtUp,
  isResponsive,
  isUnresponsive,
  listReadySpares,
  type Pace,
} from './member-liveness.ts';
export type { NodeCapability, Obstacle } from './node-evaluation.ts';
export { evaluateNode, findObstacles, firstObstacle, formatObstacle } from './node-evaluation.ts';
