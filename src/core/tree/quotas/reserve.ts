// The room that coordination has beyond a full quota, the cluster's or a directory's. These are rules of the
// state machine, including the patterns, so changing one needs a new behaviour version.
import { isExpiry, noLease } from '../../../base/index.ts';
import { isInEtcd, type Path } from '../../paths/index.ts';
import type { FileMap } from '../storage/file-map.ts';
import { quotaFileUsage } from './directory-quotas.ts';

const mib = 1024 * 1024;

export const reserveRules = {
  /** A larger value is data, whatever its path. */
  valueBytesMax: 32 * 1024,
  /** The totals of the whole cluster, up to which a full quota does not stop these files. */
  lockBytesMax: 16 * mib,
  jobRecordBytesMax: 16 * mib,
  /** What a lock counts for its lease. */
  lockLeaseBytes: 1800,
  /** A client may need a lease before it can write its lock. This many may be added without one while a quota is full. */
  bareLeasesMax: 1000,
  /** How much moves may add while a quota is full. */
  moveBytesMax: 8 * mib,
} as const;

/** The files that may use the reserve. They are derived from the files, and are not part of snapshots or digests. */
export type ReservedTotals = {
  readonly lockCount: number;
  readonly lockBytes: number;
  readonly jobRecordBytes: number;
};

export const noReservedTotals: ReservedTotals = { lockCount: 0, lockBytes: 0, jobRecordBytes: 0 };

/** The part of a file that decides whether it may use the reserve. */
export type FileShape = {
  readonly path: string;
  readonly valueBytes: number;
  readonly lease: number;
};

const queueEntry = /\/[0-9]{16}$/;
const jobRecord =
  /\/\.(?:schedule|once|layout|share\/.+|queue\/marker|(?:failures|processes|queue\/claims)\/[^/]+)$/;
const checkpoint = /\/checkpoints(?:-\d+)?\/[^/]+$/;

function classify({ path, valueBytes, lease }: FileShape): 'lock' | 'jobRecord' | null {
  if (valueBytes > reserveRules.valueBytesMax) return null;
  const isLock =
    lease !== noLease && !isExpiry(lease) && (path.startsWith('/lock/') || queueEntry.test(path));
  const isRecord =
    (path.includes('/.') && jobRecord.test(path)) ||
    (path.includes('/checkpoints') && checkpoint.test(path));
  if (!(isLock || isRecord) || isInEtcd(path)) return null;
  return isLock ? 'lock' : 'jobRecord';
}

/** Counts a file that was added (1) or removed (-1). Returns the same object for an ordinary file. */
export function countReserved(
  totals: ReservedTotals,
  file: FileShape,
  sign: 1 | -1,
): ReservedTotals {
  const kind = classify(file);
  if (kind === null) return totals;
  const { lockCount, lockBytes, jobRecordBytes } = totals;
  const bytes = quotaFileUsage(file.path as Path, file.valueBytes);
  return kind === 'lock'
    ? {
        lockCount: lockCount + sign,
        lockBytes: lockBytes + sign * (bytes + reserveRules.lockLeaseBytes),
        jobRecordBytes,
      }
    : { lockCount, lockBytes, jobRecordBytes: jobRecordBytes + sign * bytes };
}

/** Returns true if the file is a lock or a job's record, and their total is within their part of the reserve. */
export function isInReserve(
  { files, reserved }: { readonly files: FileMap; readonly reserved: ReservedTotals },
  file: FileShape,
): boolean {
  const kind = classify(file);
  if (kind === 'lock') return reserved.lockBytes <= reserveRules.lockBytesMax;
  if (kind === null || reserved.jobRecordBytes > reserveRules.jobRecordBytesMax) return false;
  // A checkpoint has an ordinary name, so it is a job's only beside a layout.
  return jobRecord.test(file.path) || files.has(file.path.replace(checkpoint, '/.layout') as Path);
}

/** Returns true if a command deletes about as much as it adds, as when a program moves its work along. */
export const isMove = (addedBytes: number, deletedBytes: number): boolean =>
  deletedBytes > 0 && addedBytes <= deletedBytes + Math.floor(deletedBytes / 4) + 256;
