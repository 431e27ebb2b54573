// Watches and reads at past revisions. `History` retains recent views and events. `WatchHub`
// matches events against globs and delivers them, with bounded work per event loop iteration. A
// watcher receives every matching event from its start revision onwards, once and in order, or is
// told that history was compacted (invariants W1, W2). `scanPastChanges` reads the history for an
// undo, and `listHistoryBlocks` encodes it for the next start. An undo may also read older, sparse
// events, which omit the routine ones and versions of busy files, and say so (W3).
export type { HistoryOptions, SavedHistory } from './history.ts';
export { History } from './history.ts';
export {
  type PastChangesPage,
  type PastChangesQuery,
  type PastEvent,
  scanPastChanges,
  toPastEvent,
} from './past-changes.ts';
export type { PinStep } from './pins.ts';
export {
  type HistoryBlock,
  type HistoryEnd,
  listHistoryBlocks,
  SavedHistoryDecoder,
  toHistoryEnd,
} from './saved-history.ts';
export {
  ambiguousTimeError,
  isAhead,
  type NamedChange,
  type TimeCandidate,
  type TimePlace,
  TimePlaces,
} from './time-places.ts';
export type { EventWatcher, PastEventSearch } from './watch-hub.ts';
export { WatchHub } from './watch-hub.ts';
