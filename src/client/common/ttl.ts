import { limits, parseLongDuration, truncateForMessage } from '../../base/index.ts';
import { checkInteger } from './arguments.ts';

/** The time to live of a write, from 1 s to 366 days. Pass at most one, and no `lease`. */
export type TtlOptions = {
  /**
   * Deletes the file after this time, such as `'30s'` or `'7d'`, unless it is written again. The file
   * outlives the client. The time also runs while the cluster is down.
   */
  readonly ttl?: string;
  /** Like `ttl`, in milliseconds. */
  readonly ttlMs?: number;
};

/** Returns `null` if the options have no time to live. @throws TypeError, RangeError */
export function parseTtlOptions(options: TtlOptions & { readonly lease?: unknown }): number | null {
  const { lease, ttl, ttlMs } = options;
  if (ttl === undefined && ttlMs === undefined) return null;
  if (lease !== undefined || (ttl !== undefined && ttlMs !== undefined)) {
    const named = (['ttl', 'ttlMs', 'lease'] as const).filter(
      (name) => options[name] !== undefined,
    );
    throw new TypeError(`Pass only one of "${named.join('", "')}"`);
  }
  if (ttlMs === undefined) return parseTtl(ttl);
  const { ttlMsMax, ttlMsMin } = limits;
  if (checkInteger(ttlMs, 'ttlMs') >= ttlMsMin && ttlMs <= ttlMsMax) return ttlMs;
  throw new RangeError(`The ttlMs must be from ${ttlMsMin} to ${ttlMsMax}, not ${ttlMs}`);
}

/** Rejects a number, which means seconds in etcd and milliseconds in most Node libraries. */
function parseTtl(ttl: unknown): number {
  const ms = typeof ttl === 'string' ? parseLongDuration(ttl) : null;
  if (ms !== null && ms >= limits.ttlMsMin && ms <= limits.ttlMsMax) return Math.ceil(ms);
  const shown = typeof ttl === 'string' ? `"${truncateForMessage(ttl)}"` : String(ttl);
  if (ms !== null) throw new RangeError(`The ttl must be from "1s" to "366d", not ${shown}`);
  throw new TypeError(
    `The ttl must be a duration with a unit, such as "30s" or "10m", not ${shown}; for milliseconds, use "ttlMs"`,
  );
}
