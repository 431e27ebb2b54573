import type { WrittenBy } from './types.ts';

/** A time since 1970 for people and JSON, to the second: `2026-12-23T14:05:07Z`. */
// oxlint-disable-next-line no-restricted-globals -- It only writes a given time down.
export const timeText = (ms: number): string => `${new Date(ms).toISOString().slice(0, 19)}Z`;

/** As people read it everywhere: `deploy at 10.0.0.7, 2026-12-23T14:05:07Z`. */
export const writtenByText = ({ name, address, time }: WrittenBy): string =>
  `${[name, address].filter((part) => part !== '').join(' at ')}, ${timeText(time)}`;

/** A field `by` for JSON, where somebody is known. */
export const writtenByField = (by: WrittenBy | null | undefined) =>
  by ? { by: { name: by.name, address: by.address, time: timeText(by.time) } } : {};
