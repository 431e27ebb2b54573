import timers from 'node:timers';

/** Node's timers as they were at startup, so that a test's fake timers do not stop the client. */
export const { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } = timers;
