import type { Calendar } from '../index.ts';

/** The machine's clock, and a parser that is loaded on first use. */
export const calendar: Calendar = {
  nowMs: () => Date.now(),
  parse: async (...args) => (await import('./cron.ts')).parseCron(...args),
};
