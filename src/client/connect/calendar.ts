import type { Calendar } from '../index.ts';
import { parseCron } from './cron.ts';

/** The machine's clock, and the parser of cron expressions. */
export const calendar: Calendar = {
  nowMs: () => Date.now(),
  parse: parseCron,
};
