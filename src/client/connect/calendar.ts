import { runInNewContext } from 'node:vm';
import type { Calendar } from '../index.ts';
import { parseCron } from './cron.ts';

let readRealClock: (() => number) | undefined;

/** The machine's clock, and the parser of cron expressions. */
export const calendar: Calendar = {
  nowMs: () => {
    // A test may fake `Date`, even before it loads the library, but not that of another context.
    readRealClock ??= runInNewContext('Date.now') as () => number;
    return readRealClock();
  },
  parse: parseCron,
};
