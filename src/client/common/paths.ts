import { ClusterError, truncateForMessage } from '../../base/index.ts';
import { pathSyntaxHint } from '../../core/paths/index.ts';

/** @throws ERR_BAD_PATH. A node would report a relative path as a missing file. */
export function checkAbsolute(path: string): void {
  if (!path.startsWith('/')) throw badPathError(path, 'it must start with a slash');
}

export const badPathError = (path: string, reason: string): ClusterError =>
  new ClusterError(
    'ERR_BAD_PATH',
    adviseEncoding(`"${truncateForMessage(path)}" is not a valid path: ${reason}`),
  );

/** Adds the library's remedy to a message about the syntax of a path. */
export const adviseEncoding = (message: string): string =>
  message.endsWith(pathSyntaxHint)
    ? `${message}; in the library, encodeName(text) turns any text into a name`
    : message;
