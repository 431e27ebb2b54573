import type { WrittenBy } from './types.ts';

/** Formats a Unix time for display and JSON, to the second: `2026-12-23T14:05:07Z`. */
export const formatTimestamp = (ms: number): string =>
  // oxlint-disable-next-line no-restricted-globals -- Formats a given time and does not read the clock.
  `${new Date(ms).toISOString().slice(0, 19)}Z`;

/** Formats an author for display: `deploy at 10.0.0.7, 2026-12-23T14:05:07Z`. */
export const formatWrittenBy = ({ name, address, time }: WrittenBy): string =>
  `${formatClient({ name, address })}, ${formatTimestamp(time)}`;

/** Returns the JSON field `by`, or an empty object if the author is unknown. */
export const writtenByField = (by: WrittenBy | null | undefined) =>
  by ? { by: { name: by.name, address: by.address, time: formatTimestamp(by.time) } } : {};

export const formatClient = ({ name, address }: Pick<WrittenBy, 'name' | 'address'>): string =>
  [name, address].filter((part) => part !== '').join(' at ');
