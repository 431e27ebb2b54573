// Implements the counts of a `Namespace` that have a time to live.
import { truncateForMessage } from '../../base/index.ts';
import type { ClientComponents } from '../components.ts';
import type { Requests } from '../transport/requests.ts';
import type { CallOptions, Counted, CountedInWindow } from '../types.ts';
import { warn } from '../warnings.ts';
import type { OperationOf } from './transaction.ts';

type ExpiringCount = {
  readonly action: string;
  /** Its path is in the whole tree. */
  readonly request: OperationOf<'count'>;
  readonly ttlMs: number;
};

/** Each client warns once, because the paths of counters come from data. */
const warnedClients = new WeakSet<Requests>();

function sendCount(
  { requests, sendFenced }: ClientComponents,
  { action, request, ttlMs }: ExpiringCount,
  isWindow: boolean,
  options: CallOptions,
): Promise<Counted & { readonly leftMs?: number | undefined }> {
  const { delta, kind, path, rev } = request;
  const withTtl = { kind, path, delta, rev, ttlMs, isWindow };
  return sendFenced?.(action, withTtl, options) ?? requests.send(action, withTtl, options);
}

export async function countWithTtl(
  components: ClientComponents,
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
  components: ClientComponents,
  given: ExpiringCount,
  options: CallOptions,
): Promise<CountedInWindow> {
  const { leftMs, revision, value } = await sendCount(components, given, true, options);
  return { value, revision, leftMs: leftMs ?? given.ttlMs };
}
