import { limits, parseLongDuration, truncateForMessage } from '../../../base/index.ts';
import { Problem } from './problem.ts';

/** Parses a `ttl` into the field of a write. @throws Problem ERR_BAD_ARGUMENT */
export function toTtlField(ttl: unknown): { readonly ttlMs?: number } {
  if (ttl === null || ttl === undefined) return {};
  const ms = typeof ttl === 'string' ? parseLongDuration(ttl) : null;
  if (ms !== null && ms >= limits.ttlMsMin && ms <= limits.ttlMsMax)
    return { ttlMs: Math.ceil(ms) };
  const shown = truncateForMessage(JSON.stringify(ttl));
  const detail = `"ttl" must be a duration from 1s to 366d, such as "10m", not ${shown}`;
  throw new Problem('ERR_BAD_ARGUMENT', detail);
}
