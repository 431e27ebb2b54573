export type { HistoryOptions } from './history.ts';
export { History } from './history.ts';
export type { EventWatcher, PastEvent } from './hub.ts';
export { Hub } from './hub.ts';
export type { PinStep } from './pins.ts';
