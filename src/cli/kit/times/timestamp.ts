/** `localFields` is `null` if the text had a zone. Otherwise it has the text's fields, read as UTC. */
export type ParsedTimestamp = { readonly unixMs: number; readonly localFields: number | null };

const timestampPattern =
  /^(\d{4})-(\d{2})-(\d{2})(?:[T ](\d{2}):(\d{2})(?::(\d{2})(?:[.,](\d{1,3}))?)?)? ?(Z|UTC|[+-](?:[01]\d|2[0-3]):?[0-5]\d)?$/i;

/**
 * Parses a time such as `2026-12-01`, `2026-12-01 10:00` or `2026-12-01T10:00:05.5+01:00`. The
 * default zone is the local one. Returns `null` for an invalid time, whereas `new Date()` would
 * turn 30 February into 2 March.
 */
export function parseTimestamp(text: string): ParsedTimestamp | null {
  const [, year, month, day, hour, minute, second, fraction = '', zone] =
    timestampPattern.exec(text.trim()) ?? [];
  if (year === undefined) return null;
  const numbers = [year, month, day, hour, minute, second].map((digits) => Number(digits ?? 0));
  const [y = 0, m = 0, d = 0, h = 0, min = 0, s = 0] = numbers;
  const milliseconds = Number(fraction.padEnd(3, '0'));
  const asUtc = new Date(Date.UTC(y, m - 1, d, h, min, s, milliseconds));
  const isValidDate =
    asUtc.toISOString() === `${formatFields(numbers)}.${String(milliseconds).padStart(3, '0')}Z`;
  if (!isValidDate) return null;
  if (zone !== undefined) return { unixMs: asUtc.getTime() - offsetMs(zone), localFields: null };
  const local = new Date(y, m - 1, d, h, min, s, milliseconds);
  return { unixMs: local.getTime(), localFields: asUtc.getTime() };
}

const formatFields = ([y = 0, ...rest]: readonly number[]): string => {
  const [m, d, h, min, s] = rest.map((n) => String(n).padStart(2, '0'));
  return `${String(y).padStart(4, '0')}-${m}-${d}T${h}:${min}:${s}`;
};

function offsetMs(zone: string): number {
  const [, sign, hours = 0, minutes = 0] = /^([+-])(\d{2}):?(\d{2})$/.exec(zone) ?? [];
  const ms = (Number(hours) * 60 + Number(minutes)) * 60_000;
  return sign === '-' ? -ms : ms;
}
