// Each entry of a semaphore stores its number of permits in the name of an empty file on its lease. The file is in a
// subdirectory, so that it is not among the entries that clients list and watch.

export type StoredPermits = {
  /** The directory of the semaphore. */
  readonly lock: string;
  /** The number in the name of the entry. */
  readonly token: number;
  readonly permits: number;
};

const directoryName = 'doozer-permits';
const pattern = new RegExp(`^(.*)/${directoryName}/([0-9]{16})-([1-9][0-9]{0,3})$`);

export function permitsPath(entryPath: string, permits: number): string {
  const slash = entryPath.lastIndexOf('/');
  return `${entryPath.slice(0, slash)}/${directoryName}${entryPath.slice(slash)}-${permits}`;
}

export const permitsGlob = (lock: string): string =>
  `${lock === '/' ? '' : lock}/${directoryName}/*`;

export function parsePermitsPath(path: string): StoredPermits | null {
  const match = pattern.exec(path);
  return match && { lock: match[1] || '/', token: Number(match[2]), permits: Number(match[3]) };
}
