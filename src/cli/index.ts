export { runDoozer } from './doozer.ts';
export { doozerNotes } from './doozer-help.ts';
export { doozerdFlagTable, doozerdNotes } from './doozerd/help.ts';
export { runDoozerd } from './doozerd/main.ts';
export { restoreFlags } from './doozerd/restore.ts';
export type { Flag } from './flag-table.ts';
export { argumentsOf, type Verb } from './verb.ts';
export { doozerFlagTable, verbs } from './verbs.ts';
export { releaseVersion } from './version.ts';
