// Implements the counts of a `Namespace` that have a time to live.
import { truncateForMessage } from '../../base/index.ts';
import type { CallOptions } from '../common/index.ts';
import { warn } from '../common/index.ts';
import type { Requests } from '../transport/index.ts';
import type { Senders } from './fence.ts';
import type { OperationOf } from './transaction.ts';
import type { Counted, CountedInWindow } from './types.ts';

type ExpiringCount = {
  readonly action: string;
  /** Its path is in the whole tree. */
  readonly request: OperationOf<'count'>;
  readonly ttlMs: number;
};

/** Each client warns once, because the paths of counters come from data. */
const warnedClients = new WeakSet<Requests>();

function sendCount(
  { requests, sendFenced }: Senders,
  { action, request, ttlMs }: ExpiringCount,
  isWindow: boolean,
  options: CallOptions,
): Promise<Counted & { readonly leftMs?: number | undefined }> {
  const { delta, kind, path, rev } = request;
  const withTtl = { kind, path, delta, rev, ttlMs, isWindow };
  return sendFenced?.(action, withTtl, options) ?? requests.send(action, withTtl, options);
}

export async function countWithTtl(
  components: Senders,
  given: ExpiringCount,
  options: CallOptions,
): Promise<Counted> {
  const { requests } = components;
  const counted = await sendCount(components, given, false, options);
  if (counted.leftMs !== undefined || warnedClients.has(requests)) return counted;
  warnedClients.add(requests);
  warn(
    `The counter "${truncateForMessage(given.request.path)}" does not expire, because it was written without a ttl, and "count" applies its ttl only to a new counter; use "countInWindow", which repairs that`,
  );
  return counted;
}

export async function countInWindow(
  components: Senders,
  given: ExpiringCount,
  options: CallOptions,
): Promise<CountedInWindow> {
  const { leftMs, revision, value } = await sendCount(components, given, true, options);
  return { value, revision, leftMs: leftMs ?? given.ttlMs };
}
