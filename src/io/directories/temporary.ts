import { tmpdir } from 'node:os';

/**
 * Returns the directories to try for temporary files, in order. /var/tmp precedes /tmp, which is often
 * in memory. A container with a read-only root still has /dev/shm.
 */
export function listTemporaryDirectories(preferred: string | undefined): string[] {
  const usual = process.platform === 'win32' ? [tmpdir()] : ['/var/tmp', tmpdir(), '/tmp'];
  const shared = process.platform === 'linux' ? ['/dev/shm'] : [];
  return [...new Set([...(preferred ? [preferred] : []), ...usual, ...shared])];
}
