import { constants } from 'node:os';
import { ClusterError, errorCodeOf } from '../../base/index.ts';
import { storeRefused, storeUnreachable } from './store-errors.ts';

/** Converts a file system error to a store error that tells the operator what to do. */
export function toDirectoryError(root: string, cause: unknown): unknown {
  const code = getFileErrorCode(cause);
  if (cause instanceof ClusterError || code === '') return cause;
  const subject = `The backup directory "${root}"`;
  switch (code) {
    case 'ENOENT':
    case 'ENOTDIR':
      return storeRefused(`${subject} does not exist: mount it, or create it first`, cause);
    case 'EACCES':
    case 'EPERM':
      return storeRefused(
        `${subject} is not accessible to this user: change its owner or mode`,
        cause,
      );
    case 'EROFS':
      return storeRefused(
        `${subject} is read-only: mount it read-write, or add it to the service's ReadWritePaths=`,
        cause,
      );
    case 'ENOSPC':
      return storeRefused(`${subject} is full: free some space`, cause);
    case 'EDQUOT':
      return storeRefused(`${subject} has reached this user's quota: raise the quota`, cause);
    case 'ESTALE':
    case 'ENOTCONN':
      return storeUnreachable(
        `${subject} is disconnected from its file server: remount it if this persists`,
        cause,
      );
    case 'ETIMEDOUT':
      return storeUnreachable(`${subject} does not respond: check its file server`, cause);
    default:
      return storeUnreachable(
        `${subject} failed with ${code}: check its disk or file server`,
        cause,
      );
  }
}

/**
 * Returns the `code` of a system error, or an empty string. Node has no name for EDQUOT, so it is
 * detected by number.
 */
export function getFileErrorCode(error: unknown): string {
  const isQuota =
    error instanceof Error && 'errno' in error && error.errno === -constants.errno.EDQUOT;
  return isQuota ? 'EDQUOT' : errorCodeOf(error);
}
