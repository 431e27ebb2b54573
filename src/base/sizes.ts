const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'] as const;

/** Formats a size with three digits and a unit; an unknown size is `-`. */
export function formatByteSize(bytes: number | null): string {
  if (bytes === null) return '-';
  let value = bytes;
  let unit = 0;
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit++;
  }
  const digits = unit === 0 || value >= 100 ? 0 : 1;
  return `${value.toFixed(digits)} ${units[unit] ?? ''}`;
}

/** Parses a size such as `512M`, or returns `null`. Units are powers of 1024, with or without "i" and "B". */
export function parseByteSize(text: string): number | null {
  const [, number, unit = ''] = /^([0-9]+(?:\.[0-9]+)?) ?(?:([KMGT])i?)?B?$/i.exec(text) ?? [];
  if (number === undefined) return null;
  return Math.round(Number(number) * 1024 ** ' KMGT'.indexOf(unit.toUpperCase() || ' '));
}
