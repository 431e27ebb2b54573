// Which values a node may keep on disk only.
import { limits } from '../../../base/index.ts';

/** A node reads the files in these directories for its own decisions, so they stay in memory. */
const residentPrefixes = ['/ctl/', '/service/', '/route/'];

export const isResidentPath = (path: string): boolean =>
  residentPrefixes.some((prefix) => path.startsWith(prefix));

/** Returns true if a node with a data directory may keep such a value on disk only. */
export const isLargeValue = (path: string, length: number): boolean =>
  length >= limits.diskValueBytesMin && !isResidentPath(path);

/**
 * Returns the bytes of a value that do not count as memory. Its start always counts, so that
 * shrinking a value never raises the memory usage.
 */
export const largePartBytes = (length: number): number =>
  Math.max(0, length - limits.diskValueBytesMin);

export const fileLargePartBytes = (path: string, length: number): number =>
  isLargeValue(path, length) ? largePartBytes(length) : 0;
