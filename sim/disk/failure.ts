import { ClusterError } from '../../src/base/index.ts';

type SystemCode = 'EIO' | 'ENOSPC' | 'EEXIST' | 'ENOENT' | 'EISDIR' | 'EFBIG';

/**
 * Creates a disk error in the form that every `Disk` uses, with the system error code in the cause.
 */
export function createDiskError(operation: string, path: string, code: SystemCode): ClusterError {
  const cause = Object.assign(new Error(`${code}: ${operation} "${path}"`), { code });
  return new ClusterError('ERR_DISK_FAILED', `Cannot ${operation} "${path}": ${code}`, { cause });
}
