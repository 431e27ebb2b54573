/** The latest time that a `Date` can hold. */
const wallMsMax = 8.64e15;

/** Formats a time in UTC, with milliseconds. */
export const formatWallTime = (wallMs: number): string =>
  // oxlint-disable-next-line no-restricted-globals -- Formats a given time without reading the clock.
  new Date(Math.min(wallMs, wallMsMax)).toISOString();
