// The values of a parsed document, and how they are named and printed.

export type DocumentFormat = 'json' | 'yaml' | 'toml';

/** A key of a mapping, or an index of a list. */
export type SettingKey = string | number;

export type Mapping = Readonly<Record<string, unknown>>;

/** Returns false for lists, dates and bytes. */
export const isMapping = (value: unknown): value is Mapping =>
  typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype;

export const isDate = (value: unknown): value is Date =>
  Object.prototype.toString.call(value) === '[object Date]';

export const isCollection = (value: unknown): value is object =>
  Array.isArray(value) || isMapping(value);

/** Returns the entries of a mapping or a list, and `null` for any other value. */
export function listChildren(value: unknown): [SettingKey, unknown][] | null {
  if (Array.isArray(value)) return [...value.entries()];
  return isMapping(value) ? Object.entries(value) : null;
}

/** Copies the lists and mappings in a value. */
export function copySettings(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(copySettings);
  if (!isMapping(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, child]) => [key, copySettings(child)]),
  );
}

/** Formats keys as `doozer config` reads them, such as `hosts[0].labels["app.kubernetes.io/name"]`. */
export const formatSettingName = (keys: readonly SettingKey[]): string =>
  keys
    .map((key, i) => {
      if (typeof key === 'number' || !/^[\p{L}\p{N}_$/@:-]+$/u.test(key))
        return `[${JSON.stringify(key)}]`;
      return i === 0 ? key : `.${key}`;
    })
    .join('');

/**
 * Formats a value as JSON, with all digits of a large integer. Dates, bytes and the numbers that JSON
 * lacks become strings. With a `margin`, each entry is on its own line.
 */
export function formatSettingValue(value: unknown, margin: string | null = null): string {
  const children = listChildren(value);
  if (children === null) return formatScalar(value);
  const inner = margin === null ? null : `${margin}  `;
  const entries = children.map(([key, child]) => {
    const label =
      typeof key === 'number' ? '' : `${JSON.stringify(key)}:${inner === null ? '' : ' '}`;
    return `${inner === null ? '' : `\n${inner}`}${label}${formatSettingValue(child, inner)}`;
  });
  const body = `${entries.join(',')}${margin === null || entries.length === 0 ? '' : `\n${margin}`}`;
  return Array.isArray(value) ? `[${body}]` : `{${body}}`;
}

function formatScalar(value: unknown): string {
  if (typeof value === 'bigint') return String(value);
  if (typeof value === 'number' && !Number.isFinite(value)) return `"${value}"`;
  if (value instanceof Uint8Array)
    return `"${btoa(Array.from(value, (byte) => String.fromCharCode(byte)).join(''))}"`;
  return JSON.stringify(value);
}
