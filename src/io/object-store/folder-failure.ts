import { constants } from 'node:os';
import { ClusterError, errorCodeOf } from '../../base/index.ts';
import { refused, unreachable } from './failure.ts';

/** Converts a file system error to a store error that tells the operator what to do. */
export function folderFailure(root: string, cause: unknown): unknown {
  const code = codeOf(cause);
  if (cause instanceof ClusterError || code === '') return cause;
  const folder = `The folder of backups "${root}"`;
  switch (code) {
    case 'ENOENT':
    case 'ENOTDIR':
      return refused(`${folder} does not exist: mount it, or make it first`, cause);
    case 'EACCES':
    case 'EPERM':
      return refused(`${folder} may not be used by this user: change its owner or mode`, cause);
    case 'EROFS':
      return refused(
        `${folder} is read-only here: mount it for writing, or name it in the service's ReadWritePaths=`,
        cause,
      );
    case 'ENOSPC':
      return refused(`${folder} has no room left: make room there`, cause);
    case 'EDQUOT':
      return refused(`${folder} has no room left for this user: raise the quota`, cause);
    case 'ESTALE':
    case 'ENOTCONN':
      return unreachable(`${folder} has lost its file server: mount it anew if it stays so`, cause);
    case 'ETIMEDOUT':
      return unreachable(`${folder} does not answer: look at its file server`, cause);
    default:
      return unreachable(`${folder} does not work: ${code}; look at its disk or server`, cause);
  }
}

/**
 * Returns the `code` of a system error, or an empty string. Node has no name for EDQUOT, so it is
 * detected by number.
 */
export function codeOf(error: unknown): string {
  const isQuota =
    error instanceof Error && 'errno' in error && error.errno === -constants.errno.EDQUOT;
  return isQuota ? 'EDQUOT' : errorCodeOf(error);
}
