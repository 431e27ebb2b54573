import { constants } from 'node:os';
import { ClusterError, errorMessage, getErrorCode } from '../../base/index.ts';

/**
 * Returns the `code` of a system error, or an empty string. Also recognises EDQUOT, for which Node
 * has no name.
 */
export function systemErrorCode(error: unknown): string {
  const isQuota =
    error instanceof Error && 'errno' in error && error.errno === -constants.errno.EDQUOT;
  return isQuota ? 'EDQUOT' : getErrorCode(error);
}

const ownershipAdvice = 'the whole data directory must be owned by the user that runs the node';

const advice: Readonly<Record<string, string>> = {
  // Typical for a directory created by another user, or by doozerd when it was run manually as
  // root.
  EACCES: ownershipAdvice,
  EPERM: ownershipAdvice,
  EISDIR: 'expected a file but found a directory; choose another data directory',
  ENOTDIR: 'a component of this path is a file; choose another data directory',
  EIO: 'the disk reported an I/O error: see "dmesg"',
  ENOSPC: 'the disk is full',
  EDQUOT: 'the disk quota is exceeded',
  EROFS: 'the file system is read-only, possibly after a disk error: see "dmesg"',
};

/** Wraps a file system error in the fatal ERR_DISK_FAILED. */
export function diskFailedError(operation: string, path: string, cause: unknown): ClusterError {
  if (cause instanceof ClusterError) return cause;
  // `isDiskFull` checks `code`, not `errno`.
  if (systemErrorCode(cause) === 'EDQUOT') Object.assign(cause as Error, { code: 'EDQUOT' });
  const code = systemErrorCode(cause);
  const next = advice[code];
  const reason = code ? `${code}${next ? `; ${next}` : ''}` : errorMessage(cause);
  return new ClusterError('ERR_DISK_FAILED', `Cannot ${operation} "${path}": ${reason}`, { cause });
}
