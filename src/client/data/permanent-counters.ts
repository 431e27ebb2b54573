import { truncateForMessage } from '../../base/index.ts';
import { warn } from '../warnings.ts';

/** The path is in the whole tree. */
export const warnOfPermanentCounter = (path: string, reason: string): void =>
  warn(`The counter "${truncateForMessage(path)}" does not expire, because ${reason}`);

export const warnOfUnrepairedCounter = (path: string): void =>
  warnOfPermanentCounter(
    path,
    'it was written without a ttl, and "count" applies its ttl only to a new counter; use "countInWindow", which repairs that',
  );
