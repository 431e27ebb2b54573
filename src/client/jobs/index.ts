// Background jobs: `lead`, `once`, `schedule` and `share`.
export { once } from './once.ts';
export type { Calendar } from './schedule/due.ts';
export { schedule } from './schedule/schedule.ts';
export { share } from './share/share.ts';
export type {
  CheckpointConverter,
  Job,
  NamedShard,
  Shard,
  ShardTask,
  ShareOptions,
} from './share/types.ts';
export { jobWatchTerms } from './share/view.ts';
export type { OnceOptions, Run, RunDeps, ScheduledRun, ScheduleOptions } from './types.ts';
