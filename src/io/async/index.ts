export { aborted } from './aborted.ts';
export { follow } from './follow.ts';
export { offAbort, onAbort } from './on-abort.ts';
export { pause } from './pause.ts';
