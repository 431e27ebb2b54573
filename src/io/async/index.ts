// Helpers for abort signals and cancellable delays: `onAbort`, `waitForAbort` and `pause`. They
// share listeners and remove them when they are done, so a long-lived signal does not leak memory.
export { waitForAbort } from './aborted.ts';
export { forwardAbort } from './forward-abort.ts';
export { offAbort, onAbort } from './on-abort.ts';
export { pause } from './pause.ts';
