// Alarms and the evaluation of cluster health. `Alarms` tracks the alarms of one node, and
// `evaluateCluster` derives write availability and failure tolerance from a view of the members.
// Both are pure, so `doozer status`, the metrics and the web view always agree.
export type { Alarm, AlarmListener } from './alarms.ts';
export { Alarms } from './alarms.ts';
export type {
  ClusterAlarm,
  ClusterEvaluation,
  ClusterView,
  MemberHealth,
} from './cluster-evaluation.ts';
export {
  clusterAlarmNames,
  evaluateCluster,
  formatRestartAdvice,
  votersNamedBy,
} from './cluster-evaluation.ts';
