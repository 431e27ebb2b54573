// Warns of a counter that never expires although it is counted with a `ttl`.
import { getErrorCode, noLease, truncateForMessage } from '../../base/index.ts';
import type { Requests } from '../transport/requests.ts';
import type { CallOptions, Counted } from '../types.ts';
import { warn } from '../warnings.ts';

/** A client is `done` once it has warned, or if it may not read its counters. */
const stateByClient = new WeakMap<Requests, 'checking' | 'done'>();

/** The path is in the whole tree. */
export const warnOfPermanentCounter = (path: string, reason: string): void =>
  warn(`The counter "${truncateForMessage(path)}" does not expire, because ${reason}`);

/**
 * Returns the result of `count`, and warns if the counter at `path` is permanent. The response to a
 * count does not show that, so a local read is sent along with it. A client checks one count at a
 * time, so that the reads cannot fill its queue.
 */
export async function checkExpiryDuring(
  requests: Requests,
  path: string,
  options: CallOptions,
  count: () => Promise<Counted>,
): Promise<Counted> {
  if (stateByClient.has(requests)) return count();
  const isPermanent = async (): Promise<boolean> => {
    const freshness = () => ({ rev: null, least: requests.highestSeenRevision });
    try {
      const overrides = { freshness, isIncidental: true };
      const { lease, what } = await requests.send('', { kind: 'stat', path }, options, overrides);
      return what === 'file' && lease === noLease;
    } catch (error) {
      if (getErrorCode(error) === 'ERR_ACCESS_DENIED') stateByClient.set(requests, 'done');
      return false;
    }
  };
  stateByClient.set(requests, 'checking');
  let wasPermanent = false;
  void isPermanent().then((result) => {
    wasPermanent = result;
  });
  try {
    const counted = await count();
    // The first read may have been stale.
    if (wasPermanent && (await isPermanent())) {
      stateByClient.set(requests, 'done');
      warnOfPermanentCounter(
        path,
        'it was written without a ttl, and "count" applies its ttl only to a new counter; use "countInWindow", which repairs that',
      );
    }
    return counted;
  } finally {
    if (stateByClient.get(requests) === 'checking') stateByClient.delete(requests);
  }
}
