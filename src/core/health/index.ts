export type { Alarm, AlarmListener } from './alarms.ts';
export { Alarms } from './alarms.ts';
export type { ClusterView, Judged, JudgedMember, Judgement } from './judgement.ts';
export { bringBack, judge, judgedNames, votersNamedBy } from './judgement.ts';
