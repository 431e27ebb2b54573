// Helpers for abort signals and cancellable delays: `onAbort`, `waitForAbort` and `pause`. They
// share listeners and remove them when they are done, so a long-lived signal does not leak memory.
// `repeat` runs periodic work on the schedule that all of it shares. `SerialQueue` orders operations.
export { waitForAbort } from './aborted.ts';
export { forwardAbort } from './forward-abort.ts';
export { alignDelay, repeat } from './housekeeping.ts';
export { offAbort, onAbort } from './on-abort.ts';
export { pause } from './pause.ts';
export { SerialQueue } from './serial-queue.ts';
