// Watches and reads at past revisions. `History` retains recent views and events. `WatchHub`
// matches events against globs and delivers them, with bounded work per event loop iteration. A
// watcher receives every matching event from its start revision onwards, once and in order, or is
// told that history was compacted (invariants W1, W2).
export type { HistoryOptions } from './history.ts';
export { History } from './history.ts';
export type { PinStep } from './pins.ts';
export type { EventWatcher, PastEventSearch } from './watch-hub.ts';
export { WatchHub } from './watch-hub.ts';
