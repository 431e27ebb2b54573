import { ClusterError, truncateForMessage } from '../../base/index.ts';

/** @throws ERR_BAD_PATH. A node would report a relative path as a missing file. */
export function checkAbsolute(path: string): void {
  if (!path.startsWith('/')) throw badPathError(path, 'it must start with a slash');
}

export const badPathError = (path: string, reason: string): ClusterError =>
  new ClusterError('ERR_BAD_PATH', `"${truncateForMessage(path)}" is not a valid path: ${reason}`);
