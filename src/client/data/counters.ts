// Implements the counts of a `Namespace` that have a time to live.
import type { ClientComponents } from '../components.ts';
import { countInWindowWithLease, countWithLease, orWithLease } from '../leases/ttl-fallback.ts';
import type { Requests } from '../transport/requests.ts';
import type { CallOptions, Counted, CountedInWindow } from '../types.ts';
import { warnOfUnrepairedCounter } from './permanent-counters.ts';

type ExpiringCount = Parameters<typeof countWithLease>[1];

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

export function countWithTtl(
  components: ClientComponents,
  given: ExpiringCount,
  options: CallOptions,
): Promise<Counted> {
  const { requests } = components;
  const count = async (): Promise<Counted> => {
    const counted = await sendCount(components, given, false, options);
    if (counted.leftMs !== undefined || warnedClients.has(requests)) return counted;
    warnedClients.add(requests);
    warnOfUnrepairedCounter(given.request.path);
    return counted;
  };
  return orWithLease(requests, given, count, () => countWithLease(components, given, options));
}

export function countInWindow(
  components: ClientComponents,
  given: ExpiringCount,
  options: CallOptions,
): Promise<CountedInWindow> {
  const count = async (): Promise<CountedInWindow> => {
    const {
      leftMs = given.ttlMs,
      revision,
      value,
    } = await sendCount(components, given, true, options);
    return { value, revision, leftMs };
  };
  return orWithLease(components.requests, given, count, () =>
    countInWindowWithLease(components, given, options),
  );
}
